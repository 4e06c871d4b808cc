/** metadata.managedFields after ordinary writes. */

import t from 'tap';
import { type Harness, type Loose, parse, pod, setUp } from '../verbs/harness.ts';

async function update(harness: Harness, fieldManager: string, body: Loose, subresource?: string) {
  const { verbs, context, target } = harness;
  const where = target('configmaps', 'default', 'a', subresource);
  const patch = { type: 'merge', body } as const;
  return parse(await verbs.patch(context({ fieldManager }), where, patch));
}

async function withMap(fieldManager: string, data: Loose): Promise<Harness> {
  const harness = await setUp();
  const { verbs, context, target } = harness;
  const body = { metadata: { name: 'a' }, data };
  await verbs.create(context({ fieldManager }), target('configmaps', 'default'), body);
  return harness;
}

const owners = ({ metadata }: Loose): Loose =>
  Object.fromEntries(
    (metadata.managedFields ?? []).map(({ manager, fieldsV1 }: Loose) => [manager, fieldsV1]),
  );

t.test('managed fields: the last writer owns a value', async (t) => {
  const harness = await withMap('a', { x: '1', y: '1' });
  const changed = await update(harness, 'b', { data: { y: '2', z: '2' } });
  t.same(owners(changed), {
    a: { 'f:data': { 'f:x': {} } },
    b: { 'f:data': { 'f:y': {}, 'f:z': {} } },
  });
  const removed = await update(harness, 'c', { data: { x: null } });
  t.same(
    owners(removed),
    { b: { 'f:data': { 'f:y': {}, 'f:z': {} } } },
    'who only removes owns nothing',
  );
});

t.test('managed fields: keys named like JavaScript properties are keys', async (t) => {
  const harness = await withMap('a', { constructor: '1', x: '1' });
  const removed = await update(harness, 'b', { data: { constructor: null } });
  t.same(owners(removed), { a: { 'f:data': { 'f:x': {} } } });
});

t.test('managed fields: a write without effect keeps the time', async (t) => {
  const harness = await withMap('a', { x: '1' });
  harness.clock.advance(60_000);
  const same = await update(harness, 'a', { data: { x: '1' } });
  t.equal(same.metadata.managedFields[0].time, '2020-01-01T00:00:00Z');
  const changed = await update(harness, 'a', { data: { x: '2' } });
  t.equal(changed.metadata.managedFields[0].time, '2020-01-01T00:01:00Z');
});

t.test('managed fields: more than ten updaters are merged, the oldest first', async (t) => {
  const harness = await withMap('m0', { k0: 'v' });
  let object: Loose;
  for (let n = 1; n < 14; n++) {
    harness.clock.advance(1_000);
    object = await update(harness, `m${n}`, { data: { [`k${n}`]: 'v' } });
  }
  const found = owners(object);
  t.equal(Object.keys(found).length, 10);
  t.same(found['ancient-changes'], {
    'f:data': { 'f:k0': {}, 'f:k1': {}, 'f:k2': {}, 'f:k3': {}, 'f:k4': {} },
  });
});

t.test('managed fields: an empty list clears them until the next apply', async (t) => {
  const harness = await withMap('a', { x: '1' });
  const forgotten = await update(harness, 'a', { metadata: { managedFields: [] } });
  t.equal(forgotten.metadata.managedFields, undefined);
  t.same(owners(await update(harness, 'b', { data: { y: '1' } })), {});
  const { verbs, context, target } = harness;
  const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'a' }, data: { z: '1' } };
  const where = target('configmaps', 'default', 'a');
  const applied = await verbs.patch(context({ fieldManager: 'c' }), where, { type: 'apply', body });
  t.same(owners(parse(applied)), {
    'before-first-apply': { 'f:data': { 'f:x': {}, 'f:y': {} } },
    c: { 'f:data': { 'f:z': {} } },
  });
});

t.test('managed fields: malformed entries are ignored', async (t) => {
  const harness = await withMap('a', { x: '1' });
  for (const entry of [
    { manager: 'x' },
    { operation: 'Update', apiVersion: 'v1', fieldsType: 'FieldsV1', fieldsV1: { x: {} } },
  ]) {
    const object = await update(harness, 'b', { metadata: { managedFields: [entry] } });
    t.same(Object.keys(owners(object)), ['a']);
  }
});

