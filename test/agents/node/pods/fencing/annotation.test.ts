import t from 'tap';
import { LEASE_ANNOTATION } from '../../../../../src/resources/core/pod/fencing-lease.ts';
import type { PodSpec } from '../../../../../src/resources/generated/kinds.ts';
import { TestCluster } from '../../../cluster/support.ts';

const cluster = await TestCluster.start();
t.teardown(() => cluster.stop());
const { client } = cluster;
const namespace = 'default';
const containers = [{ name: 'db', image: 'db' }];
const ON_HOST = { hostNetwork: true, hostIPC: true };

const annotated = (value?: string) =>
  value === undefined ? {} : { annotations: { [LEASE_ANNOTATION]: value } };
const createPod = (value?: string, spec: Partial<PodSpec> = {}) =>
  client.create('Pod', {
    metadata: { namespace, name: `db-${cluster.store.revision()}`, ...annotated(value) },
    spec: { containers, ...spec },
  });
const createClass = (value: string) =>
  client.create('PriorityClass', { metadata: { name: 'db', ...annotated(value) }, value: 1 });

t.test('fencing: the duration is validated on pods, templates and PriorityClasses', async (t) => {
  const refusal = { reason: 'Invalid', message: /fencing-lease-seconds\].*from 5 to 3600/ };
  for (const value of ['', '4', '3601', '30s', '1e2', '-5', '5.5']) {
    await t.rejects(createPod(value), refusal, `"${value}"`);
  }
  for (const value of ['5', '3600']) await t.resolves(createPod(value));
  await t.rejects(createClass('1m'), refusal);
  const template = { metadata: annotated('0'), spec: { containers } };
  await t.rejects(
    client.create('PodTemplate', { metadata: { namespace, name: 'db' }, template }),
    refusal,
  );
  await t.rejects(createPod('30', ON_HOST), { message: /hostNetwork and hostIPC/ });
});

t.test('fencing: the annotation of a pod is immutable', async (t) => {
  for (const [before, after] of [
    [undefined, '30'],
    ['30', '5'],
    ['30', null],
  ] as const) {
    const { metadata } = await createPod(before);
    const body = { metadata: { annotations: { [LEASE_ANNOTATION]: after } } };
    const patched = client.patch('Pod', metadata, { type: 'merge', body });
    await t.rejects(patched, { message: /may not be added, changed or removed/ });
  }
});

t.test('fencing: a pod inherits the annotation of its PriorityClass', async (t) => {
  await createClass('30');
  const result = async (value?: string, spec = {}) => {
    const { metadata } = await createPod(value, { priorityClassName: 'db', ...spec });
    return metadata.annotations?.[LEASE_ANNOTATION];
  };
  t.equal(await result(), '30');
  t.equal(await result('10'), '10');
  t.equal(await result(undefined, ON_HOST), undefined);
});
