/** The largest objects that may be written, and what is refused, hold the event loop no longer than others. */

import t from 'tap';
import { evaluationThread } from '../../../src/api/evaluation/thread.ts';
import { type Harness, startServer } from '../http/harness.ts';
import { LARGE_OBJECTS, type LargeObject, many } from './objects.ts';
import { askWithoutStall, BULKY_OPERATIONS_MAX } from './stalls.ts';

const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
const PODS = '/api/v1/namespaces/default/pods';
const bytes = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
const as = (type: string) => ({ 'content-type': `application/${type}` });

t.setTimeout(300_000);

t.test('largest inputs: objects near the maximum size', async (t) => {
  const server = await startServer(t);
  for (const name of ['default', 'elsewhere']) await server.createNamespace(name);
  for (const [what, large] of Object.entries(LARGE_OBJECTS))
    await writeAndChange(server, what, large);

  async function writeAndChange(
    server: Harness,
    what: string,
    { path, object, isRefused }: LargeObject,
  ) {
    const given = object as { readonly metadata?: object };
    const full = { ...given, metadata: { name: 'large', ...given.metadata } };
    const body = bytes(full);
    const ask = { what: `${what}, created`, path, method: 'POST', body };
    const { code, text } = await askWithoutStall(t, server, ask);
    t.equal(code, isRefused ? 413 : 201, text);
    if (isRefused) return;
    const place = `${path}/large`;
    const merge = { what: `${what}, merged`, path: place, method: 'PATCH', body };
    const headers = as('strategic-merge-patch+json');
    t.equal((await askWithoutStall(t, server, { ...merge, headers })).code, 200);
    const change = { ...full, metadata: { ...full.metadata, annotations: { a: 'b' } } };
    const update = { what: `${what}, updated`, path: place, method: 'PUT', body: bytes(change) };
    // Some kinds want a version, and pods take no new tolerations but those of admission.
    t.ok([200, 422].includes((await askWithoutStall(t, server, update)).code));
    const end = { what: `${what}, deleted`, path: place, method: 'DELETE' };
    t.equal((await askWithoutStall(t, server, end)).code, 200);
  }
});

t.test('largest inputs: several managers of one large list', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const of = (manager: string, first: number) => ({
    what: `4,000 variables applied by ${manager}`,
    path: `/apis/apps/v1/namespaces/default/deployments/a?fieldManager=${manager}&force=true`,
    method: 'PATCH',
    headers: as('apply-patch+yaml'),
    body: bytes({
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name: 'a' },
      spec: {
        selector: { matchLabels: { a: 'b' } },
        template: {
          metadata: { labels: { a: 'b' } },
          spec: {
            containers: [
              {
                name: 'c',
                image: 'i',
                env: many(4_000, (n) => ({ name: `V${first + n}`, value: 'x' })),
              },
            ],
          },
        },
      },
    }),
  });
  for (const [manager, first] of [
    ['one', 0],
    ['two', 1_000],
    ['one', 2_000],
    ['two', 0],
  ] as const) {
    const { code, text } = await askWithoutStall(t, server, of(manager, first));
    t.ok(code === 200 || code === 201, text);
  }
});

t.test('largest inputs: custom resources of very many numbers', async (t) => {
  const server = await startServer(t);
  const list = { type: 'array', items: { type: 'integer' } };
  const properties = { list, set: { ...list, 'x-kubernetes-list-type': 'set' } };
  const schema = { openAPIV3Schema: { type: 'object', properties } };
  await server.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'things.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Cluster',
      names: { plural: 'things', kind: 'Thing' },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  });
  const set = (first: number) => ({ set: many(70_000, (n) => first + n) });
  const long = (count: number) => ({ list: many(count, (n) => 2n ** 53n + 1n + BigInt(2 * n)) });
  for (const [what, type, name, fields, code] of [
    ['a set of 70,000', 'json', 'a', set(0), 201],
    ['one member replaced', 'merge-patch+json', 'a', set(1), 200],
    ['all members replaced', 'merge-patch+json', 'a', set(100_000), 200],
    ['a set of 70,000', 'apply-patch+yaml', 'b', set(0), 201],
    ['half of the members replaced', 'apply-patch+yaml', 'b', set(35_000), 200],
    ['3 MB of integers beyond 2^53', 'json', 'c', long(180_000), 413],
    ['1.5 MB of them', 'json', 'c', long(90_000), 201],
    ['one of them removed', 'merge-patch+json', 'c', long(89_999), 200],
  ] as const) {
    const answer = await askWithoutStall(t, server, {
      what: `${what}, as ${type}`,
      path: `/apis/example.com/v1/things${type === 'json' ? '' : `/${name}`}?fieldManager=one`,
      method: type === 'json' ? 'POST' : 'PATCH',
      headers: as(type),
      body: bytes({ apiVersion: 'example.com/v1', kind: 'Thing', metadata: { name }, ...fields }),
    });
    t.equal(answer.code, code, what, answer);
  }
});

