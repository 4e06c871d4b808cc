/** Authorization webhooks, through an API server. */

import t from 'tap';
import { asOwnActor } from '../../../src/api/auth/own-actors.ts';
import { authorizeKubeletRequest } from '../../../src/api/kubelet/permissions.ts';
import type { RouteHandler } from '../../../src/diagnostics/types.ts';
import {
  chainOf,
  filesOf,
  type Respond,
  startCompany,
  startWebhook,
  webhookEntry,
} from './company.ts';

const PODS = '/api/v1/namespaces/default/pods';
const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const REVIEWS = '/apis/authorization.k8s.io/v1';

/** Allows these, each as `verb resource`, and has no opinion on the rest. */
const allowing =
  (...rights: string[]): Respond =>
  ({ resourceAttributes: asked = {} }) => {
    const resource = [asked.resource, asked.subresource].filter(Boolean).join('/');
    return { allowed: rights.includes(`${asked.verb} ${resource}`), reason: 'by policy' };
  };

const visible: RouteHandler = async ({ access }) => {
  access.require('list', { group: '', resource: 'nodes' });
  return ['pods', 'secrets'].filter((resource) => access.may('list', { group: '', resource }));
};

const hook = await startWebhook(t, allowing());
const api = await startCompany(
  t,
  { authorizationMode: 'Node,RBAC,Webhook', authorizationWebhookConfigFile: hook.path },
  { seats: 8, diagnostics: { handlers: { visible } } },
);
await api.createNamespace();
const as = await api.user('ann', ['dev']);
const codeOf = async (path: string, more: object = {}) =>
  (await api.ask(path, { as, ...more })).code;
const post = (path: string, body: object) => api.ask(path, { as, method: 'POST', body });

function setPolicy(respond: Respond): void {
  Object.assign(hook, { respond, reviews: [] });
  api.advance(300_000);
}

t.test('authorization webhook: it is sent the request, and cached by its answer', async (t) => {
  setPolicy(allowing('list pods'));
  const selected = `${PODS}?labelSelector=app%3Dweb,!old&fieldSelector=spec.nodeName%3Dn1`;
  t.same([await codeOf(selected), await codeOf(selected)], [200, 200]);
  t.same(hook.reviews, [
    {
      kind: 'SubjectAccessReview',
      apiVersion: 'authorization.k8s.io/v1beta1',
      metadata: {},
      spec: {
        resourceAttributes: {
          namespace: 'default',
          verb: 'list',
          version: 'v1',
          resource: 'pods',
          fieldSelector: {
            requirements: [{ key: 'spec.nodeName', operator: 'In', values: ['n1'] }],
          },
          labelSelector: {
            requirements: [
              { key: 'app', operator: 'In', values: ['web'] },
              { key: 'old', operator: 'DoesNotExist' },
            ],
          },
        },
        user: 'ann',
        group: ['dev', 'system:authenticated'],
      },
      status: { allowed: false },
    },
  ]);
  t.match((await api.ask('/metrics', { as })).body, { code: 403, message: /: by policy$/ });
  hook.respond = ({ nonResourceAttributes }) => ({ allowed: nonResourceAttributes !== undefined });
  t.same([await codeOf(selected), await codeOf('/metrics')], [200, 403]);
  api.advance(30_000);
  t.same([await codeOf(selected), await codeOf('/metrics')], [200, 200]);
  api.advance(270_000);
  t.equal(await codeOf(selected), 403);
});

t.test(
  'authorization webhook: reviews, impersonation, kubelet and diagnostics ask it',
  async (t) => {
    const kubelet = {
      user: { name: 'ann', groups: [] },
      method: 'GET',
      root: 'pods',
      nodeName: 'n',
    };
    const asBob = { headers: { 'impersonate-user': 'bob' } };
    const spec = { resourceAttributes: { verb: 'list', resource: 'pods' } };
    const outcomes = async () => [
      (await post(`${REVIEWS}/selfsubjectaccessreviews`, { spec })).body.status.allowed,
      await codeOf(PODS, asBob),
      await authorizeKubeletRequest(api.authorizer, kubelet).then(
        () => 200,
        () => 403,
      ),
      await api.ask('/skein/v1/visible', { as }).then(({ body }) => body.code ?? body),
    ];
    setPolicy(allowing());
    t.same(await outcomes(), [false, 403, 403, 403]);
    setPolicy(allowing('list pods', 'list nodes', 'impersonate users', 'get nodes/proxy'));
    t.same(await outcomes(), [true, 200, 200, ['pods']]);
    const rules = await post(`${REVIEWS}/selfsubjectrulesreviews`, {
      spec: { namespace: 'default' },
    });
    t.match(rules.body.status, { incomplete: true, evaluationError: /"default" cannot list/ });
  },
);

t.test('authorization webhook: the verbs of constrained impersonation grant nothing', async (t) => {
  setPolicy(({ user, resourceAttributes: { verb } }) => ({
    allowed: user === 'bob' || /^impersonate[:-]/.test(verb),
  }));
  const rules = [
    {
      apiGroups: ['*'],
      resources: ['*'],
      verbs: ['impersonate:user-info', 'impersonate-on:user-info:list'],
    },
  ];
  await api.create(`${RBAC}/clusterroles`, { metadata: { name: 'constrained' }, rules });
  await api.grant('constrained', { kind: 'User', name: 'ann' });
  t.equal(await codeOf(PODS, { headers: { 'impersonate-user': 'bob' } }), 403);
});

