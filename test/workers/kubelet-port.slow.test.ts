/** The kubelet port of an untrusted worker, which its home serves. */

import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import { type ConnectionOptions, connect } from 'node:tls';
import t from 'tap';
import { parse } from 'yaml';
import { dataPaths } from '../../src/data-directory/data-dir.ts';
import { silentLogger as log } from '../../src/lib/logger.ts';
import { passKubeletThrough } from '../../src/workers/worker/passthrough.ts';
import { until } from '../support/until.ts';
import { post, realNodes } from './real-nodes.ts';

const host = '127.0.0.1';
const namespace = 'default';

t.setTimeout(0);
const nodes = await realNodes(t, 9);
const [home, edge] = [await nodes.settingsOf('home'), await nodes.settingsOf('edge')];
const replica = await nodes.startReplica(home);
const { client, core } = replica;
await until(() => core.store.get('/core/serviceaccounts/default/default') !== undefined);
const { token } = await post<{ token: string }>(home, '/worker-tokens', { role: 'worker' });
const worker = await nodes.startWorker(edge, token);
await until(() => worker.core.uplink.home !== undefined);
const nothing = { cpuNanocores: 0, cpuTotalNanoseconds: 0, memoryBytes: 0, atMs: 0, windowMs: 0 };
worker.core.mesh.serve('node.usage', async () => ({ ...nothing, pods: [] }));
// The port is taken, so it uses another.
const { port, close } = await passKubeletThrough(
  { ...worker.core, log },
  { host, port: home.apiPort },
);
t.teardown(close);
for (const name of ['home', 'edge']) {
  const annotations = { large: 'x'.repeat(200_000) };
  await client.create('Node', { metadata: { name }, spec: {} });
  const tolerations = [{ operator: 'Exists' }];
  const spec = { nodeName: name, tolerations, containers: [{ name: 'app', image: 'app' }] };
  await client.create('Pod', { metadata: { name, namespace, annotations }, spec });
}

/** Verifies the certificate for the worker's name. */
async function asAdmin() {
  const file = await readFile(dataPaths(home.dataDir).adminKubeconfig, 'utf8');
  const { clusters, users } = parse(file);
  return {
    host,
    port,
    servername: 'edge',
    ca: core.keyring.authorityPems.join('\n'),
    cert: atob(users[0].user['client-certificate-data']),
    key: atob(users[0].user['client-key-data']),
    isCurrent: atob(clusters[0].cluster['certificate-authority-data']).includes(
      core.keyring.keys.caCertificatePem.trim(),
    ),
  };
}

async function fetchPage(
  path: string,
  options: ConnectionOptions & { headers?: { authorization: string } },
) {
  const request = get({ ...(options as object), path, agent: false });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  return { code: response.statusCode, body: await text(response) };
}

t.test("kubelet port: it serves the worker's pages, over HTTP/1.1 and HTTP/2", async (t) => {
  const admin = await asAdmin();
  const { items } = JSON.parse((await fetchPage('/pods', admin)).body);
  t.match(items, { length: 1, 0: { metadata: { name: 'edge' } } });
  t.match(await fetchPage('/containerLogs/default/home/app', admin), { code: 404 });
  const session = connectHttp2(`https://${host}:${port}`, admin);
  t.equal(await text(session.request({ ':path': '/healthz' })), 'ok');
  await new Promise<void>((resolve) => session.close(resolve));
});

t.test('kubelet port: closed connections free their places', async (t) => {
  const admin = await asAdmin();
  const codes = new Set<number | undefined>();
  for (let n = 0; n < 70; n++) codes.add((await fetchPage('/healthz', admin)).code);
  t.strictSame([...codes], [200]);
});

t.test('kubelet port: a client needs the permission for this very node', async (t) => {
  const { cert: _, key: __, ...anonymous } = await asAdmin();
  t.match(await fetchPage('/pods', anonymous), { code: 401 });
  const request = { audiences: [], expirationSeconds: 600 };
  const issued = await client.requestToken({ namespace, name: 'default' }, request);
  const robot = { ...anonymous, headers: { authorization: `Bearer ${issued.token}` } };
  const allow = async (name: string) => {
    const rules = [
      { apiGroups: [''], resources: ['nodes/pods'], resourceNames: [name], verbs: ['get'] },
    ];
    await client.create('ClusterRole', { metadata: { name }, rules });
    await client.create('ClusterRoleBinding', {
      metadata: { name },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name },
      subjects: [{ kind: 'ServiceAccount', namespace, name: 'default' }],
    });
  };
  await allow('home');
  t.match(await fetchPage('/pods', robot), { code: 403 });
  await allow('edge');
  t.match(await fetchPage('/pods', robot), { code: 200 });
});

t.test('kubelet port: a rotation ends its connections, and renews its certificate', async (t) => {
  const before = await asAdmin();
  const socket = connect(before).on('error', () => {});
  await once(socket.resume(), 'secureConnect');
  await post(home, '/rotation', { action: 'revoke' });
  await until(() => socket.destroyed);
  await until(async () => (await asAdmin()).isCurrent);
  const after = await asAdmin();
  t.match(await fetchPage('/healthz', after), { code: 200 });
  t.match(await fetchPage('/healthz', { ...before, ca: after.ca }), { code: 401 });
});

t.test('kubelet port: without a home it closes each connection', async (t) => {
  const admin = await asAdmin();
  await replica.stop();
  await until(() => worker.core.uplink.home === undefined);
  await t.rejects(fetchPage('/healthz', admin), { code: 'ECONNRESET' });
});
