/** RBAC over HTTP: permissions, the escalation check, and the messages of refusals. */

import t from 'tap';
import { type Harness, startServer } from '../../http/harness.ts';

const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const ROLES = `${RBAC}/namespaces/default/roles`;
const BINDINGS = `${RBAC}/namespaces/default/rolebindings`;

const bind = (role: string, user: string, kind = 'ClusterRole') => ({
  metadata: { name: `${user}-${role}` },
  roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind, name: role },
  subjects: [{ apiGroup: 'rbac.authorization.k8s.io', kind: 'User', name: user }],
});

async function start(test: Parameters<typeof startServer>[0]): Promise<Harness> {
  const server = await startServer(test);
  await server.createNamespace('default');
  await server.createNamespace('other');
  return server;
}

t.test(
  'rbac: a binding takes effect at once, in its namespace only, until it is deleted',
  async (t) => {
    const server = await start(t);
    const ann = await server.user('ann', ['dev']);
    const pods = (namespace: string) =>
      server.ask(`/api/v1/namespaces/${namespace}/pods`, { as: ann });
    t.equal((await pods('default')).code, 403);
    await server.create(BINDINGS, bind('view', 'ann'));
    t.equal((await pods('default')).code, 200);
    t.match(await pods('other'), {
      code: 403,
      body: {
        message:
          'pods is forbidden: User "ann" cannot list resource "pods" in API group "" in the namespace "other"',
      },
    });
    t.equal((await server.ask('/api/v1/pods', { as: ann })).code, 403, 'not in the whole cluster');
    t.equal((await server.ask('/api/v1/namespaces/default', { as: ann })).code, 200);
    const create = { as: ann, method: 'POST', body: { metadata: { name: 'c' } } };
    const maps = '/api/v1/namespaces/default/configmaps';
    t.equal((await server.ask(maps, create)).code, 403, 'view is no edit');
    const group = bind('edit', 'dev');
    group.subjects = [{ apiGroup: 'rbac.authorization.k8s.io', kind: 'Group', name: 'dev' }];
    await server.create(`${RBAC}/clusterrolebindings`, group);
    t.equal((await server.ask(maps, create)).code, 201, 'through a group');
    await server.ask(`${RBAC}/clusterrolebindings/dev-edit`, { method: 'DELETE' });
    await server.ask(`${BINDINGS}/ann-view`, { method: 'DELETE' });
    t.equal((await pods('default')).code, 403);
  },
);

t.test(
  'rbac: a binding to a missing role is reported, and takes effect once the role exists',
  async (t) => {
    const server = await start(t);
    const ann = await server.user('ann');
    await server.create(BINDINGS, bind('reader', 'ann', 'Role'));
    const list = () => server.ask('/api/v1/namespaces/default/secrets', { as: ann });
    t.match(
      (await list()).body.message,
      /: RBAC: role.rbac.authorization.k8s.io "reader" not found$/,
    );
    const rules = [{ apiGroups: [''], resources: ['secrets'], verbs: ['list'] }];
    await server.create(ROLES, { metadata: { name: 'reader' }, rules });
    t.equal((await list()).code, 200);
  },
);

t.test(
  'rbac: a rule for a resourceName allows to list and watch that object by name',
  async (t) => {
    const server = await start(t);
    const ann = await server.user('ann');
    const verbs = ['get', 'list', 'watch'];
    const rules = [{ apiGroups: [''], resources: ['configmaps'], resourceNames: ['a'], verbs }];
    await server.create(ROLES, { metadata: { name: 'one' }, rules });
    await server.create(BINDINGS, bind('one', 'ann', 'Role'));
    const maps = '/api/v1/namespaces/default/configmaps';
    const code = async (query: string) => (await server.ask(maps + query, { as: ann })).code;
    t.equal(await code(''), 403);
    t.equal(await code('?fieldSelector=metadata.name%3Da'), 200);
    t.equal(await code('?fieldSelector=metadata.name%3Db'), 403);
    t.equal(await code('?fieldSelector=metadata.name!%3Da'), 403);
  },
);

