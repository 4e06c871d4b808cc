/** Conformance cases that need only the verbs. */

import t from 'tap';
import { SAMPLES } from '../http/samples.ts';
import { configMap, failing, type Loose, parse, setUp } from './harness.ts';

const ADMISSION = 'admissionregistration.k8s.io';

for (const [what, expression, expected] of [
  ['replicas', 'Object{spec: Object.spec{replicas: 1337}}', { spec: { replicas: 1337 } }],
  [
    'annotations',
    'Object{metadata: Object.metadata{annotations: {"added": "yes"}}}',
    { metadata: { annotations: { added: 'yes', own: 'yes' } }, spec: { replicas: 1 } },
  ],
] as const) {
  t.test(`mutating policies: a bound one sets the ${what} of a Deployment`, async (t) => {
    const { create, get } = await setUp();
    const rule = { apiGroups: ['apps'], apiVersions: ['v1'], resources: ['deployments'] };
    const metadata = { name: 'a', annotations: { own: 'yes' } };
    await create(`${ADMISSION}/mutatingadmissionpolicies`, undefined, {
      metadata,
      spec: {
        matchConstraints: { resourceRules: [{ ...rule, operations: ['CREATE'] }] },
        reinvocationPolicy: 'Never',
        mutations: [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression } }],
      },
    });
    const binding = { metadata, spec: { policyName: 'a' } };
    await create(`${ADMISSION}/mutatingadmissionpolicybindings`, undefined, binding);
    await create('apps/deployments', 'default', { ...SAMPLES['Deployment'], metadata });
    t.hasStrict(await get('apps/deployments', 'default', 'a'), expected);
  });
}

t.test('config map: an update replaces its data', async (t) => {
  const { create, get, update } = await setUp();
  const made = await create('configmaps', 'default', configMap('a', { first: '1' }));
  await update('configmaps', { ...made, data: { second: '2' } });
  t.strictSame((await get('configmaps', 'default', 'a')).data, { second: '2' });
});

t.test('volume attachment: status.attached is patched and replaced', async (t) => {
  const { verbs, context, target, create, update } = await setUp();
  const resource = 'storage.k8s.io/volumeattachments';
  await create(resource, undefined, { ...SAMPLES['VolumeAttachment'], metadata: { name: 'a' } });
  const status = target(resource, undefined, 'a', 'status');
  const read = async () => parse(await verbs.get(context(), status));
  t.equal((await read()).status.attached, false);
  await verbs.patch(context(), status, { type: 'merge', body: { status: { attached: true } } });
  t.equal((await read()).status.attached, true);
  await update(resource, { ...(await read()), status: { attached: false } }, 'status');
  t.equal((await read()).status.attached, false);
});

t.test('resize: the subresource is replaced, and reads like the pod', async (t) => {
  const { verbs, context, target, create, get, update } = await setUp();
  const sized = (cpu: string) => ({ requests: { cpu }, limits: { cpu } });
  const containers = [{ name: 'main', image: 'x', resources: sized('125m') }];
  await create('pods', 'default', { metadata: { name: 'a' }, spec: { containers } });
  const resize = target('pods', 'default', 'a', 'resize');
  const wanted = parse(await verbs.get(context(), resize));
  wanted.spec.containers[0].resources = sized('250m');
  await update('pods', wanted, 'resize');
  const pod = await get('pods', 'default', 'a');
  t.strictSame([pod.spec, pod.metadata.generation], [wanted.spec, 2]);
  t.strictSame(parse(await verbs.get(context(), resize)), pod);
});

t.test('definitions: a condition is patched into the status, and another is added', async (t) => {
  const { verbs, context, target, create, update } = await setUp();
  const resource = 'apiextensions.k8s.io/customresourcedefinitions';
  const made = await create(resource, undefined, { ...SAMPLES['CustomResourceDefinition'] });
  const status = target(resource, undefined, made.metadata.name, 'status');
  const read = async () => parse(await verbs.get(context(), status));
  const own = async () => (await read()).status.conditions.slice(made.status.conditions.length);
  t.strictSame(await read(), made);
  const patched = { type: 'Patched', status: 'True', message: 'by a patch' };
  const updated = { type: 'Updated', status: 'True', message: 'by an update' };
  const body = [{ op: 'add', path: '/status/conditions/-', value: patched }];
  await verbs.patch(context(), status, { type: 'json', body });
  t.has(await own(), [patched]);
  const wanted = await read();
  wanted.status.conditions.push(updated);
  await update(resource, wanted, 'status');
  t.has(await own(), [patched, updated]);
  t.strictSame((await read()).spec, made.spec);
});

t.test('priority class: patches and updates change the description, not the value', async (t) => {
  const { verbs, context, target, create, get, update } = await setUp();
  const resource = 'scheduling.k8s.io/priorityclasses';
  const made = await create(resource, undefined, { metadata: { name: 'a' }, value: 1 });
  const read = () => get(resource, undefined, 'a');
  const patch = (body: Loose) =>
    verbs.patch(context(), target(resource, undefined, 'a'), { type: 'strategic', body });
  const refusal = { code: 422, message: /value: Forbidden/ };
  t.match(await failing(patch({ value: 10 })), refusal);
  t.match(await failing(update(resource, { ...made, value: 10 })), refusal);
  await patch({ description: 'patched' });
  t.hasStrict(await read(), { value: 1, description: 'patched' });
  await update(resource, { ...(await read()), description: 'updated' });
  t.hasStrict(await read(), { value: 1, description: 'updated' });
  await verbs.deleteCollection(context(), target(resource), {}, {});
  t.match(await failing(read()), { code: 404 });
});

t.test('limit range: one is patched, and deleted by the label that it has got', async (t) => {
  const { verbs, context, target, create, get } = await setUp();
  await create('namespaces', undefined, { metadata: { name: 'other' } });
  const specOf = (cpu: string) => ({ limits: [{ type: 'Pod', min: { cpu } }] });
  const range = { metadata: { name: 'a', labels: { team: 'x' } }, spec: specOf('50m') };
  for (const namespace of ['default', 'other']) await create('limitranges', namespace, range);
  const everywhere = async () =>
    (await verbs.list(context(), target('limitranges'), { labelSelector: 'team=x' })).items;
  t.equal((await everywhere()).length, 2);
  const body = { metadata: { labels: { patched: 'yes' } }, spec: specOf('9m') };
  await verbs.patch(context(), target('limitranges', 'default', 'a'), { type: 'strategic', body });
  t.hasStrict(await get('limitranges', 'default', 'a'), body);
  const selected = { labelSelector: 'patched=yes' };
  await verbs.deleteCollection(context(), target('limitranges', 'default'), {}, selected);
  const left = (await everywhere()).map(({ object }) => (object as Loose).metadata.namespace);
  t.strictSame(left, ['other']);
});
