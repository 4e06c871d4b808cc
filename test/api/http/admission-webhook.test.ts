/** Admission webhooks: real ones over TLS, asked by a whole API server. */

import { setTimeout as sleep } from 'node:timers/promises';
import t from 'tap';
import { namesakes } from '../webhooks/namesakes.ts';
import {
  configure,
  type Handler,
  type Loose,
  MERGE,
  MUTATING,
  patch,
  post,
  rule,
  started,
  VALIDATING,
} from './webhook-server.ts';

const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const MAPS = '/api/v1/namespaces/default/configmaps';

/** Adds `key` to a config map that has `needs`. */
const adding = (key: string, needs?: string): Handler => {
  return ({ object }) =>
    needs === undefined || object.data?.[needs] !== undefined
      ? patch({ op: 'add', path: `/data/${key}`, value: 'yes' })
      : {};
};
const denying: Handler = ({ object, oldObject }) =>
  (object ?? oldObject).data?.bad === undefined
    ? {}
    : { allowed: false, status: { message: 'the configmap contains unwanted key' } };

t.test('webhooks: mutating ones run in sequence, and all changes persist', async (t) => {
  const { server, hook } = await started(t, {
    first: adding('one'),
    second: adding('two', 'one'),
  });
  await configure(server, MUTATING, 'a', hook('first'), hook('second'));
  const made = await server.create(MAPS, { metadata: { name: 'm' }, data: { mine: 'x' } });
  t.strictSame(made.body.data, { mine: 'x', one: 'yes', two: 'yes' });
  t.strictSame((await server.ask(`${MAPS}/m`)).body.data, made.body.data);
});

t.test('webhooks: a patch of null changes nothing', async (t) => {
  const nothing = { patchType: 'JSONPatch', patch: Buffer.from('null').toString('base64') };
  const { server, hook, asked } = await started(t, { idle: () => nothing });
  await configure(server, MUTATING, 'a', hook('idle'));
  const made = await server.create(MAPS, { metadata: { name: 'm' }, data: { mine: 'x' } });
  t.strictSame(made.body.data, { mine: 'x' });
  t.equal(asked.length, 1);
});

t.test('webhooks: a patch may have line breaks', async (t) => {
  const encoded = btoa(JSON.stringify([{ op: 'add', path: '/data', value: { a: 'b' } }]));
  const { server, hook } = await started(t, {
    folding: () => ({ patchType: 'JSONPatch', patch: encoded.replace(/.{10}/g, '$&\r\n') }),
  });
  await configure(server, MUTATING, 'a', hook('folding'));
  t.strictSame((await server.create(MAPS, { metadata: { name: 'm' } })).body.data, { a: 'b' });
});

t.test('webhooks: the initial status follows from the mutated object', async (t) => {
  const { server, hook } = await started(t, {
    queue: () =>
      patch(
        { op: 'add', path: '/spec/schedulingGates', value: [{ name: 'example.com/quota' }] },
        { op: 'add', path: '/spec/containers/0/resources', value: { requests: { cpu: '1' } } },
        { op: 'add', path: '/status', value: { phase: 'Running' } },
      ),
  });
  await configure(server, MUTATING, 'a', hook('queue', { rules: [rule('pods', ['CREATE'])] }));
  const { body } = await server.create('/api/v1/namespaces/default/pods', {
    metadata: { name: 'p' },
    spec: { containers: [{ name: 'c', image: 'i' }] },
  });
  t.match(body.status, {
    phase: 'Pending',
    qosClass: 'Burstable',
    conditions: [{ type: 'PodScheduled', reason: 'SchedulingGated' }],
  });
});

t.test('webhooks: a certificate may have the same name as its issuer', async (t) => {
  const { server, hook } = await started(t, { add: adding('seen') }, namesakes);
  await configure(server, MUTATING, 'a', hook('add'));
  const made = await server.create(MAPS, { metadata: { name: 'm' }, data: { mine: 'x' } });
  t.strictSame(made.body.data, { mine: 'x', seen: 'yes' });
});

