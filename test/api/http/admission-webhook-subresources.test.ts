/** Admission webhooks for subresources: attach, status, finalize, scale, binding and eviction. */

import t from 'tap';
import {
  configure,
  MERGE,
  MUTATING,
  patch,
  post,
  rule,
  started,
  VALIDATING,
} from './webhook-server.ts';

const POD = { spec: { containers: [{ name: 'main', image: 'x' }] } };
const PODS = '/api/v1/namespaces/default/pods';

t.test('webhooks: can deny attaching to a pod', async (t) => {
  const { server, hook, asked } = await started(t, {
    deny: ({ name }) => ({
      allowed: name !== 'closed',
      status: { message: 'attaching is denied' },
    }),
  });
  const rules = [rule('pods/attach', ['CONNECT'])];
  await configure(server, VALIDATING, 'a', hook('deny', { rules }));
  const pods = '/api/v1/namespaces/default/pods';
  const spec = { containers: [{ name: 'main', image: 'x' }] };
  for (const name of ['closed', 'open']) await server.create(pods, { metadata: { name }, spec });
  const attach = (name: string) =>
    server.ask(`${pods}/${name}/attach?container=main&stdout=true`, { method: 'POST' });
  t.match((await attach('closed')).body.message, /denied the request: attaching is denied/);
  t.match((await attach('open')).body.message, /does not have a host assigned|upgrade/i);
  t.match(asked[0], {
    operation: 'CONNECT',
    kind: { kind: 'PodAttachOptions' },
    subResource: 'attach',
    object: { kind: 'PodAttachOptions', container: 'main', stdout: true },
  });
});

t.test('webhooks: a patch of the options of a connection gets a warning', async (t) => {
  const { server, hook } = await started(t, {
    mute: () => patch({ op: 'remove', path: '/stdout' }),
  });
  await configure(server, MUTATING, 'a', hook('mute', { rules: [rule('pods/attach', ['*'])] }));
  await server.create(PODS, { metadata: { name: 'p' }, ...POD });
  const { headers } = await server.ask(`${PODS}/p/attach?stdout=true`, { method: 'POST' });
  t.match(headers['warning'], /mute.example.com.* is not applied/);
});

t.test('webhooks: are called for subresources that their rules name', async (t) => {
  const denial = { allowed: false, status: { message: 'not that phase' } };
  const { server, hook, asked } = await started(t, {
    deny: ({ object }) => (object.status?.phase === 'Failed' ? denial : {}),
  });
  await server.create(PODS, { metadata: { name: 'p' }, ...POD });
  const setPhase = (phase: string) =>
    server.ask(`${PODS}/p/status`, {
      method: 'PATCH',
      headers: MERGE,
      body: { status: { phase } },
    });
  const plain = await configure(server, VALIDATING, 'a', hook('deny', { rules: [rule('pods')] }));
  t.equal((await setPhase('Running')).code, 200);
  t.equal(asked.length, 0, 'a rule for pods is none for their status');
  for (const resource of ['pods/status', 'pods/*', '*/*']) {
    const webhooks = [hook('deny', { rules: [rule(resource)] })];
    const change = { method: 'PATCH', headers: MERGE, body: { webhooks } };
    await server.ask(`${VALIDATING}/${plain.body.metadata.name}`, change);
    t.match(await setPhase('Failed'), { code: 400, body: { message: /not that phase/ } }, resource);
  }
  t.match(asked[0], {
    operation: 'UPDATE',
    resource: { resource: 'pods' },
    subResource: 'status',
    kind: { kind: 'Pod' },
    object: { status: { phase: 'Failed' } },
    oldObject: { status: { phase: 'Running' } },
  });
  const ephemeralContainers = [{ name: 'debug', image: 'x' }];
  const debug = { method: 'PATCH', headers: MERGE, body: { spec: { ephemeralContainers } } };
  t.equal((await server.ask(`${PODS}/p/ephemeralcontainers`, debug)).code, 200);
  t.match(asked.at(-1), { subResource: 'ephemeralcontainers', object: { spec: debug.body.spec } });
});