t.test('rbac: an object named like a namespace is authorized in its own namespace', async (t) => {
  const server = await start(t);
  const ann = await server.user('ann');
  const kind = '/apis/acme.com/v1/namespaces/default/namespaces/other';
  t.match((await server.ask(kind, { as: ann })).body.message, /in the namespace "default"$/);
  const itself = await server.ask('/api/v1/namespaces/other', { as: ann });
  t.match(itself.body.message, /in the namespace "other"$/);
});

t.test('rbac: escalation is refused', async (t) => {
  const server = await start(t);
  const ann = await server.user('ann');
  await server.create(BINDINGS, bind('admin', 'ann'));
  const post = (path: string, body: object) => server.ask(path, { as: ann, method: 'POST', body });
  const role = (resource: string, verb: string) => ({
    metadata: { name: `${verb}-${resource}` },
    rules: [{ apiGroups: [''], resources: [resource], verbs: [verb] }],
  });
  t.equal(
    (await post(ROLES, role('pods', 'get'))).code,
    201,
    'an admin may pass on what is theirs',
  );
  t.match(await post(ROLES, role('nodes', 'delete')), {
    code: 403,
    body: {
      message:
        'roles.rbac.authorization.k8s.io "delete-nodes" is forbidden: user "ann" (groups=["system:authenticated"]) is attempting to grant RBAC permissions not currently held:\n{APIGroups:[""], Resources:["nodes"], Verbs:["delete"]}',
    },
  });
  t.equal((await post(BINDINGS, bind('edit', 'bob'))).code, 201);
  const refused = await post(BINDINGS, bind('cluster-admin', 'bob'));
  t.match(refused.body.message, /not currently held:\n\{APIGroups:\["\*"\], Resources:\["\*"\], V/);
  t.match(await post(BINDINGS, bind('nothing', 'bob')), {
    code: 404,
    body: { message: 'clusterroles.rbac.authorization.k8s.io "nothing" not found' },
  });
  const grown = { ...role('pods', 'get'), rules: role('nodes', 'get').rules };
  const put = { as: ann, method: 'PUT', body: grown };
  t.equal((await server.ask(`${ROLES}/get-pods`, put)).code, 403, 'nor by an update');
  const rights = [
    { apiGroups: ['rbac.authorization.k8s.io'], resources: ['clusterroles'], verbs: ['bind'] },
    { apiGroups: ['rbac.authorization.k8s.io'], resources: ['roles'], verbs: ['escalate'] },
  ];
  await server.create(ROLES, { metadata: { name: 'trusted' }, rules: rights });
  await server.create(BINDINGS, bind('trusted', 'ann', 'Role'));
  t.equal((await post(BINDINGS, bind('cluster-admin', 'bob'))).code, 201, 'the verb bind');
  t.equal((await post(ROLES, role('nodes', 'delete'))).code, 201, 'the verb escalate');
});

t.test('rbac: only administrators may write aggregation rules', async (t) => {
  const server = await start(t);
  const ann = await server.user('ann');
  const rules = [{ apiGroups: ['rbac.authorization.k8s.io'], resources: ['*'], verbs: ['create'] }];
  await server.create(`${RBAC}/clusterroles`, { metadata: { name: 'author' }, rules });
  await server.create(`${RBAC}/clusterrolebindings`, bind('author', 'ann'));
  const body = {
    metadata: { name: 'all' },
    aggregationRule: { clusterRoleSelectors: [{ matchLabels: { a: 'b' } }] },
  };
  t.match(await server.ask(`${RBAC}/clusterroles`, { as: ann, method: 'POST', body }), {
    code: 403,
    body: { message: /must have cluster-admin privileges to use an aggregationRule$/ },
  });
});
