/** Who may open a session in a pod over WebSocket. */

import type { IncomingMessage } from 'node:http';
import t, { type Test } from 'tap';
import WebSocket from 'ws';
import { readPolicyFile } from '../../../src/api/auth/abac.ts';
import { CEILING_EXTRA } from '../../../src/api/auth/ceiling.ts';
import { combineAuthorizers } from '../../../src/api/auth/combine-authorizers.ts';
import { startServer } from '../http/harness.ts';
import { fakeContainers } from '../streams/fake-container.ts';

const PODS = '/api/v1/namespaces/default/pods';
const apiGroup = 'rbac.authorization.k8s.io';
const RBAC = `/apis/${apiGroup}/v1/namespaces/default`;
const SESSIONS = ['exec?command=both&stdout=1', 'attach?stdout=1', 'portforward?ports=80'];

const rule = (verb: string, resource: string) => ({
  apiGroups: ['*'],
  resources: [resource],
  verbs: [verb],
});
const READ = rule('get', '*');

async function withPod(t: Test) {
  const containers = fakeContainers();
  const server = await startServer(t, { streamsFor: () => containers });
  await server.createNamespace();
  const spec = { nodeName: 'n1', containers: [{ name: 'app', image: 'busybox' }] };
  await server.create(PODS, { metadata: { name: 'till' }, spec });
  const userWith = async (name: string, rules: readonly object[]) => {
    await server.create(`${RBAC}/roles`, { metadata: { name }, rules });
    await server.create(`${RBAC}/rolebindings`, {
      metadata: { name },
      roleRef: { apiGroup, kind: 'Role', name },
      subjects: [{ apiGroup, kind: 'User', name }],
    });
    return server.user(name);
  };
  return { server, userWith };
}

t.test('pod sessions: they need create, or a rule that names them', async (t) => {
  const { server, userWith } = await withPod(t);
  for (const [name, rules, expected] of [
    ['auditor', [READ], '403 403 403'],
    ['operator', [READ, rule('create', '*')], '101 101 101'],
    ['forwarder', [READ, rule('create', 'pods/portforward')], '403 403 101'],
    ['named', [READ, rule('get', 'pods/exec'), rule('get', '*/attach')], 'warned warned 403'],
    ['other-pod', [READ, { ...rule('get', 'pods/exec'), resourceNames: ['x'] }], '403 403 403'],
    ['other-verb', [READ, rule('list', 'pods/exec')], '403 403 403'],
    ['other-group', [READ, { ...rule('get', 'pods/exec'), apiGroups: ['x'] }], '403 403 403'],
  ] as const) {
    const { certificatePem: cert, keyPem: key } = await userWith(name, rules);
    const tls = { ca: server.authority.certificatePem, cert, key };
    const answers = SESSIONS.map(async (session) => {
      const url = `wss://127.0.0.1:${server.port}${PODS}/till/${session}`;
      const socket = new WebSocket(url, 'v4.channel.k8s.io', tls);
      const { statusCode, headers } = await new Promise<IncomingMessage>((resolve, reject) => {
        socket.on('upgrade', resolve).on('error', reject);
        socket.on('unexpected-response', (_, response) => resolve(response));
      });
      socket.terminate();
      return statusCode === 101 && headers.warning?.includes('verb create') ? 'warned' : statusCode;
    });
    t.equal((await Promise.all(answers)).join(' '), expected, name);
  }
});

t.test("pod sessions: kubectl's port-forward tunnel needs create too", async (t) => {
  const { server, userWith } = await withPod(t);
  for (const [name, rules, expected] of [
    ['auditor', [READ], 403],
    ['forwarder', [READ, rule('create', 'pods/portforward')], 101],
  ] as const) {
    const { certificatePem: cert, keyPem: key } = await userWith(name, rules);
    const ca = server.authority.certificatePem;
    // The library refuses the slash in the name of a subprotocol, but not in a plain header.
    const headers = { 'sec-websocket-protocol': 'SPDY/3.1+portforward.k8s.io' };
    const url = `wss://127.0.0.1:${server.port}${PODS}/till/portforward`;
    const socket = new WebSocket(url, { ca, cert, key, headers });
    const { statusCode } = await new Promise<IncomingMessage>((resolve, reject) => {
      socket.on('upgrade', resolve).on('error', reject);
      socket.on('unexpected-response', (_, response) => resolve(response));
    });
    socket.terminate();
    t.equal(statusCode, expected, name);
  }
});

t.test('pod sessions: the verb watch opens none', async (t) => {
  const { server, userWith } = await withPod(t);
  const as = await userWith('auditor', [READ, rule('watch', '*')]);
  const path = `${PODS}/till/${SESSIONS[0]}`;
  t.equal((await server.ask(`${path}&watch=true`, { as })).code, 403);
  t.equal((await server.ask(path.replace('/v1/', '/v1/watch/'), { as })).code, 405);
});

t.test('pod sessions: only a user who may open them can name them in a role', async (t) => {
  const { server, userWith } = await withPod(t);
  const write = async (name: string, held: readonly object[], rules: readonly object[]) => {
    const as = await userWith(name, [READ, rule('create', 'roles'), ...held]);
    const body = { metadata: { name: `by-${name}` }, rules };
    return server.ask(`${RBAC}/roles`, { method: 'POST', as, body });
  };
  const [get, create] = [rule('get', 'pods/exec'), rule('create', 'pods/exec')];
  t.equal((await write('a', [], [get])).code, 403);
  t.equal((await write('b', [], [READ])).code, 201);
  t.match(await write('c', [get], [get]), { code: 201, headers: { warning: /verb create/ } });
  const both = await write('d', [create], [get, create]);
  t.strictSame([both.code, both.headers['warning']], [201, undefined]);
});

t.test("pod sessions: a read-only policy opens none, nor does a hub's user under it", async (t) => {
  const policy = (user: string, readonly: boolean) =>
    JSON.stringify({
      apiVersion: 'abac.authorization.kubernetes.io/v1beta1',
      kind: 'Policy',
      spec: { user, readonly, namespace: '*', resource: '*' },
    });
  const policies = readPolicyFile(`${policy('reader', true)}\n${policy('writer', false)}`);
  const pod = { verb: 'get', group: '', resource: 'pods', namespace: 'default', name: 'till' };
  const allowed = (name: string, extra = {}) =>
    ['log', 'exec'].filter((subresource) => {
      const user = { name, groups: [], extra };
      return combineAuthorizers([policies]).authorize({ ...pod, subresource, user }).allowed;
    });
  t.strictSame(allowed('writer'), ['log', 'exec']);
  t.strictSame(allowed('reader'), ['log']);
  t.strictSame(allowed('writer', { [CEILING_EXTRA]: ['reader'] }), ['log']);
});
