/** Updates of custom resources: rules on `oldSelf`, and what a stricter definition excuses. */

import t, { type Test } from 'tap';
import { startServer } from './harness.ts';

const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const RECORDS = '/apis/example.com/v1/records';
const MERGE = { 'Content-Type': 'application/merge-patch+json' };

const whole = { type: 'integer' };
const text = { type: 'string', maxLength: 9 };
const object = (properties: object) => ({ type: 'object', properties });
const ruled = (schema: object, rule: string, more: object = {}) => ({
  ...schema,
  'x-kubernetes-validations': [{ rule, message: 'is refused', ...more }],
});
const list = (items: object) => ({ type: 'array', maxItems: 9, items });
const keyed = (size: object) => ({
  ...list({ ...object({ name: text, size }), required: ['name'] }),
  'x-kubernetes-list-type': 'map',
  'x-kubernetes-list-map-keys': ['name'],
});

const versionsOf = (properties: object) => [
  {
    name: 'v1',
    served: true,
    storage: true,
    subresources: { status: {} },
    schema: { openAPIV3Schema: object(properties) },
  },
];

/** Stores one object under the schema `properties`. */
async function withRecord(t: Test, properties: object, content: object) {
  const server = await startServer(t);
  const patch = (path: string, body: object) =>
    server.ask(path, { method: 'PATCH', headers: MERGE, body });
  const names = { kind: 'Record', plural: 'records' };
  const spec = { group: 'example.com', scope: 'Cluster', names, versions: versionsOf(properties) };
  const definition = { metadata: { name: 'records.example.com' }, spec };
  t.equal((await server.ask(CRDS, { method: 'POST', body: definition })).code, 201);
  const body = { metadata: { name: 'a' }, ...content };
  t.equal((await server.ask(RECORDS, { method: 'POST', body })).code, 201);
  const change = (body: object, subresource = '') => patch(`${RECORDS}/a${subresource}`, body);
  return {
    change,
    /** The fields for which a change is refused. */
    async refused(body: object, subresource = ''): Promise<string[]> {
      const answer = await change(body, subresource);
      if (answer.code === 200) return [];
      return answer.body.details.causes.map(({ field }: { field: string }) => field);
    },
    async redefine(stricter: object): Promise<void> {
      const changed = { spec: { versions: versionsOf(stricter) } };
      t.equal((await patch(`${CRDS}/records.example.com`, changed)).code, 200);
    },
  };
}

t.test('a rule on oldSelf holds although the stored object would fail it too', async (t) => {
  const rising = ruled(whole, 'self > oldSelf');
  const cases: readonly [schema: object, (size: number) => unknown, field: string][] = [
    [rising, (size) => size, 'spec'],
    [{ type: 'object', maxProperties: 9, additionalProperties: rising }, (a) => ({ a }), 'spec[a]'],
    [keyed(rising), (size) => [{ name: 'a', size }], 'spec[0].size'],
    [
      ruled(whole, '!oldSelf.hasValue() || self > oldSelf.value()', { optionalOldSelf: true }),
      (size) => size,
      'spec',
    ],
    [
      ruled(whole, 'self > oldSelf', { messageExpression: "oldSelf > 0 ? 'must rise' : 'no'" }),
      (size) => size,
      'spec',
    ],
  ];
  for (const [spec, of, field] of cases) {
    const { refused } = await withRecord(t, { spec }, { spec: of(7) });
    t.strictSame(await refused({ spec: of(8) }), []);
    t.strictSame(await refused({ spec: of(1) }), [field]);
    t.strictSame(await refused({ metadata: { labels: { a: 'b' } } }), [field], 'also if unchanged');
  }
  const { refused } = await withRecord(t, { status: object({ size: rising }) }, {});
  t.strictSame(await refused({ status: { size: 7 } }, '/status'), []);
  t.strictSame(await refused({ status: { size: 1 } }, '/status'), ['status.size']);
});

t.test('a new rule that an unchanged value fails gives a warning', async (t) => {
  const schema = (size: object) => ({ size, other: whole, sizes: list(size) });
  const content = { size: 9, sizes: [9] };
  const { change, refused, redefine } = await withRecord(t, schema(whole), content);
  await redefine(schema(ruled(whole, 'self < 5')));
  const { code, headers } = await change({ other: 1 });
  t.equal(code, 200);
  t.match(headers.warning, /"size: Invalid value: .*is refused.*"sizes\[0\]: Invalid value/);
  t.strictSame(await refused({ size: 8 }), ['size']);
  t.strictSame(await refused({ sizes: [9, 1] }), ['sizes[0]'], 'its items have no old value');
});

t.test('a stricter schema excuses the items of a list only if it pairs them by keys', async (t) => {
  const schema = (size: object, more: object) => ({
    atomic: list(size),
    set: { ...list(size), 'x-kubernetes-list-type': 'set' },
    map: { ...keyed(size), ...more },
  });
  const [a, b] = ['a', 'b'].map((name) => ({ name, size: 9 }));
  const content = { atomic: [9], set: [9], map: [a, b] };
  const { refused, redefine } = await withRecord(t, schema(whole, {}), content);
  await redefine(schema({ ...whole, maximum: 5 }, { minItems: 3 }));
  t.strictSame(await refused({ atomic: [9, 1], set: [9, 1] }), ['atomic[0]', 'set[0]']);
  t.strictSame(await refused({ map: [b, a] }), [], 'another order is no change');
  t.strictSame(await refused({ map: [{ name: 'c', size: 1 }, a, b] }), []);
});

t.test('rules still run if the stored object has an error that would block them', async (t) => {
  const size = ruled(whole, 'self >= oldSelf');
  const open = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
  const cases: readonly [what: string, before: object, after: object, value: unknown][] = [
    ['type', text, whole, 'long'],
    ['too long', text, { ...text, maxLength: 1 }, 'long'],
    ['too many', list(whole), { ...list(whole), maxItems: 1 }, [1, 2]],
    ['not supported', text, { ...text, enum: ['short'] }, 'long'],
    ['required', object({ a: whole }), { ...object({ a: whole }), required: ['a'] }, {}],
    ['embedded resource', open, { ...open, 'x-kubernetes-embedded-resource': true }, {}],
  ];
  for (const [what, before, after, other] of cases) {
    const status = object({ size });
    const content = { size: 7, other };
    const { refused, redefine } = await withRecord(t, { size, status, other: before }, content);
    await redefine({ size, status, other: after });
    t.strictSame(await refused({ size: 8 }), [], what);
    t.strictSame(await refused({ size: 1 }), ['size'], what);
    t.strictSame(await refused({ status: { size: 7 } }, '/status'), [], what);
    t.strictSame(await refused({ status: { size: 1 } }, '/status'), ['status.size'], what);
    t.strictSame(await refused({ size: 'a' }), ['size', '<nil>'], 'a new error blocks the rules');
  }
});