t.test('largest inputs: refusals', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  await server.create(CONFIG_MAPS, { metadata: { name: 'a' } });
  const laughs = many(
    9,
    (n) => `  k${n}: &a${n} [${many(9, () => (n === 0 ? 'x' : `*a${n - 1}`))}]`,
  );
  const owner = { apiVersion: 'v1', kind: 'ConfigMap', controller: true };
  const create = (path: string, object: object) => ({ path, method: 'POST', body: bytes(object) });
  const metadata = { name: 'b' };
  const additions = (count: number) => ({
    path: `${CONFIG_MAPS}/a`,
    method: 'PATCH',
    headers: as('json-patch+json'),
    body: bytes(
      many(count, (n) => ({
        op: 'add',
        path: n === 0 ? '/data' : `/data/k${n}`,
        value: n === 0 ? {} : 'v',
      })),
    ),
  });
  const asks = {
    'aliases of aliases in YAML': {
      path: CONFIG_MAPS,
      method: 'POST',
      headers: as('yaml'),
      body: Buffer.from(`metadata: {name: b}\ndata:\n${laughs.join('\n')}\n`),
      wanted: [400, /Excessive alias count/],
    },
    '500 kB of YAML': {
      path: `${CONFIG_MAPS}?dryRun=All`,
      method: 'POST',
      headers: as('yaml'),
      body: Buffer.from(
        `metadata: {name: b}\ndata:\n${many(5_000, (n) => `  k${n}: ${'v'.repeat(90)}\n`).join('')}`,
      ),
      wanted: [201, /ConfigMap/],
    },
    'JSON patch of 10,000 operations': { ...additions(10_000), wanted: [200, /ConfigMap/] },
    'JSON patch of 10,001 operations': {
      ...additions(10_001),
      wanted: [413, /maximum operations/],
    },
    'lists within lists': {
      path: CONFIG_MAPS,
      method: 'POST',
      body: Buffer.from(`{"x":${'['.repeat(200_000)}${']'.repeat(200_000)}}`),
      wanted: [400, /exceeded max depth/],
    },
    'half an object': {
      path: CONFIG_MAPS,
      method: 'POST',
      body: bytes(many(50_000, (n) => `line ${n}`)).subarray(0, -1),
      wanted: [400, /unexpected end of JSON input/],
    },
    '6,000 owners that all control': {
      ...create(CONFIG_MAPS, {
        metadata: {
          ...metadata,
          ownerReferences: many(6_000, (n) => ({ ...owner, name: `o${n}`, uid: `u${n}` })),
        },
      }),
      wanted: [422, /Only one reference can have Controller set to true/],
    },
    '20,000 bad keys': {
      ...create(CONFIG_MAPS, {
        metadata,
        data: Object.fromEntries(many(20_000, (n) => [`a key ${n}`, ''])),
      }),
      wanted: [422, /and \d+ more/],
    },
    '8,000 containers with bad names': {
      ...create(PODS, {
        metadata,
        spec: { containers: many(8_000, (n) => ({ name: `Bad_${n}`, image: 'i' })) },
      }),
      wanted: [422, /and \d+ more/],
    },
  } as const;
  for (const [what, { wanted, ...ask }] of Object.entries(asks)) {
    const { code, text } = await askWithoutStall(t, server, { what, ...ask });
    t.equal(code, wanted[0], what);
    if (code !== 422) t.match(text, wanted[1], what);
  }
});

