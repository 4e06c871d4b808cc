/** `skein rotate` as an operator sees it: the commands, kubectl and TLS against running nodes. */

import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { type AddressInfo, createServer } from 'node:net';
import t from 'tap';
import { parse } from 'yaml';
import { kubeconfigText } from '../../src/api/auth/kubeconfig.ts';
import { createAuthority } from '../../src/api/auth/pki.ts';
import { callControl } from '../../src/control/client.ts';
import type { NodeStatusReport } from '../../src/control/types.ts';
import { dataPaths, readClusterFile } from '../../src/data-directory/data-dir.ts';
import { clusterKeyOf } from '../../src/encryption/key-set.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { recoverNode } from '../../src/recovery/recover.ts';
import { type RestoreOptions, restoreBackup } from '../../src/recovery/restore.ts';
import { scratch } from '../support/data-dir.ts';
import { ExtensionServer, WARDLE } from '../support/extension-server.ts';
import { until } from '../support/until.ts';
import { type ApiNode, type ApiNodeSettings, startApiNode } from './api-node.ts';

type Credentials = { ca: string; cert?: string; key?: string; token?: string };

const MAIN = new URL('../../src/cli/main.ts', import.meta.url).pathname;
const SECRETS = '/api/v1/namespaces/default/secrets';
const PASSPHRASE = 'correct horse battery';

t.setTimeout(0);
const running = new Map<ApiNodeSettings, ApiNode>();
const root = await scratch(t);
t.teardown(() => Promise.all([...running.keys()].map(stop)));

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

const settingsOf = async (nodeName: string): Promise<ApiNodeSettings> => ({
  nodeName,
  dataDir: `${root}/${nodeName}`,
  apiPort: await freePort(),
  meshPort: await freePort(),
});
const [one, two, three] = [
  await settingsOf('one'),
  await settingsOf('two'),
  await settingsOf('three'),
];

async function start(node: ApiNodeSettings, token?: string): Promise<void> {
  running.set(node, await startApiNode(node, token));
  await until(async () => (await statusOf(node)).quorum);
}

async function stop(node: ApiNodeSettings): Promise<void> {
  await running.get(node)?.stop();
  running.delete(node);
}

const skein = (...args: string[]) =>
  runCommand(process.execPath, [MAIN, ...args, `--data-dir=${one.dataDir}`], {
    deadlineMs: 150_000,
  });
const control = <T>({ dataDir }: ApiNodeSettings, method: 'GET' | 'POST', path: string) =>
  callControl<T>(dataPaths(dataDir).socket, { method, path });
const statusOf = (node: ApiNodeSettings) => control<NodeStatusReport>(node, 'GET', '/status');
const joinToken = async () => (await control<{ token: string }>(one, 'POST', '/tokens')).token;
const fileOf = async ({ dataDir }: ApiNodeSettings) =>
  (await readClusterFile(dataPaths(dataDir).cluster)) ?? Promise.reject(new Error('no file'));
const decode = (data: unknown) => Buffer.from(String(data), 'base64').toString();

function kubectl(kubeconfig: string, ...args: string[]): Promise<string> {
  return runCommand('kubectl', [
    `--kubeconfig=${kubeconfig}`,
    `--cache-dir=${root}/cache`,
    ...args,
  ]);
}

async function adminOf({ dataDir }: ApiNodeSettings): Promise<Credentials> {
  const { clusters, users } = parse(await readFile(dataPaths(dataDir).adminKubeconfig, 'utf8'));
  return {
    ca: decode(clusters[0].cluster['certificate-authority-data']),
    cert: decode(users[0].user['client-certificate-data']),
    key: decode(users[0].user['client-key-data']),
  };
}

async function open(node: ApiNodeSettings, { token, ...tls }: Credentials, path: string) {
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  const request = get({
    host: '127.0.0.1',
    port: node.apiPort,
    path,
    headers,
    agent: false,
    ...tls,
  });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  return response.on('error', () => {});
}

/** The status codes of an authenticated request to each of `nodes`. */
const codesOf = (nodes: readonly ApiNodeSettings[], credentials: Credentials) =>
  Promise.all(
    nodes.map(async (node) => (await open(node, credentials, '/api')).resume().statusCode),
  );

const codeOfSecret = async (node: ApiNodeSettings, credentials: Credentials) =>
  (await open(node, credentials, `${SECRETS}/robot`)).resume().statusCode;

const rotateAt = ({ dataDir }: ApiNodeSettings, action: string) =>
  callControl(dataPaths(dataDir).socket, { method: 'POST', path: '/rotation', body: { action } });

/** The data of an object in the first node's replica. */
function dataOf(key: string): Record<string, string> {
  const object = running.get(one)?.core.store.get(key)?.object;
  return (object as { data?: Record<string, string> } | undefined)?.data ?? {};
}

