/** OpenAPI documents of custom resources, and their use by kubectl. */

import t, { type Test } from 'tap';
import { type Harness, startServer } from './harness.ts';

const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const MERGE = { 'Content-Type': 'application/merge-patch+json' };
const OPEN = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };

type Definition = {
  readonly kind: string;
  readonly group?: string;
  readonly versions?: readonly string[];
  readonly schema?: object;
};

function versionsOf(names: readonly string[], openAPIV3Schema: object): readonly object[] {
  return names.map((name, at) => {
    return { name, served: true, storage: at === 0, schema: { openAPIV3Schema } };
  });
}

function define(server: Harness, definition: Definition) {
  const { kind, group = 'example.com', versions = ['v1'], schema = OPEN } = definition;
  const plural = `${kind.toLowerCase()}s`;
  return server.create(CRDS, {
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      scope: 'Namespaced',
      names: { kind, plural },
      versions: versionsOf(versions, schema),
    },
  });
}

async function published(server: Harness): Promise<readonly string[]> {
  const { definitions } = (await server.ask('/openapi/v2')).body;
  return Object.keys(definitions).filter((name) => /^(com|org)\.example\.[^.]+\.[^.]+$/.test(name));
}

t.test('custom OpenAPI: every group, version and kind is published', async (t) => {
  const server = await startServer(t);
  await define(server, { kind: 'Boat', versions: ['v1', 'v2'] });
  await define(server, { kind: 'Sail' });
  await define(server, { kind: 'Boat', group: 'example.org' });
  const names = new Set(await published(server));
  const expected = [
    'com.example.v1.Boat',
    'com.example.v2.Boat',
    'com.example.v1.Sail',
    'org.example.v1.Boat',
  ];
  for (const name of expected) t.ok(names.has(name), name);
});

t.test('custom OpenAPI: a renamed version is published under its new name', async (t) => {
  const server = await startServer(t);
  await define(server, { kind: 'Boat', versions: ['v2', 'v3'] });
  const body = { spec: { versions: versionsOf(['v2', 'v4'], OPEN) } };
  await server.ask(`${CRDS}/boats.example.com`, { method: 'PATCH', headers: MERGE, body });
  const names = new Set(await published(server));
  t.ok(names.has('com.example.v2.Boat') && names.has('com.example.v4.Boat'));
  t.notOk(names.has('com.example.v3.Boat'));
});

async function withKubectl(t: Test, definition: Definition) {
  const server = await startServer(t);
  await server.createNamespace();
  await define(server, definition);
  const apply = (more: object) => {
    const metadata = { name: 'a' };
    const object = { apiVersion: 'example.com/v1', kind: definition.kind, metadata, ...more };
    return server.kubectl(['apply', '-f', '-'], { stdin: JSON.stringify(object) });
  };
  const explain = async (field: string) => (await server.kubectl(['explain', field])).stdout;
  return { apply, explain };
}

t.test('custom OpenAPI: kubectl validates and explains by the schema', async (t) => {
  const bar = {
    type: 'object',
    required: ['name'],
    properties: {
      name: { type: 'string', description: 'Name of Bar.' },
      age: { type: 'string', description: 'Age of Bar.' },
    },
  };
  const bars = { type: 'array', description: 'List of Bars and their specs.', items: bar };
  const spec = { type: 'object', description: 'Specification of Foo', properties: { bars } };
  const schema = { type: 'object', description: 'Foo CRD for Testing', properties: { spec } };
  const { apply, explain } = await withKubectl(t, { kind: 'Foo', schema });
  const described = /DESCRIPTION:.*Standard object's metadata.*FIELDS:.*creationTimestamp/s;
  t.match(await explain('foos.metadata'), described);
  t.equal((await apply({ spec: { bars: [{ name: 'test-bar' }] } })).code, 0);
  const unknown = await apply({ spec: { bars: [{ name: 'b', what: 1 }] } });
  t.match(unknown, { code: 1, stderr: /unknown field "spec.bars\[0\].what"/ });
  const missing = await apply({ spec: { bars: [{ age: '10' }] } });
  t.match(missing, { code: 1, stderr: /spec.bars\[0\].name: Required value/ });
  t.match(await explain('foos'), /DESCRIPTION:\s+Foo CRD for Testing.*FIELDS:.*spec\t<Object>/s);
  t.match(await explain('foos.spec.bars'), /List of Bars and their specs\..*name\t.*required/s);
});

t.test('custom OpenAPI: kubectl accepts unknown fields where they are preserved', async (t) => {
  const inner = { ...OPEN, description: 'Anything at all.' };
  const schemas = {
    Root: OPEN,
    Nested: { type: 'object', properties: { spec: inner } },
    Embedded: {
      type: 'object',
      properties: { spec: { ...inner, 'x-kubernetes-embedded-resource': true } },
    },
  };
  for (const [kind, schema] of Object.entries(schemas)) {
    const { apply, explain } = await withKubectl(t, { kind, schema });
    const spec = { apiVersion: 'v1', kind: 'Some', metadata: { name: 'b' }, what: [{ x: 1 }] };
    const applied = await apply({ spec });
    t.equal(applied.code, 0, applied.stderr);
    t.match(
      await explain(`${kind.toLowerCase()}s`),
      new RegExp(`KIND: +${kind}.*DESCRIPTION:`, 's'),
    );
    if (kind !== 'Root') t.match(await explain(`${kind.toLowerCase()}s.spec`), 'Anything at all.');
  }
});

t.test('custom OpenAPI: kubectl accepts a List of definitions with any JSON values', async (t) => {
  const server = await startServer(t);
  const properties = {
    count: { type: 'integer', default: 1, enum: [1, 2], example: 2, maximum: 2 },
    mode: { type: 'string', default: 'a', enum: ['a', 'b'] },
    tags: { type: 'array', items: { type: 'string' }, default: ['a'] },
    open: { type: 'object', additionalProperties: true },
  };
  await define(server, { kind: 'Boat', schema: { type: 'object', properties } });
  const { stdout: list } = await server.kubectl(['get', 'crd', '-o', 'yaml']);
  const apply = (stdin: string) =>
    server.kubectl(['apply', '--dry-run=server', '-f', '-'], { stdin });
  const applied = await apply(list);
  t.equal(applied.code, 0, applied.stderr);
  const wrong = await apply(list.replace('maximum: 2', 'maximum: two'));
  t.match(wrong, { code: 1, stderr: /error validating data.*maximum: got "string"/ }, 'by kubectl');
});

t.test('custom OpenAPI: version 3 gives no type to the JSON values of a definition', async (t) => {
  const server = await startServer(t);
  const { schemas } = (await server.ask('/openapi/v3/apis/apiextensions.k8s.io/v1')).body
    .components;
  const prefix = 'io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1';
  const fields = schemas[`${prefix}.JSONSchemaProps`].properties;
  for (const [field, name] of [
    [fields.default, 'JSON'],
    [fields.example, 'JSON'],
    [fields.enum.items, 'JSON'],
    [fields.items, 'JSONSchemaPropsOrArray'],
    [fields.additionalItems, 'JSONSchemaPropsOrBool'],
    [fields.additionalProperties, 'JSONSchemaPropsOrBool'],
    [fields.dependencies.additionalProperties, 'JSONSchemaPropsOrStringArray'],
  ]) {
    t.same(field.allOf, [{ $ref: `#/components/schemas/${prefix}.${name}` }]);
    t.same(Object.keys(schemas[`${prefix}.${name}`] ?? {}), ['description']);
  }
  t.match(fields.maximum, { type: 'number', format: 'double' });
});
