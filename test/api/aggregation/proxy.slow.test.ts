/** Requests, discovery and OpenAPI of an aggregated API, with a good backend and with bad ones. */

import { once } from 'node:events';
import { get } from 'node:https';
import type { Socket } from 'node:net';
import { finished } from 'node:stream/promises';
import t from 'tap';
import WebSocket, { WebSocketServer } from 'ws';
import { deriveFrontProxy } from '../../../src/api/aggregation/front-proxy.ts';
import { createAuthority, type KeyPair } from '../../../src/api/auth/pki.ts';
import { CONFIG_MAP, METRICS, WARDLE } from '../../support/extension-server.ts';
import type { Harness } from '../http/harness.ts';
import { flundersIn, SERVICE, startAggregation } from './fixture.ts';

const FLUNDERS = flundersIn('default');
const ECHO = `${FLUNDERS}/one/echo`;

async function discovered(api: Harness, group = 'wardle.example.com') {
  const accept = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
  const { items } = (await api.ask('/apis', { headers: { accept } })).body;
  return items.find((one: { metadata: { name: string } }) => one.metadata.name === group)?.versions;
}

t.test('aggregation: kubectl uses a sample API server', async (t) => {
  const { api, register } = await startAggregation(t);
  await register();
  const stdin = '{"apiVersion":"wardle.example.com/v1","kind":"Flunder","metadata":{"name":"one"}}';
  t.match(await api.kubectl(['apply', '-f', '-'], { stdin }), { stdout: /created/, stderr: /^$/ });
  t.match(await api.kubectl(['explain', 'fl']), { stdout: /A flat fish/ });
  t.match(await api.kubectl(['delete', 'fl', 'one']), { code: 0 });
  t.match(await api.ask(`${FLUNDERS}/one`), { code: 404, body: { details: { name: 'one' } } });

  t.match(await discovered(api), [
    {
      freshness: 'Current',
      resources: [{ resource: 'flunders', subresources: [{ subresource: 'echo' }] }],
    },
  ]);
  const groups = (await api.ask('/apis')).body.groups.map(({ name }: { name: string }) => name);
  t.ok(groups.indexOf('wardle.example.com') > groups.indexOf('discovery.k8s.io'));
  t.ok(groups.indexOf('wardle.example.com') < groups.indexOf('metrics.k8s.io'), 'by priority');
  t.match((await api.ask('/apis/wardle.example.com')).body, {
    preferredVersion: { version: 'v1' },
  });
  t.match((await api.ask(WARDLE)).body, { kind: 'APIResourceList' });
  const { paths, definitions } = (await api.ask('/openapi/v2')).body;
  t.match(paths[`${WARDLE}/flunders`].parameters, [{ name: 'limit' }]);
  t.not(paths['/api/v1/pods'].get.description, 'not of this group');
  t.same(
    Object.keys(definitions).filter((name) => name.startsWith('wardle')),
    ['wardle.Flunder'],
  );
});