t.test('managed fields: status and scale have entries of their own', async (t) => {
  const harness = await setUp();
  const { verbs, context, target } = harness;
  await harness.create('pods', 'default', pod('a'));
  const where = target('pods', 'default', 'a', 'status');
  const body = { metadata: { name: 'a' }, status: { phase: 'Running' } };
  const { metadata } = parse(await verbs.update(context({ fieldManager: 'kubelet' }), where, body));
  const own = metadata.managedFields.find((entry: Loose) => entry.manager === 'kubelet');
  t.match(own, {
    manager: 'kubelet',
    subresource: 'status',
    fieldsV1: { 'f:status': { 'f:phase': Object } },
  });
  const asked = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'a' },
    status: { phase: 'Failed' },
  };
  const refused = verbs.patch(context({ fieldManager: 'x' }), where, {
    type: 'apply',
    body: asked,
  });
  await t.rejects(refused, {
    message: /conflict with "kubelet" with subresource "status" using v1: \.status\.phase/,
  });
});

t.test('managed fields: an apply that creates needs the permission to create', async (t) => {
  const { verbs, context, target, get } = await setUp();
  const requireCreate = () => {
    throw new Error('may not create');
  };
  const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'a' } };
  const where = target('configmaps', 'default', 'a');
  const asked = context({ fieldManager: 'x', requireCreate });
  await t.rejects(verbs.patch(asked, where, { type: 'apply', body }), {
    message: /may not create/,
  });
  await t.rejects(get('configmaps', 'default', 'a'), { message: /not found/ });
});

t.test("managed fields: the elements of a set are in upstream's order", async (t) => {
  const setOf = (object: Loose, manager: string) => JSON.stringify(owners(object)[manager]);
  const harness = await withMap('a', { zebra: '1', ant: '1' });
  await update(harness, 'b', { metadata: { labels: { z: '1' } }, data: { y: '1' } });
  const changed = await update(harness, 'b', { data: { bee: '1' } });
  t.equal(setOf(changed, 'a'), '{"f:data":{"f:ant":{},"f:zebra":{}}}');
  t.equal(
    setOf(changed, 'b'),
    '{"f:data":{"f:bee":{},"f:y":{}},"f:metadata":{"f:labels":{"f:z":{}}}}',
  );

  const fieldsV1 = { 'f:data': { 'f:y': {}, 'f:bee': {} } };
  const entry = { ...changed.metadata.managedFields[0], manager: 'c', fieldsV1 };
  const taken = await update(harness, 'b', { metadata: { managedFields: [entry] } });
  t.equal(setOf(taken, 'c'), '{"f:data":{"f:bee":{},"f:y":{}}}', 'also those of a client');

  const { verbs, context, target } = harness;
  const ports = [443, 80].map((port) => ({ name: `p${port}`, port }));
  const body = { apiVersion: 'v1', kind: 'Service', metadata: { name: 's' }, spec: { ports } };
  const where = target('services', 'default', 's');
  const service = await verbs.patch(context({ fieldManager: 'a' }), where, { type: 'apply', body });
  t.strictSame(Object.keys(owners(parse(service)).a['f:spec']['f:ports']), [
    'k:{"port":80,"protocol":"TCP"}',
    'k:{"port":443,"protocol":"TCP"}',
  ]);
});

t.test('managed fields: a set of thousands is in order too', async (t) => {
  const names = Array.from({ length: 3000 }, (_, at) => `k${(at * 7919) % 3000}`);
  const harness = await withMap('a', Object.fromEntries(names.map((name) => [name, ''])));
  const { a } = owners(await harness.get('configmaps', 'default', 'a'));
  t.equal(
    Object.keys(a['f:data']).join(),
    names
      .map((name) => `f:${name}`)
      .sort()
      .join(),
  );
});

t.test('managed fields: items by index come last, in any spelling of the number', async (t) => {
  const harness = await withMap('a', { x: '1' });
  const [first] = (await harness.get('configmaps', 'default', 'a')).metadata.managedFields;
  const fieldsV1 = { 'f:list': { 'i:10': {}, 'i:007': {}, 'v:1': {} } };
  const managedFields = [{ ...first, fieldsV1 }];
  const changed = await update(harness, 'b', { metadata: { managedFields } });
  t.strictSame(Object.keys(owners(changed).a['f:list']), ['v:1', 'i:007', 'i:10']);
});