/** What the controller has put into the token Secret, once it has the present CAs. */
async function robot(): Promise<Credentials> {
  const { ca } = await adminOf(one);
  const data = () => dataOf('/core/secrets/default/robot');
  await until(() => decode(data()['ca.crt']) === ca);
  return { ca, token: decode(data()['token']) };
}

const create = (path: string, body: object) =>
  runCommand('kubectl', [`--kubeconfig=${ADMIN}`, 'create', '--raw', path, '-f', '-'], {
    input: JSON.stringify(body),
  });

/** A session of the console. */
async function signIn(): Promise<Credentials> {
  const { token } = JSON.parse(await create('/skein/v1/sessions', {}));
  return { ca: (await adminOf(one)).ca, token };
}

const publishedKeyIds = async (): Promise<string[]> =>
  JSON.parse(await kubectl(ADMIN, 'get', '--raw', '/openid/v1/jwks')).keys.map(
    ({ kid }: { kid: string }) => kid,
  );

/** Registers a backend that trusts the one published CA of the front proxy, and asks it. */
async function askAggregated(name: string): Promise<string> {
  const trust = () => dataOf('/core/configmaps/kube-system/extension-apiserver-authentication');
  await until(() => trust()['requestheader-client-ca-file']?.match(/BEGIN/g)?.length === 1);
  const { certificatePem: cert, keyPem: key } = await createAuthority();
  const { server } = new ExtensionServer(async () => '', trust(), { cert, key });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const service = { namespace: 'default', name };
  const { port } = server.address() as AddressInfo;
  const apiService = 'apiservice/v1.wardle.example.com';
  try {
    await create('/api/v1/namespaces/default/services', {
      metadata: service,
      spec: { type: 'ExternalName', externalName: '127.0.0.1' },
    });
    await create('/apis/apiregistration.k8s.io/v1/apiservices', {
      metadata: { name: 'v1.wardle.example.com' },
      spec: {
        group: 'wardle.example.com',
        version: 'v1',
        service: { ...service, port },
        groupPriorityMinimum: 2000,
        versionPriority: 10,
        insecureSkipTLSVerify: true,
      },
    });
    await kubectl(ADMIN, 'wait', '--for=condition=Available', '--timeout=20s', apiService);
    return await kubectl(ADMIN, 'get', '--raw', WARDLE);
  } finally {
    await kubectl(ADMIN, 'delete', apiService).finally(() => server.close().closeAllConnections());
  }
}

const backUp = (name: string) =>
  skein('backup', `${root}/${name}`, `--passphrase-file=${root}/passphrase`);

/** Starts a new cluster from a backup. */
async function restored(name: string, options: Omit<RestoreOptions, 'config'>) {
  const node = await settingsOf(`restored-${++restores}`);
  const config = { ...node, advertiseAddress: ['127.0.0.1'] as const };
  await restoreBackup(`${root}/${name}`, { config, ...options });
  await start(node);
  return node;
}
let restores = 0;

await start(one);
await start(two, await joinToken());
const ADMIN = dataPaths(one.dataDir).adminKubeconfig;
const annotations = { 'kubernetes.io/service-account.name': 'default' };
const secret = {
  apiVersion: 'v1',
  kind: 'Secret',
  type: 'kubernetes.io/service-account-token',
  metadata: { name: 'robot', annotations },
};
await until(
  () => running.get(one)?.core.store.get('/core/serviceaccounts/default/default') !== undefined,
);
await create(SECRETS, secret);
const first = {
  admin: await adminOf(one),
  robot: await robot(),
  session: await signIn(),
  file: await fileOf(one),
  keyIds: await publishedKeyIds(),
};
await writeFile(`${root}/passphrase`, PASSPHRASE, { mode: 0o600 });
await askAggregated('old');
await backUp('before');
await skein('backup', `${root}/keyless`, '--without-keys');

t.test(
  'rotate: in the grace old and new credentials work, also on a node that joins',
  async (t) => {
    const revoked = await joinToken();
    t.match(
      await skein('rotate'),
      /^generation 1: the new keys sign, the old ones are trusted until/,
    );
    await t.rejects(startApiNode(await settingsOf('late'), revoked), { code: 'not-admitted' });
    await start(three, await joinToken());
    await running.get(three)?.core.store.readBarrier();
    const fresh = { admin: await adminOf(two), robot: await robot() };
    t.not(fresh.robot.token, first.robot.token);
    for (const credentials of [first.admin, first.robot, first.session, fresh.admin, fresh.robot]) {
      t.strictSame(await codesOf([one, two, three], credentials), [200, 200, 200]);
    }
    t.equal(dataOf('/core/configmaps/default/kube-root-ca.crt')['ca.crt'], fresh.admin.ca);
    const forBackends = dataOf('/core/configmaps/kube-system/extension-apiserver-authentication');
    t.equal(forBackends['client-ca-file'], fresh.admin.ca);
    t.equal(forBackends['requestheader-client-ca-file']?.match(/BEGIN/g)?.length, 2);
    t.strictSame((await publishedKeyIds()).slice(1), first.keyIds);
    await t.rejects(skein('rotate'), /a rotation is under way/);
    await backUp('during');
  },
);