t.test('webhooks: changes to a status are stored, changes to the spec are not', async (t) => {
  const { server, hook } = await started(t, {
    tell: () =>
      patch(
        { op: 'add', path: '/status/message', value: 'seen' },
        { op: 'add', path: '/metadata/labels', value: { seen: 'yes' } },
        { op: 'replace', path: '/spec/containers/0/image', value: 'y' },
      ),
  });
  await server.create(PODS, { metadata: { name: 'p' }, ...POD });
  await configure(server, MUTATING, 'a', hook('tell', { rules: [rule('pods/status')] }));
  const body = { status: { phase: 'Running' } };
  await server.ask(`${PODS}/p/status`, { method: 'PATCH', headers: MERGE, body });
  const { metadata, spec, status } = (await server.ask(`${PODS}/p`)).body;
  t.match(status, { phase: 'Running', message: 'seen' });
  t.equal(spec.containers[0].image, 'x');
  t.same(metadata.labels, { seen: 'yes' }, 'as a client may write them there');
});

t.test("webhooks: can change a write to a namespace's finalize", async (t) => {
  const { server, hook } = await started(t, {
    keep: () => patch({ op: 'add', path: '/metadata/labels/kept', value: 'yes' }),
  });
  const metadata = { name: 'team' };
  await server.create('/api/v1/namespaces', { metadata });
  await configure(server, MUTATING, 'a', hook('keep', { rules: [rule('namespaces/finalize')] }));
  const body = { metadata, spec: { finalizers: ['example.com/a'] } };
  await server.ask('/api/v1/namespaces/team/finalize', { method: 'PUT', body });
  const stored = (await server.ask('/api/v1/namespaces/team')).body;
  t.same(stored.spec, body.spec);
  t.equal(stored.metadata.labels.kept, 'yes');
});

t.test('webhooks: get a Scale, Binding and Eviction as such', async (t) => {
  const { server, hook, asked } = await started(t, {
    see: ({ kind }) =>
      kind.kind === 'Scale' ? patch({ op: 'replace', path: '/spec/replicas', value: 3 }) : {},
    plain: () => ({}),
  });
  const labels = { app: 'a' };
  const template = { metadata: { labels }, ...POD };
  const spec = { selector: { matchLabels: labels }, template };
  const deployments = '/apis/apps/v1/namespaces/default/deployments';
  await server.create(deployments, { metadata: { name: 'd' }, spec });
  await server.create(PODS, { metadata: { name: 'p' }, ...POD });
  const parts = [
    { ...rule('deployments/scale'), apiGroups: ['apps'] },
    rule('pods/binding'),
    rule('pods/eviction'),
    rule('serviceaccounts/token'),
  ];
  const whole = [{ ...rule('deployments'), apiGroups: ['apps'] }, rule('pods', ['*'])];
  await configure(server, MUTATING, 'a', hook('see', { rules: parts }));
  await configure(server, VALIDATING, 'b', hook('plain', { rules: whole }));
  const patched = { method: 'PATCH', headers: MERGE, body: { spec: { replicas: 2 } } };
  const scaled = await server.ask(`${deployments}/d/scale`, patched);
  t.match(scaled, { code: 200, body: { kind: 'Scale', spec: { replicas: 3 } } });
  const target = { kind: 'Node', name: 'n' };
  t.equal((await post(server, `${PODS}/p/binding`, { metadata: { name: 'p' }, target })).code, 201);
  const evicted = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: 'p' } };
  t.equal((await post(server, `${PODS}/p/eviction`, evicted)).code, 201);
  const account = '/api/v1/namespaces/default/serviceaccounts/default/token';
  t.equal((await post(server, account, { spec: {} })).code, 201);
  t.match(asked, [
    {
      operation: 'UPDATE',
      kind: { group: 'autoscaling', version: 'v1', kind: 'Scale' },
      resource: { group: 'apps', resource: 'deployments' },
      subResource: 'scale',
      name: 'd',
      object: { spec: { replicas: 2 } },
      oldObject: { spec: { replicas: 1 } },
    },
    { operation: 'CREATE', kind: { kind: 'Binding' }, subResource: 'binding', object: { target } },
    { operation: 'CREATE', kind: { group: 'policy', kind: 'Eviction' }, object: evicted },
    { operation: 'CREATE', kind: { kind: 'TokenRequest' }, name: 'default', namespace: 'default' },
  ]);
  t.equal(asked.length, 4, 'and not once more as an update of the object behind it');
});