t.test('largest inputs: bodies with the most values', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const metadata = { name: 'a' };
  const containers = [{ name: 'c', image: 'i' }];
  const empty = (count: number) => many(count, () => ({}));
  const post = (spec: object, path = PODS) => ({
    path,
    method: 'POST',
    body: bytes({ metadata, spec }),
  });
  const patch = (type: string, rest: object) => ({
    path: `${PODS}/a?fieldManager=m`,
    method: 'PATCH',
    headers: as(type),
    body: bytes({ apiVersion: 'v1', kind: 'Pod', metadata, ...rest }),
  });
  const SERVICES = '/api/v1/namespaces/default/services';
  const TOO_MANY = [413, /its lists have more than 100000 objects/] as const;
  const asks = {
    '200,000 containers': { ...post({ containers: empty(200_000) }), wanted: TOO_MANY },
    '60,000 containers': {
      ...post({ containers: empty(60_000) }),
      operationsMax: BULKY_OPERATIONS_MAX,
      wanted: [413, /takes \d+ bytes in the store/],
    },
    '99,000 faulty volumes': {
      ...post({ volumes: empty(99_000), containers }),
      wanted: [422, /is invalid/],
    },
    '60,000 faulty ports': {
      ...post({ ports: empty(60_000) }, SERVICES),
      wanted: [422, /is invalid/],
    },
    'an ordinary pod': { ...post({ containers }), wanted: [201, /Pod/] },
    '200,000 containers applied': {
      ...patch('apply-patch+yaml', { spec: { containers: empty(200_000) } }),
      wanted: TOO_MANY,
    },
    '100,000 equal containers applied': {
      ...patch('apply-patch+yaml', { spec: { containers: empty(100_000) } }),
      wanted: [400, /duplicate entries for key/],
    },
    // A list that the object lacks is taken as a whole, and does not count as merged items.
    '200,000 finalizers for an object with none': {
      ...patch('strategic-merge-patch+json', { metadata: { finalizers: many(200_000, String) } }),
      wanted: [422, /is invalid/],
    },
    '99,000 first host aliases': {
      ...patch('strategic-merge-patch+json', { spec: { hostAliases: empty(99_000) } }),
      wanted: [422, /is invalid/],
    },
    'one finalizer': {
      ...patch('strategic-merge-patch+json', { metadata: { finalizers: ['example.com/a'] } }),
      wanted: [200, /example.com\/a/],
    },
    '200,000 finalizers merged': {
      ...patch('strategic-merge-patch+json', { metadata: { finalizers: many(200_000, String) } }),
      wanted: [413, /may merge 30000 list items/],
    },
  } as const;
  for (const [what, { wanted, ...ask }] of Object.entries(asks)) {
    const { code, text } = await askWithoutStall(t, server, { what, ...ask });
    t.equal(code, wanted[0], what);
    t.match(text, wanted[1], what);
  }
});

t.test('largest inputs: only bulky objects are validated in the worker thread', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const tasks = t.capture(evaluationThread, 'run', evaluationThread.run);
  const post = (variables: number) => {
    const env = [{ name: '' }, ...many(variables, (n) => ({ name: `V${n}` }))];
    const body = {
      metadata: { name: 'a' },
      spec: { containers: [{ name: 'c', image: 'i', env }] },
    };
    return server.ask(PODS, { method: 'POST', body });
  };
  const small = await post(1);
  t.equal(small.code, 422);
  t.equal(tasks().length, 0);
  t.strictSame((await post(15_000)).body, small.body, 'the same error');
  t.equal(tasks().length, 1);
});

t.test('largest inputs: an apply names its first twenty faults', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const spec = { containers: many(1_000, () => ({ name: 'c' })) };
  const { body } = await server.ask(`${PODS}/a?fieldManager=m`, {
    method: 'PATCH',
    headers: as('apply-patch+yaml'),
    body: bytes({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'a' }, spec }),
  });
  t.equal(body.message.match(/duplicate entries/g).length, 20);
});