t.test('rotate: after --finish only the new ones work, and old watches end', async (t) => {
  const [admin, { token = '' }] = [await adminOf(one), await robot()];
  const watch = await open(two, first.admin, `${SECRETS}?watch=true`);
  t.equal(watch.resume().statusCode, 200);
  t.match(await skein('rotate', '--finish'), /^generation 1: the only trusted keys/);
  await until(() => watch.closed);
  for (const credentials of [first.admin, first.robot, first.session]) {
    t.strictSame(await codesOf([one, two, three], credentials), [401, 401, 401]);
  }
  t.strictSame(await codesOf([one, two, three], admin), [200, 200, 200]);
  t.strictSame(await codesOf([one], { ca: first.admin.ca, token }), [200], 'as a running pod');
  t.notMatch(
    await readFile(dataPaths(two.dataDir).cluster, 'utf8'),
    JSON.stringify(first.file.caKeyPem),
  );
  t.match(await publishedKeyIds(), { length: 1, 0: new RegExp(`^(?!${first.keyIds[0]})`) });
});

t.test('rotate: an aggregated API server that trusts only the new CA is served', async (t) => {
  t.match(await askAggregated('new'), /flunders/);
});

t.test('rotate: after a theft --revoke ends all that the machine holds', async (t) => {
  await until(async () => (await statusOf(one)).members.every(({ role }) => role === 'voter'));
  const stolen = { admin: await adminOf(three), robot: await robot() };
  await joinToken();
  await stop(three);
  t.match(await skein('remove', 'three', '--compromised'), /skein rotate --data-dir \S+ --revoke/);
  t.strictSame(await control(one, 'GET', '/tokens'), { tokens: [] });
  t.match(await skein('rotate', '--revoke'), /^generation 2: the only trusted keys/);
  for (const credentials of Object.values(stolen)) {
    t.strictSame(await codesOf([one, two], credentials), [401, 401]);
  }
  const { token = '' } = await robot();
  const server = `https://127.0.0.1:${two.apiPort}`;
  const text = kubeconfigText({ server, authorityPem: first.admin.ca, credentials: { token } });
  await writeFile(`${root}/pod.kubeconfig`, text);
  t.match(
    await kubectl(`${root}/pod.kubeconfig`, 'get', '--raw', '/api'),
    /APIVersions/,
    'Go, too',
  );
});

t.test('rotate: a backup is restored with its keys, or with new ones', async (t) => {
  await backUp('after');
  for (const newAuthority of [false, true]) {
    const node = await restored('after', { passphrase: PASSPHRASE, newAuthority });
    const former = { ...(await adminOf(one)), ca: (await adminOf(node)).ca };
    t.strictSame(await codesOf([node], former), [newAuthority ? 401 : 200]);
    t.has(await rotateAt(node, 'revoke'), { generation: 3 });
    await stop(node);
  }
});

t.test('rotate: backups from before open with the keys of their time', async (t) => {
  const secretsKey = await skein('secrets', 'key', '--id', clusterKeyOf(first.file).id);
  const whole = await restored('before', { passphrase: PASSPHRASE });
  t.equal(await codeOfSecret(whole, first.admin), 200);
  await stop(whole);
  const keyless = await restored('keyless', { secretsKey });
  t.equal(await codeOfSecret(keyless, await adminOf(keyless)), 200);
  await stop(keyless);
});

t.test('rotate: a backup from the grace goes on with its rotation', async (t) => {
  const node = await restored('during', { passphrase: PASSPHRASE });
  t.has((await statusOf(node)).rotation, { generation: 1, phase: 'reissue' });
  t.equal(await codeOfSecret(node, first.admin), 200);
  await rotateAt(node, 'finish');
  await until(async () => (await statusOf(node)).rotation?.pending.length === 0);
  t.equal(await codeOfSecret(node, first.admin), 401);
  t.equal(await codeOfSecret(node, await adminOf(node)), 200);
  await stop(node);
});

t.test('rotate: a survivor that died before it saved its keys is recovered', async (t) => {
  const admin = await adminOf(two);
  await stop(two);
  await stop(one);
  const { rotation: _, crossCertificatePems: __, ...file } = await fileOf(two);
  const { caCertificatePem, caKeyPem, tokenKeyPem, secretsKey } = first.file;
  const unsaved = { ...file, caCertificatePem, caKeyPem, tokenKeyPem, secretsKey };
  await writeFile(dataPaths(two.dataDir).cluster, JSON.stringify(unsaved));
  await recoverNode(two.dataDir, { nowMs: Date.now() });
  await start(two);
  t.equal(await codeOfSecret(two, admin), 200);
  t.strictSame(await codesOf([two], first.admin), [401]);
});