t.test('aggregation: the backend learns the user from the front proxy alone', async (t) => {
  const { api, register, port } = await startAggregation(t);
  await register();
  const headers = {
    'impersonate-user': 'ann',
    'impersonate-uid': '7',
    'impersonate-group': ['system:masters', 'a, b'],
    'impersonate-extra-example.com%2fscope': 'read',
    authorization: 'Bearer secret',
    'sec-websocket-protocol': 'base64url.bearer.authorization.k8s.io.secret, chat',
    'x-remote-user': 'forged',
    'x-remote-extra-forged': 'yes',
  };
  const echoed = await api.ask(ECHO, { headers });
  t.has(echoed.body, {
    'x-remote-user': ['ann'],
    'x-remote-uid': ['7'],
    'x-remote-group': ['system:masters', 'a, b', 'system:authenticated'],
    'x-remote-extra-example.com%2fscope': ['read'],
  });
  t.notMatch(echoed.text, /secret|forged|impersonate/);
  t.match(await api.ask(ECHO, { as: await api.user('bob') }), { code: 403, text: /cannot get/ });
  t.match(await api.ask(ECHO, { as: await api.user(' admin', ['system:masters']) }), { code: 403 });

  const ca = api.authority.certificatePem;
  const codeOf = async (
    { certificatePem: cert, keyPem: key }: KeyPair,
    port: number,
    path: string,
  ) => {
    const asked = get({ host: '127.0.0.1', port, path, ca, cert, key, agent: false });
    return (await once(asked, 'response'))[0].resume().statusCode;
  };
  const proxy = await deriveFrontProxy(api.authority);
  t.equal(await codeOf(proxy, port, WARDLE), 200, 'every member derives the same identity');
  t.equal(await codeOf(await api.user('front-proxy-client'), port, WARDLE), 401);
  t.equal(await codeOf(await deriveFrontProxy(await createAuthority()), port, WARDLE), 401);
  t.equal(await codeOf(proxy, api.port, WARDLE), 401, 'it is no user of the cluster');
  t.equal(await codeOf(api.admin, api.port, `${FLUNDERS}/one/%2e%2E/two/echo`), 404);

  const { data } = (await api.ask(CONFIG_MAP)).body;
  await api.ask(CONFIG_MAP, { method: 'DELETE' });
  await api.until(async () => (await api.ask(CONFIG_MAP)).code === 200);
  t.same((await api.ask(CONFIG_MAP)).body.data, data, 'the ConfigMap returns unchanged');
});

t.test('aggregation: watches and upgrades stream, and end with their client', async (t) => {
  const { api, backend, register } = await startAggregation(t);
  await register();
  const watch = await api.open(`${FLUNDERS}?watch=1`);
  await api.create(FLUNDERS, { metadata: { name: 'one' } });
  t.match(String(await once(watch, 'data')), /"ADDED".*"one"/);
  watch.destroy();
  await api.until(() => backend.watches.size === 0);

  const sessions = new WebSocketServer({ server: backend.server });
  sessions.on('connection', (socket, { headers }) => {
    socket.on('message', (data) => socket.send(data)).send(`hello ${headers['x-remote-user']}`);
  });
  const { certificatePem: cert, keyPem: key } = api.admin;
  const socket = new WebSocket(api.url + ECHO, { ca: api.authority.certificatePem, cert, key });
  t.equal(String((await once(socket, 'message'))[0]), 'hello admin');
  socket.send('ping');
  t.equal(String((await once(socket, 'message'))[0]), 'ping');
  socket.terminate();
  await api.until(() => sessions.clients.size === 0);
});

t.test('aggregation: the Available condition says what is missing', async (t) => {
  const { api, client, register, becomes } = await startAggregation(t);
  const metadata = { ...SERVICE, name: 'other' };
  await register({ service: metadata }, 'ServiceNotFound');
  t.match(await api.ask(FLUNDERS), { code: 503, body: { message: /other .* is not present/ } });
  await client.create('Service', { metadata, spec: { ports: [{ port: 80 }] } });
  await becomes('ServicePortError');
  await client.patch('Service', metadata, {
    type: 'merge',
    body: { spec: { ports: [{ port: 443 }] } },
  });
  await becomes('EndpointsNotFound');
  const slice = { ...metadata, labels: { 'kubernetes.io/service-name': 'other' } };
  await client.create('EndpointSlice', { metadata: slice, addressType: 'IPv4', endpoints: [] });
  await becomes('MissingEndpoints');
  await client.delete('EndpointSlice', metadata);
  await becomes('EndpointsNotFound');
  await client.create('Endpoints', { metadata });
  await becomes('MissingEndpoints');
  const caBundle = btoa((await createAuthority()).certificatePem);
  t.match(await register({ version: 'v2', caBundle }, 'FailedDiscoveryCheck'), {
    status: 'False',
    message: /certificate/,
  });
  await register({ group: 'apps' }, 'BuiltIn');
  t.match(await api.ask('/apis/apps/v1/deployments'), { code: 200 });
});