t.test(
  'webhooks: a certificate with the name of the CA but another signer is refused',
  async (t) => {
    const stranger = async () => ({
      authority: (await namesakes()).authority,
      serving: (await namesakes()).serving,
    });
    const { server, hook, asked } = await started(t, { add: adding('seen') }, stranger);
    await configure(server, MUTATING, 'a', hook('add'));
    const { code, body } = await post(server, MAPS, { metadata: { name: 'm' } });
    t.match(
      { code, ...body },
      { code: 500, message: /failed to call webhook: .*unknown authority/ },
    );
    t.equal(asked.length, 0);
  },
);

t.test('webhooks: a denial has a reason, for creates, updates, patches and deletes', async (t) => {
  const { server, hook } = await started(t, { deny: denying });
  const operations = ['CREATE', 'UPDATE', 'DELETE'];
  await server.create(MAPS, { metadata: { name: 'old' }, data: { bad: 'x' } });
  await configure(
    server,
    VALIDATING,
    'a',
    hook('deny', { rules: [rule('configmaps', operations)] }),
  );
  const refused = await post(server, MAPS, { metadata: { name: 'm' }, data: { bad: 'x' } });
  t.equal(refused.code, 400);
  const why =
    'admission webhook "deny.example.com" denied the request: the configmap contains unwanted key';
  t.equal(refused.body.message, why);
  await server.create(MAPS, { metadata: { name: 'm' } });
  const change = { method: 'PATCH', headers: MERGE, body: { data: { bad: 'x' } } };
  t.equal((await server.ask(`${MAPS}/m`, change)).body.message, why);
  const body = { metadata: { name: 'm' }, data: { bad: 'x' } };
  t.equal((await server.ask(`${MAPS}/m`, { method: 'PUT', body })).body.message, why);
  t.equal((await server.ask(`${MAPS}/old`, { method: 'DELETE' })).body.message, why);
  t.equal((await server.ask(`${MAPS}/m`, { method: 'DELETE' })).code, 200);
});

t.test('webhooks: changed rules take effect', async (t) => {
  const { server, hook } = await started(t, { deny: denying });
  await configure(server, VALIDATING, 'a', hook('deny'));
  const bad = (name: string) => post(server, MAPS, { metadata: { name }, data: { bad: 'x' } });
  t.equal((await bad('a')).code, 400);
  const rules = (operations: string[]) => ({
    method: 'PATCH',
    headers: MERGE,
    body: { webhooks: [hook('deny', { rules: [rule('configmaps', operations)] })] },
  });
  await server.ask(`${VALIDATING}/a`, rules(['UPDATE']));
  t.equal((await bad('a')).code, 201);
  await server.ask(`${VALIDATING}/a`, rules(['CREATE', 'UPDATE']));
  t.equal((await bad('b')).code, 400);
  t.equal((await server.ask(VALIDATING, { method: 'DELETE' })).code, 200);
  t.equal((await bad('b')).code, 201);
});

t.test('webhooks: configurations are listed, changed and deleted by label', async (t) => {
  const { server, hook } = await started(t, { add: adding('seen'), deny: denying });
  const matchConditions = [{ name: 'named', expression: "object.metadata.name != ''" }];
  const hooks = { [MUTATING]: 'add', [VALIDATING]: 'deny' };
  const made = async () => {
    const body = { metadata: { generateName: 'm-' }, data: { bad: 'x' } };
    const { code, body: answer } = await post(server, MAPS, body);
    return code === 201 ? (answer.data.seen ?? 'untouched') : 'refused';
  };
  for (const [path, name] of Object.entries(hooks)) {
    for (let n = 0; n < 3; n++) {
      const metadata = { name: `a-${n}`, labels: { together: 'yes' } };
      await server.create(path, { metadata, webhooks: [hook(name, { matchConditions })] });
    }
    const all = `${path}?labelSelector=together%3Dyes`;
    const { items } = (await server.ask(all)).body;
    t.match(items, Array(3).fill({ webhooks: [{ matchConditions }] }));
    const acts = path === MUTATING ? 'yes' : 'refused';
    t.equal(await made(), acts);
    const narrowed = [{ name: 'none', expression: 'false' }];
    for (const item of items) {
      const webhooks = [{ ...item.webhooks[0], matchConditions: narrowed }];
      const put = { method: 'PUT', body: { ...item, webhooks } };
      t.match((await server.ask(`${path}/${item.metadata.name}`, put)).code, 200);
    }
    t.match((await server.ask(`${path}/a-0`)).body.webhooks, [{ matchConditions: narrowed }]);
    t.equal(await made(), 'untouched');
    const rules = (operations: string[]) => {
      const webhooks = [hook(name, { rules: [rule('configmaps', operations)] })];
      return { method: 'PATCH', headers: MERGE, body: { webhooks } };
    };
    await server.ask(`${path}/a-0`, rules(['UPDATE']));
    t.equal(await made(), 'untouched');
    await server.ask(`${path}/a-0`, rules(['CREATE']));
    t.equal(await made(), acts);
    await server.ask(all, { method: 'DELETE' });
    t.equal(await made(), 'untouched');
  }
});

