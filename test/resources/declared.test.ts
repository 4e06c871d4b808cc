/** One declaration yields a kind's definition, its type and its typed client. */

import t from 'tap';
import * as v from 'valibot';
import { writeStatus } from '../../agents/common/writes.ts';
import type { Client } from '../../src/client/types.ts';
import {
  declareCustomKind,
  rootSchema,
  type Stored,
  type Written,
} from '../../src/resources/declared/kind.ts';
import {
  about,
  anyObject,
  asSet,
  checked,
  choice,
  flag,
  int32,
  intOrString,
  keyedBy,
  list,
  map,
  object,
  orElse,
  rule,
  type Schema,
  text,
  toOpenApi,
} from '../../src/resources/declared/schema.ts';
import type { Manifest } from '../../src/resources/manifest.ts';

type Case = readonly [schema: Schema, openApi: object, valid: unknown, invalid: unknown];

const STRING = { type: 'string' };
const [FIRST, SECOND] = [rule('first', 'self != "a"'), rule('second', 'self != "b"')];

const CASES: Readonly<Record<string, Case>> = {
  text: [
    text(1, 3, '^a/'),
    { ...STRING, minLength: 1, maxLength: 3, pattern: '^a/' },
    'a/b',
    'b/a',
  ],
  choice: [choice('a', 'b'), { ...STRING, enum: ['a', 'b'] }, 'b', 'c'],
  int32: [int32(0, 5), { type: 'integer', format: 'int32', minimum: 0, maximum: 5 }, 5, 0.5],
  intOrString: [intOrString, { 'x-kubernetes-int-or-string': true }, '25%', 0.5],
  anyObject: [
    anyObject(),
    { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
    { a: 1 },
    [],
  ],
  map: [
    map(text(), 2),
    { type: 'object', additionalProperties: STRING, maxProperties: 2 },
    { a: '' },
    { a: 1 },
  ],
  asSet: [
    asSet(list(text(), 2, 1)),
    { type: 'array', items: STRING, minItems: 1, maxItems: 2, 'x-kubernetes-list-type': 'set' },
    ['a'],
    [],
  ],
  keyedBy: [
    keyedBy('a', list(object({ 'a!': text() }))),
    {
      type: 'array',
      items: { type: 'object', properties: { a: STRING }, required: ['a'] },
      'x-kubernetes-list-type': 'map',
      'x-kubernetes-list-map-keys': ['a'],
    },
    [{ a: '' }],
    [{}],
  ],
  orElse: [
    object({ a: about('A.', orElse('x', text())) }),
    { type: 'object', properties: { a: { ...STRING, description: 'A.', default: 'x' } } },
    {},
    { a: 1 },
  ],
  checked: [
    checked(checked(text(), FIRST), SECOND),
    { ...STRING, 'x-kubernetes-validations': [FIRST, SECOND] },
    'c',
    1,
  ],
};

const OPTIONS = {
  name: 'widgets.example.com',
  kind: 'Widget',
  schema: rootSchema('A widget.', {
    'spec!': object({ 'size!': int32(), colour: orElse('red', choice('red', 'blue')) }),
    status: object({ ready: flag }),
  }),
} as const;
const WIDGETS = declareCustomKind(OPTIONS);

for (const [name, [schema, openApi, valid, invalid]] of Object.entries(CASES)) {
  t.test(`declared kinds: ${name} yields an OpenAPI schema and a check`, async (t) => {
    t.strictSame(toOpenApi(schema), openApi);
    t.strictSame([v.is(schema, valid), v.is(schema, invalid)], [true, false]);
  });
}

t.test('declared kinds: the name gives the group and the plural', async (t) => {
  const { metadata, spec } = WIDGETS.definition();
  t.equal(WIDGETS.apiVersion, 'example.com/v1');
  t.strictSame(
    [metadata.name, spec.group, spec.scope, spec.names],
    ['widgets.example.com', 'example.com', 'Cluster', { kind: 'Widget', plural: 'widgets' }],
  );
  const fields = Object.keys(spec.versions[0]?.schema?.openAPIV3Schema?.properties ?? {});
  t.strictSame(fields, ['apiVersion', 'kind', 'metadata', 'spec', 'status']);
});

t.test('declared kinds: a status is a subresource, unless the kind says otherwise', async (t) => {
  const subresources = [{}, { hasStatusSubresource: false }, { schema: object({}) }].map(
    (other) =>
      declareCustomKind<string, Schema>({ ...OPTIONS, ...other }).definition().spec.versions[0]
        ?.subresources,
  );
  t.strictSame(subresources, [{ status: {} }, undefined, undefined]);
});

t.test('declared kinds: the type and the check refuse the same objects', async (t) => {
  const metadata = { name: 'a' };
  const fits = (widget: Written<typeof WIDGETS>) => v.is(WIDGETS.schema, widget);
  t.ok(fits({ metadata, spec: { size: 1 } }));
  // @ts-expect-error: the size is a number.
  t.notOk(fits({ metadata, spec: { size: '1' } }));
  // @ts-expect-error: the size is required.
  t.notOk(fits({ metadata, spec: {} }));
  // @ts-expect-error: there is no such colour.
  t.notOk(fits({ metadata, spec: { size: 1, colour: 'green' } }));
  // @ts-expect-error: a stored object has its defaults.
  ({ size: 1 }) satisfies Stored<typeof WIDGETS>['spec'];
});

/** Only the type check runs this. */
export async function misuseClient(client: Client, manifest: Manifest): Promise<void> {
  const kind = 'manifests.skein.io';
  await writeStatus(client, kind, await client.get(kind, { name: 'a' }), manifest.status);
  // @ts-expect-error: there is no such state.
  await writeStatus(client, kind, manifest, { ...manifest.status, state: 'Done' });
  // @ts-expect-error: no such kind is declared.
  await client.get('manifest.skein.io', { name: 'a' });
}