t.test('authorization webhook: a session in a pod needs its consent to create', async (t) => {
  const exec = `${PODS}/absent/exec?command=ls&stdout=1`;
  setPolicy(allowing('get pods/exec'));
  t.match((await api.ask(exec, { as })).body, { code: 403, message: /needs the verb "create"/ });
  setPolicy(allowing('get pods/exec', 'create pods/exec'));
  t.equal(await codeOf(exec), 404);
});

t.test('authorization webhook: the escalation check and CEL ask it', async (t) => {
  const role = {
    metadata: { name: 'r' },
    rules: [{ apiGroups: [''], resources: ['secrets'], verbs: ['get'] }],
  };
  const roles = `${RBAC}/namespaces/default/roles`;
  setPolicy(allowing('create roles'));
  t.match((await post(roles, role)).body.message, /attempting to grant/);
  setPolicy(allowing('create roles', 'escalate roles'));
  t.equal((await post(roles, role)).code, 201);
  const admission = '/apis/admissionregistration.k8s.io/v1';
  const may = (verb: string) =>
    `authorizer.group('').resource('vaults').check('${verb}').allowed()`;
  const rule = {
    apiGroups: [''],
    apiVersions: ['v1'],
    resources: ['configmaps'],
    operations: ['CREATE'],
  };
  await api.create(`${admission}/validatingadmissionpolicies`, {
    metadata: { name: 'p' },
    spec: {
      matchConstraints: { resourceRules: [rule] },
      validations: [{ expression: `${may('open')} && ${may('fill')}` }],
    },
  });
  await api.create(`${admission}/validatingadmissionpolicybindings`, {
    metadata: { name: 'p' },
    spec: { policyName: 'p', validationActions: ['Deny'] },
  });
  const create = () => post('/api/v1/namespaces/default/configmaps', { metadata: { name: 'c' } });
  setPolicy(allowing('create configmaps', 'open vaults'));
  t.equal((await create()).code, 422);
  setPolicy(allowing('create configmaps', 'open vaults', 'fill vaults'));
  t.equal((await create()).code, 201);
});

t.test(
  'authorization webhook: while it hangs, those whom RBAC allows keep their seats',
  async (t) => {
    const { promise: hanging, resolve } = Promise.withResolvers<number>();
    setPolicy(() => hanging);
    const bob = await api.user('bob', ['dev']);
    await api.grant('cluster-admin', { kind: 'User', name: 'bob' });
    const waiting = Array.from({ length: 20 }, (_, at) => codeOf(`${PODS}/p${at}`));
    await api.until(() => hook.reviews.length === 20);
    t.equal(await codeOf(PODS, { as: bob }), 200);
    t.equal((await api.ask(PODS)).code, 200);
    resolve(403);
    // Flow control refuses some of so many requests at once.
    t.same(new Set(await Promise.all(waiting)).difference(new Set([429])), new Set([503]));
    t.match(api.problem(), /authorization webhook "default" at .* fails/);
  },
);

t.test('authorization config: order, conditions, failures and reloading', async (t) => {
  const write = await filesOf(t);
  const guard = await startWebhook(t, () => ({ denied: true, reason: 'not in production' }));
  const silent = await startWebhook(t, () => new Promise(() => {}));
  const onSecrets = {
    cacheUnauthorizedRequests: false,
    matchConditions: [
      { expression: "request.resourceAttributes.resource == 'secrets'" },
      { expression: 'has(request.resourceAttributes)' },
    ],
  };
  const path = await write('chain', chainOf(webhookEntry('guard', guard.path, onSecrets), 'RBAC'));
  const server = await startCompany(t, { authorizationConfig: path });
  await server.grant('cluster-admin', { kind: 'User', name: 'ann' });
  const ask = async (resource: string) => (await server.ask(`/api/v1/${resource}`, { as })).code;
  t.same([await ask('secrets'), await ask('pods'), await ask('')], [403, 200, 200]);
  t.match(guard.reviews, { length: 1, 0: { spec: { groups: ['dev', 'system:authenticated'] } } });
  const spec = { user: 'ann', resourceAttributes: { verb: 'list', resource: 'secrets' } };
  const review = await server.create(`${REVIEWS}/subjectaccessreviews`, { spec });
  t.same(review.body.status, { allowed: false, denied: true, reason: 'not in production' });

  await write(
    'chain',
    chainOf(webhookEntry('guard', guard.path, { matchConditions: [{ expression: 'x' }] })),
  );
  await server.until(() => server.problem() !== undefined);
  t.match(
    server.problem(),
    /matchConditions\[0\].expression: compilation failed.* stays in force$/s,
  );
  t.same([await ask('secrets'), await ask('pods')], [403, 200]);

  const slow = (failurePolicy: string) =>
    chainOf(webhookEntry('slow', silent.path, { timeout: '100ms', failurePolicy }), 'RBAC');
  await write('chain', slow('Deny'));
  await server.until(async () => (await ask('pods')) === 503);
  t.equal((await server.ask('/api/v1/pods')).code, 200, 'the administrator');
  const controller = { name: 'ann', groups: [] };
  const asked = { verb: 'get', path: '/metrics' };
  t.ok(server.authorizer.authorize({ ...asked, user: asOwnActor(controller) }).allowed);
  t.notOk(server.authorizer.authorize({ ...asked, user: controller }).allowed);
  await write('chain', slow('NoOpinion'));
  await server.until(async () => (await ask('secrets')) === 200);
  t.equal((await server.ask('/api/v1/pods', { as: await server.user('eve') })).code, 503);
});
