/** Unknown and duplicate fields, which `fieldValidation=Strict` refuses. */

import t, { type Test } from 'tap';
import { startServer } from './harness.ts';

const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';
const BOATS = '/apis/example.com/v1/boats';
const TEMPLATE =
  '{"metadata":{"labels":{"a":"b"}},"spec":{"containers":[{"name":"c","image":"x"}]}}';

t.test('field validation: unknown and duplicate fields of a Deployment are refused', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const post = (metadata: string, spec: string) =>
    server.ask(`${DEPLOYMENTS}?fieldValidation=Strict`, {
      method: 'POST',
      body: `{"metadata":{"name":"d"${metadata}},"spec":{${spec}"selector":{"matchLabels":{"a":"b"}},"template":${TEMPLATE}}}`,
    });
  const both = await post('', '"unknownField":"foo","replicas":2,"replicas":3,');
  t.equal(both.code, 400);
  t.match(
    both.body.message,
    'strict decoding error: unknown field "spec.unknownField", duplicate field "spec.replicas"',
  );
  const metadata = await post(',"unknownMeta":"foo"', '');
  t.match(metadata.body.message, 'strict decoding error: unknown field "metadata.unknownMeta"');
  t.equal((await post('', '')).code, 201);
});

/** Applies boats of a definition with that schema, strictly; returns the server's responses. */
async function startBoats(t: Test, openAPIV3Schema: object) {
  const server = await startServer(t);
  await server.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'boats.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Cluster',
      names: { kind: 'Boat', plural: 'boats' },
      versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } }],
    },
  });
  return (text: string) =>
    server.ask(`${BOATS}/a?fieldManager=test&fieldValidation=Strict`, {
      method: 'PATCH',
      headers: { 'Content-Type': 'application/apply-patch+yaml' },
      body: `apiVersion: example.com/v1\nkind: Boat\nmetadata:\n  name: a\n${text}`,
    });
}

const text = { type: 'string' };
const open = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };

t.test('field validation: unknown fields of a custom resource follow its schema', async (t) => {
  const spec = { type: 'object', properties: { foo: text } };
  const apply = await startBoats(t, { type: 'object', properties: { spec } });
  t.equal((await apply('spec:\n  foo: foo1\n')).code, 201);
  const refused = await apply('unknownField: unknown\nspec:\n  foo: foo1\n');
  t.not(refused.code, 200);
  t.match(refused.text, '.unknownField: field not declared in schema');
});

t.test('field validation: without a schema only duplicates are refused', async (t) => {
  const apply = await startBoats(t, open);
  t.equal((await apply('spec:\n  unknown: uk1\n  ports:\n  - name: x\n')).code, 201);
  const twice = await apply('spec:\n  unknown: uk1\n  foo: foo1\n  foo: foo2\n');
  t.match(twice.text, 'line 8: key \\"foo\\" already set in map');
});

t.test('field validation: metadata is checked, also in embedded resources', async (t) => {
  const metadata = { type: 'object', properties: { name: text } };
  const template = {
    type: 'object',
    'x-kubernetes-embedded-resource': true,
    properties: { metadata, spec: { type: 'object' } },
  };
  const spec = { ...open, properties: { template } };
  const apply = await startBoats(t, { type: 'object', properties: { spec } });
  const inside = 'spec:\n  template:\n    apiVersion: foo/v1\n    kind: Sub\n    metadata:\n';
  const refused = await apply(`${inside}      unknownSubMeta: unknown\n      name: sub\n`);
  t.match(refused.text, '.spec.template.metadata.unknownSubMeta: field not declared in schema');
  const root = await apply(`  unknownMeta: unknown\n${inside}      name: sub\n`);
  t.match(root.text, '.metadata.unknownMeta: field not declared in schema');
});
