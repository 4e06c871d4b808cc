/** Integers beyond 2^53 keep every digit, in every verb and format. */

import t, { type Test } from 'tap';
import { decodeProtobuf } from '../../../src/api/protobuf/decode.ts';
import { encodeProtobuf } from '../../../src/api/protobuf/envelope.ts';
import { startServer } from './harness.ts';

const HUGE = 3546343826724305832n;
const LARGEST = 2n ** 63n - 1n;
const THINGS = '/apis/example.com/v1/things';
const PODS = '/api/v1/namespaces/default/pods';
const TYPE = { apiVersion: 'example.com/v1', kind: 'Thing' };
const SPEC = {
  type: 'object',
  'x-kubernetes-preserve-unknown-fields': true,
  properties: {
    id: { type: 'integer', format: 'int64', minimum: 0, maximum: LARGEST },
    even: { type: 'integer', multipleOf: 2 },
    ruled: { type: 'integer', 'x-kubernetes-validations': [{ rule: `self == ${HUGE}` }] },
    preset: { type: 'integer', default: HUGE },
    set: { type: 'array', items: { type: 'integer' }, 'x-kubernetes-list-type': 'set' },
  },
};

async function start(t: Test) {
  const server = await startServer(t);
  await server.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'things.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Cluster',
      names: { plural: 'things', kind: 'Thing' },
      versions: [
        {
          name: 'v1',
          served: true,
          storage: true,
          schema: { openAPIV3Schema: { type: 'object', properties: { spec: SPEC } } },
          additionalPrinterColumns: [{ name: 'Id', type: 'integer', jsonPath: '.spec.id' }],
        },
      ],
    },
  });
  const create = (spec: object) =>
    server.ask(THINGS, { method: 'POST', body: { ...TYPE, metadata: { name: 'a' }, spec } });
  return { server, create };
}

t.test('int64: a custom resource keeps every digit', async (t) => {
  const { server, create } = await start(t);
  const path = `${THINGS}/a?fieldManager=test`;
  const write = async (method: string, type: string, body: unknown) => {
    const headers = { 'Content-Type': `application/${type}` };
    return (await server.ask(path, { method, body, headers })).text;
  };
  const read = async (at: string, Accept: string) =>
    (await server.ask(at, { headers: { Accept } })).text;
  const { text } = await create({ id: HUGE, free: [-HUGE] });
  t.match(text, `"spec":{"id":${HUGE},"free":[-${HUGE}],"preset":${HUGE}}`);
  const updated = await write('PUT', 'json', text.replace(`"id":${HUGE}`, `"id":${HUGE + 1n}`));
  t.match(updated, `"id":${HUGE + 1n}`);
  t.match(updated, '"generation":2', 'the last digit is a change');
  t.match(await write('PATCH', 'merge-patch+json', { spec: { id: LARGEST } }), `"id":${LARGEST}`);
  const replace = (value: bigint) =>
    write('PATCH', 'json-patch+json', [
      { op: 'test', path: '/spec/id', value },
      { op: 'replace', path: '/spec/id', value: HUGE },
    ]);
  t.match(await replace(LARGEST - 1n), '"Failure"');
  t.match(await replace(LARGEST), `"id":${HUGE},"free":[-${HUGE}]`);
  const head = 'apiVersion: example.com/v1\nkind: Thing\nmetadata: {name: a}\n';
  const apply = (rest: string) => write('PATCH', 'apply-patch+yaml', head + rest);
  t.match(await apply(`spec: {set: [${HUGE}, ${HUGE + 1n}]}`), `"set":[${HUGE},${HUGE + 1n}]`);
  const long = `spec: {set: [${HUGE + 1n}]}\n# ${'x'.repeat(20_000)}`;
  t.match(await apply(long), `"set":[${HUGE + 1n}]`, 'a text that a worker parses');
  t.match(await read(path, 'application/yaml'), ` id: ${HUGE}\n`);
  t.match(await read(THINGS, 'application/yaml'), ` id: ${HUGE}\n`);
  t.match(await read(THINGS, 'application/json;as=Table;v=v1;g=meta.k8s.io'), `["a",${HUGE}]`);
});

t.test('int64: schemas and rules see the last digit', async (t) => {
  const { create } = await start(t);
  for (const [spec, message] of [
    [{ even: HUGE + 1n }, 'should be a multiple of 2'],
    [{ ruled: HUGE + 1n }, 'failed rule'],
    [{ id: -HUGE }, `Invalid value: -${HUGE}`],
    [{ id: LARGEST + 1n }, 'must be of type integer'],
    [{ set: [HUGE, HUGE] }, `Duplicate value: ${HUGE}`],
  ] as const) {
    t.match(await create(spec), { code: 422, body: { message } }, message);
  }
  t.equal((await create({ even: HUGE, ruled: HUGE })).code, 201);
});

t.test('int64: fields of built-in kinds are exact, or refused', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const pod = (more: object) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'a' },
    spec: { nodeName: 'n', containers: [{ name: 'c', image: 'i' }], ...more },
  });
  const create = (more: object) => server.ask(PODS, { method: 'POST', body: pod(more) });
  t.match(await create({ priority: HUGE }), { code: 400, text: `unmarshal number ${HUGE} into` });
  t.match(await create({ hostname: HUGE }), { code: 400, text: 'unmarshal number into' });
  t.match(await create({ securityContext: { runAsUser: HUGE } }), { code: 422 });
  for (const seconds of [HUGE, -HUGE, LARGEST, 3546343826724306000]) {
    const given = pod({ terminationGracePeriodSeconds: seconds });
    t.strictSame(decodeProtobuf(encodeProtobuf(given) as Buffer), given, `protobuf: ${seconds}`);
  }
  await create({ terminationGracePeriodSeconds: HUGE });
  const deleted = await server.ask(`${PODS}/a`, { method: 'DELETE' });
  t.match(deleted.text, `"terminationGracePeriodSeconds":${HUGE}`);
  t.match(deleted.text, /"deletionTimestamp":"2\d{3}-/, 'a year that Go can read');
  t.equal((await server.ask(`${PODS}?limit=${LARGEST}`)).body.items.length, 1);
});