t.test('webhooks: an unreachable one follows its failurePolicy', async (t) => {
  const { server, hook } = await started(t, { slow: () => sleep(1_500).then(() => ({})) });
  const webhook = (more: object) => ({ ...hook('slow'), ...more });
  const attempt = async (more: object) => {
    await configure(server, VALIDATING, 'a', webhook(more));
    const answer = await post(server, MAPS, { metadata: { generateName: 'm-' } });
    await server.ask(`${VALIDATING}/a`, { method: 'DELETE' });
    return answer;
  };
  const slow = await attempt({ timeoutSeconds: 1 });
  t.equal(slow.code, 500);
  t.match(slow.body.message, /failed calling webhook "slow.example.com": failed to call webhook: /);
  t.match(slow.body.message, /\/slow\?timeout=1s": context deadline exceeded$/);
  t.equal((await attempt({ timeoutSeconds: 1, failurePolicy: 'Ignore' })).code, 201);
  t.equal((await attempt({ timeoutSeconds: 30 })).code, 201, 'it has the time it asks for');
  const clientConfig = { url: 'https://127.0.0.1:1/' };
  t.equal((await attempt({ clientConfig })).code, 500);
});

t.test('webhooks: selectors and matchConditions exempt requests', async (t) => {
  const { server, hook, asked } = await started(t, { add: adding('seen') });
  const expression = "object.metadata.name != 'skip-me'";
  const selectors = {
    matchConditions: [{ name: 'not-skipped', expression }],
    objectSelector: { matchExpressions: [{ key: 'quiet', operator: 'DoesNotExist' }] },
    namespaceSelector: { matchLabels: { watched: 'yes' } },
  };
  await configure(server, MUTATING, 'a', hook('add', selectors));
  const made = async (name: string, labels = {}) =>
    (await server.create(MAPS, { metadata: { name, labels }, data: { x: 'y' } })).body.data.seen;
  t.equal(await made('a'), undefined);
  const labels = {
    method: 'PATCH',
    headers: MERGE,
    body: { metadata: { labels: { watched: 'yes' } } },
  };
  await server.ask('/api/v1/namespaces/default', labels);
  t.equal(await made('b'), 'yes');
  t.equal(await made('c', { quiet: '' }), undefined);
  t.equal(await made('skip-me'), undefined);
  t.equal(asked.length, 1);
});

t.test('webhooks: an invalid matchCondition is refused with its webhook', async (t) => {
  const { server, hook } = await started(t, {});
  const matchConditions = [{ name: 'broken', expression: '... [] bad expression' }];
  for (const path of [MUTATING, VALIDATING]) {
    const webhooks = [hook('x', { matchConditions })];
    const refused = await post(server, path, { metadata: { name: 'a' }, webhooks });
    t.equal(refused.code, 422);
    t.match(refused.body.message, /matchConditions\[0\].expression: .*compilation failed/);
  }
});

t.test(
  'webhooks: their changes to a pod get defaults, and earlier plugins run again',
  async (t) => {
    const container = { name: 'added', image: 'x' };
    const inject = () => patch({ op: 'add', path: '/spec/initContainers', value: [container] });
    const { server, hook } = await started(t, { inject });
    const limits = [{ type: 'Container', default: { cpu: '100m' } }];
    const range = { metadata: { name: 'l' }, spec: { limits } };
    await server.create('/api/v1/namespaces/default/limitranges', range);
    await configure(server, MUTATING, 'a', hook('inject', { rules: [rule('pods')] }));
    const spec = { containers: [{ name: 'main', image: 'x' }] };
    const pods = '/api/v1/namespaces/default/pods';
    const [added] = (await server.create(pods, { metadata: { name: 'p' }, spec })).body.spec
      .initContainers;
    t.match(added, { terminationMessagePolicy: 'File', resources: { limits: { cpu: '100m' } } });
  },
);

t.test('webhooks: matchPolicy Equivalent matches other versions of a resource', async (t) => {
  const { server, hook, asked } = await started(t, { see: () => ({}) });
  const rules = [rule('deployments', ['CREATE'], 'v1beta1', 'extensions')];
  await configure(server, VALIDATING, 'a', hook('see', { rules }));
  const labels = { app: 'a' };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image: 'x' }] } };
  const spec = { selector: { matchLabels: labels }, template };
  await server.create('/apis/apps/v1/namespaces/default/deployments', {
    metadata: { name: 'd' },
    spec,
  });
  t.match(asked, [
    {
      kind: { group: 'extensions', version: 'v1beta1', kind: 'Deployment' },
      requestKind: { group: 'apps', version: 'v1', kind: 'Deployment' },
      object: { apiVersion: 'extensions/v1beta1', metadata: { name: 'd' } },
      userInfo: { username: 'admin' },
      operation: 'CREATE',
    },
  ]);
});

