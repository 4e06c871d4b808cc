/** Definitions of custom resources on their way out, names that become free, and custom objects among all others. */

import t from 'tap';
import { isNotFound } from '../../../src/client/errors.ts';
import type { KindMap, KindName } from '../../../src/client/types.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import { TestCluster } from './support.ts';

type Definition = KindMap['CustomResourceDefinition'];

function definition(plural: string, kind: string, shortNames?: string[]): Definition {
  const schema = {
    openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
  };
  return {
    metadata: { name: `${plural}.example.com` },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { plural, kind, ...(shortNames === undefined ? {} : { shortNames }) },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  };
}

/** The client calls custom kinds by their definitions. */
const WIDGET = 'widgets.example.com' as KindName;

function widget(name: string, metadata: Partial<KubeObject['metadata']> = {}) {
  const object = { metadata: { name, namespace: 'default', ...metadata } };
  return object as unknown as KindMap[typeof WIDGET];
}

async function isGone(cluster: TestCluster, kind: KindName, name: string): Promise<boolean> {
  try {
    await cluster.client.get(kind, { namespace: 'default', name });
    return false;
  } catch (error) {
    if (isNotFound(error)) return true;
    throw error;
  }
}

t.test('custom resources: a definition is removed after its last object', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  await cluster.lead('custom-resources');
  const { client } = cluster;
  await client.create('CustomResourceDefinition', definition('widgets', 'Widget'));
  await client.create(WIDGET, widget('free'));
  await client.create(WIDGET, widget('held', { finalizers: ['example.com/hold'] }));
  await client.delete('CustomResourceDefinition', { name: 'widgets.example.com' });
  await cluster.until('the free one is gone', () => isGone(cluster, WIDGET, 'free'));
  await t.rejects(client.create(WIDGET, widget('late')), { message: /is terminating/ });
  await cluster.pass(2_000);
  t.notOk(await isGone(cluster, 'CustomResourceDefinition', 'widgets.example.com'), 'it waits');
  const key = { namespace: 'default', name: 'held' };
  await client.patch(WIDGET, key, { type: 'merge', body: { metadata: { finalizers: null } } });
  await cluster.until('the definition is gone', () =>
    isGone(cluster, 'CustomResourceDefinition', 'widgets.example.com'),
  );
  t.equal(cluster.store.count('/example.com/widgets/'), 0, 'nothing is left in the store');
});

t.test('custom resources: a conflicting name is accepted once it is free', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  await cluster.lead('custom-resources');
  const { client } = cluster;
  await client.create('CustomResourceDefinition', definition('widgets', 'Widget', ['w']));
  const second = await client.create(
    'CustomResourceDefinition',
    definition('wheels', 'Wheel', ['w']),
  );
  t.match(second.status?.conditions, [
    { type: 'NamesAccepted', status: 'False', reason: 'ShortNamesConflict' },
    { type: 'Established', status: 'False', reason: 'NotAccepted' },
  ]);
  await client.delete('CustomResourceDefinition', { name: 'widgets.example.com' });
  await cluster.until('the second is established', async () => {
    const { status } = await client.get('CustomResourceDefinition', { name: 'wheels.example.com' });
    return status?.conditions?.every(({ status }) => status === 'True') === true;
  });
});

t.test('custom resources: the status of a definition has the observed generation', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  const kind = 'CustomResourceDefinition';
  const key = { name: 'widgets.example.com' };
  const observed = ({ status }: Definition) =>
    [status, ...(status?.conditions ?? [])].map((one) => one?.observedGeneration);
  const patch = (body: object) => client.patch(kind, key, { type: 'merge', body });
  t.strictSame(observed(await client.create(kind, definition('widgets', 'Widget'))), [1, 1, 1]);
  t.strictSame(observed(await patch({ metadata: { labels: { a: 'b' } } })), [1, 1, 1]);
  const changed = await patch({ spec: { names: { shortNames: ['w'] } } });
  t.strictSame([changed.metadata.generation, observed(changed)], [2, [2, 2, 2]]);
  const emptied = await client.updateStatus(kind, { ...changed, status: {} });
  t.strictSame(observed(emptied), [2, 2, 2], 'a client that omits it does not remove it');

  // A replica that runs 0.5.0 changes the spec and leaves the status behind.
  const status = { ...emptied.status, observedGeneration: 1 };
  t.equal((await client.updateStatus(kind, { ...emptied, status })).status?.observedGeneration, 1);
  await cluster.lead('custom-resources');
  await cluster.until(
    'the status has caught up',
    async () => (await client.get(kind, key)).status?.observedGeneration === 2,
  );
});

t.test('custom resources: garbage collection and namespace deletion include them', async (t) => {
  const cluster = await TestCluster.start({ namespaces: ['default', 'doomed'] });
  t.teardown(() => cluster.stop());
  await cluster.lead('namespace', 'garbage-collector');
  const { client } = cluster;
  await client.create('CustomResourceDefinition', definition('widgets', 'Widget'));
  const owner = (await client.create(WIDGET, widget('owner'))) as KubeObject;
  const { uid = '' } = owner.metadata;
  const reference = { apiVersion: 'example.com/v1', kind: 'Widget', name: 'owner', uid };
  await client.create('ConfigMap', {
    metadata: { name: 'owned', namespace: 'default', ownerReferences: [reference] },
  });
  await client.create(WIDGET, widget('elsewhere', { namespace: 'doomed' }));
  await cluster.pass(500);
  t.notOk(await isGone(cluster, 'ConfigMap', 'owned'), 'what has an owner stays');
  await client.delete(WIDGET, { namespace: 'default', name: 'owner' });
  await cluster.until('what it owned is gone', () => isGone(cluster, 'ConfigMap', 'owned'));
  await client.delete('Namespace', { name: 'doomed' });
  await cluster.until('the namespace is gone', () => isGone(cluster, 'Namespace', 'doomed'));
  t.equal(cluster.store.count('/example.com/widgets/'), 0, 'and its widgets with it');
});