t.test('aggregation: an APIService hides the built-in metrics until it is removed', async (t) => {
  const { api, client, register } = await startAggregation(t);
  const server = async () => (await api.ask(`${METRICS}/nodes`)).body.metadata.selfLink;
  await register({
    group: 'metrics.k8s.io',
    version: 'v1beta1',
    caBundle: '',
    insecureSkipTLSVerify: true,
  });
  t.equal(await server(), 'witness');
  t.equal((await discovered(api, 'metrics.k8s.io')).length, 2, 'v1 is still the built-in one');
  await client.delete('APIService', { name: 'v1beta1.metrics.k8s.io' });
  t.match(await api.ask(`${METRICS}/nodes`), { code: 200 });
  t.equal(await server(), undefined);
});

t.test('aggregation: a backend that hangs, redirects or fails harms nothing else', async (t) => {
  const { api, client, backend, register, setBroken } = await startAggregation(t, {
    seats: 8,
    requestsMax: 8,
  });
  await register();
  await client.create('ClusterRoleBinding', {
    metadata: { name: 'ann' },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'User', name: 'ann' }],
  });
  const as = await api.user('ann');
  let held = 0;
  backend.fault = ({ url }) => (held += Number(url === FLUNDERS));
  const hanging = [];
  while (hanging.length < 10) {
    hanging.push(api.ask(FLUNDERS, { as }));
    await api.until(() => held === hanging.length);
  }
  t.match(await api.ask('/api/v1/pods', { as }), { code: 200 });
  t.match(await discovered(api), [{ freshness: 'Current' }], 'as last known');
  backend.fault = (_request, response) => response.writeHead(302, { location: '/api' }).end();
  t.match(await api.ask(FLUNDERS), { code: 502 });
  await setBroken(true);
  t.ok((await Promise.all(hanging)).every(({ code }) => code >= 500));
  t.same(await discovered(api), [{ version: 'v1', freshness: 'Stale' }]);
  await setBroken(false);
  t.match(await api.ask(FLUNDERS), { code: 200 });
});

t.test('aggregation: malformed documents stay out of the merged ones', async (t) => {
  const { api, client, backend, register } = await startAggregation(t);
  backend.documents[WARDLE] = { resources: [{ name: 'flunders', verbs: 'get' }] };
  for (const schema of [{ type: 'array' }, { $ref: '#/definitions/absent' }, { required: 1 }]) {
    Object.assign(backend.documents['/openapi/v2'] ?? {}, {
      definitions: { 'wardle.Flunder': schema },
    });
    await register();
    t.same(await discovered(api), [{ version: 'v1', freshness: 'Stale' }]);
    const { code, text } = await api.ask('/openapi/v2');
    t.same([code, text.includes('wardle')], [200, false]);
    await client.delete('APIService', { name: 'v1.wardle.example.com' });
    t.equal(await discovered(api), undefined);
  }
});

t.test('aggregation: an upload that the backend refuses early leaves no connection', async (t) => {
  const { api, backend, register } = await startAggregation(t);
  await register();
  let isClosed = false;
  backend.server.keepAliveTimeout = 0;
  backend.fault = ({ socket }, response) => {
    socket.once('close', () => (isClosed = true));
    response.writeHead(403).end();
  };
  const headers = { 'content-length': '1000' };
  t.match(await api.ask(FLUNDERS, { method: 'POST', body: '{', headers }), { code: 403 });
  await api.until(() => isClosed);
});

t.test('aggregation: a body without a length does not look complete after a reset', async (t) => {
  const { api, backend, register } = await startAggregation(t);
  const connections: Socket[] = [];
  backend.server.on('connection', (socket: Socket) => connections.push(socket));
  await register();
  backend.fault = ({ socket }) => void socket.write('HTTP/1.1 200 OK\r\n\r\nhalf');
  const answer = await api.open(`${FLUNDERS}?watch=1`);
  await once(answer, 'data');
  for (const socket of connections) if (!socket.destroyed) socket.resetAndDestroy();
  await t.rejects(finished(answer.resume()));
});