t.test('webhooks: no version of a custom resource evades a webhook for another', async (t) => {
  const { server, hook, asked } = await started(t, { deny: denying });
  const schema = {
    openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
  };
  const versions = ['v1', 'v2'].map((name) => ({
    name,
    served: true,
    storage: name === 'v1',
    schema,
  }));
  const names = { kind: 'Note', plural: 'notes' };
  const spec = { group: 'example.com', scope: 'Cluster', names, versions };
  await server.create(CRDS, { metadata: { name: 'notes.example.com' }, spec });
  const rules = [rule('notes', ['CREATE'], 'v1', 'example.com')];
  await configure(server, VALIDATING, 'a', hook('deny', { rules }));
  const note = { metadata: { name: 'a' }, data: { bad: 'yes' } };
  t.equal((await post(server, '/apis/example.com/v2/notes', note)).code, 400);
  const object = { apiVersion: 'example.com/v1' };
  t.match(asked, [{ kind: { version: 'v1' }, requestKind: { version: 'v2' }, object }]);
});

t.test('webhooks: webhook configurations are exempt', async (t) => {
  const { server, hook } = await started(t, { deny: () => ({ allowed: false }) });
  const all = { operations: ['*'], apiGroups: ['*'], apiVersions: ['*'], resources: ['*/*'] };
  await configure(server, VALIDATING, 'a', hook('deny', { rules: [all] }));
  const refused = await post(server, MAPS, { metadata: { name: 'm' } });
  t.match(refused.body.message, /denied the request without explanation$/);
  await configure(server, VALIDATING, 'b', hook('deny'));
  t.equal((await server.ask(`${VALIDATING}/a`, { method: 'DELETE' })).code, 200);
});

t.test('webhooks: a dry run only calls those without side effects', async (t) => {
  const { server, hook, asked } = await started(t, { see: () => ({ warnings: ['well, well'] }) });
  await configure(server, VALIDATING, 'a', hook('see', { sideEffects: 'NoneOnDryRun' }));
  const dry = () => post(server, `${MAPS}?dryRun=All`, { metadata: { name: 'm' } });
  const answer = await dry();
  t.equal(answer.code, 201);
  t.match(answer.headers['warning'], /well, well/);
  t.equal(asked[0].dryRun, true);
  await configure(server, VALIDATING, 'b', hook('other', { sideEffects: 'Some' }));
  const message = 'admission webhook "other.example.com" does not support dry run';
  t.match((await dry()).body, { code: 400, message });
});

t.test(
  'webhooks: custom resources are mutated within their schema, and can be denied',
  async (t) => {
    const add = ({ object }: Loose) =>
      object?.data === undefined
        ? {}
        : patch(
            { op: 'add', path: '/data/known', value: 'yes' },
            { op: 'add', path: '/data/unknown', value: 'yes' },
          );
    const { server, hook } = await started(t, { add, deny: denying });
    const text = { type: 'string' };
    const data = { type: 'object', properties: { known: text, bad: text } };
    const openAPIV3Schema = { type: 'object', properties: { data } };
    const version = { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } };
    await server.create(CRDS, {
      metadata: { name: 'things.example.com' },
      spec: {
        group: 'example.com',
        scope: 'Namespaced',
        names: { kind: 'Thing', plural: 'things' },
        versions: [version],
      },
    });
    const rules = [rule('things', ['*'], 'v1', 'example.com')];
    await configure(server, MUTATING, 'a', hook('add', { rules }));
    await configure(server, VALIDATING, 'a', hook('deny', { rules }));
    const things = '/apis/example.com/v1/namespaces/default/things';
    const made = await server.create(things, { metadata: { name: 'a' }, data: {} });
    t.strictSame(made.body.data, { known: 'yes' });
    const refused = await post(server, things, { metadata: { name: 'b' }, data: { bad: 'x' } });
    t.match(refused.body.message, /denied the request/);
    const change = { method: 'PATCH', headers: MERGE, body: { data: { bad: 'x' } } };
    t.match((await server.ask(`${things}/a`, change)).body.message, /denied the request/);
    await server.ask(`${VALIDATING}/a`, { method: 'DELETE' });
    t.equal((await server.ask(`${things}/a`, change)).code, 200);
    await configure(server, VALIDATING, 'a', hook('deny', { rules }));
    const kept = await server.ask(`${things}/a`, { method: 'DELETE' });
    t.match(kept.body.message, /denied the request/);
  },
);

t.test(
  'webhooks: a custom resource is mutated also after a change of the storage version',
  async (t) => {
    const { server, hook } = await started(t, { add: adding('seen') });
    const open = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
    const versions = (stored: string) =>
      ['v1', 'v2'].map((name) => {
        return { name, served: true, storage: name === stored, schema: { openAPIV3Schema: open } };
      });
    const definition = await server.create(CRDS, {
      metadata: { name: 'things.example.com' },
      spec: {
        group: 'example.com',
        scope: 'Namespaced',
        names: { kind: 'Thing', plural: 'things' },
        versions: versions('v1'),
      },
    });
    const rules = [rule('things', ['*'], 'v1', 'example.com')];
    await configure(server, MUTATING, 'a', hook('add', { rules }));
    const things = '/apis/example.com/v1/namespaces/default/things';
    await server.create(things, { metadata: { name: 'a' }, data: { old: 'yes' } });
    const storage = {
      method: 'PATCH',
      headers: MERGE,
      body: { spec: { versions: versions('v2') } },
    };
    await server.ask(`${CRDS}/${definition.body.metadata.name}`, storage);
    const body = { data: { seen: null, more: 'yes' } };
    const patched = await server.ask(`${things}/a`, { method: 'PATCH', headers: MERGE, body });
    t.match(patched, { code: 200, body: { data: { old: 'yes', more: 'yes', seen: 'yes' } } });
  },
);

t.test('webhooks: can deny CustomResourceDefinitions', async (t) => {
  const { server, hook } = await started(t, { deny: () => ({ allowed: false }) });
  const rules = [rule('customresourcedefinitions', ['CREATE'], '*', 'apiextensions.k8s.io')];
  await configure(server, VALIDATING, 'a', hook('deny', { rules }));
  const schema = { openAPIV3Schema: { type: 'object' } };
  const spec = {
    group: 'example.com',
    scope: 'Cluster',
    names: { kind: 'Thing', plural: 'things' },
    versions: [{ name: 'v1', served: true, storage: true, schema }],
  };
  const refused = await post(server, CRDS, { metadata: { name: 'things.example.com' }, spec });
  t.match(refused.body.message, /denied the request/);
  t.equal((await server.ask(`${CRDS}/things.example.com`)).code, 404);
});
