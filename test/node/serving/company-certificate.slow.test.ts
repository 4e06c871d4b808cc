/** `--tls-cert-file` as curl, kubectl and `skein` see it, at a node on loopback. */

import { X509Certificate } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import { parse } from 'yaml';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { diagnoseAccess } from '../../../src/node/serving/diagnose-access.ts';
import { configOf, startApiNode } from '../../rotation/api-node.ts';
import { freePort } from '../../support/free-port.ts';
import { testdir } from '../../support/testdir.ts';
import { until } from '../../support/until.ts';

const MAIN = new URL('../../../src/cli/main.ts', import.meta.url).pathname;

t.setTimeout(0);
const root = testdir(t);
const env = { PATH: process.env['PATH'], HOME: root, KUBECONFIG: '/dev/null' };
const run = (program: string, args: string[]) =>
  runCommand(program, args, { env, deadlineMs: 120_000 });
const settings = {
  nodeName: 'n1.corp.test',
  dataDir: `${root}/data`,
  apiPort: await freePort(),
  meshPort: await freePort(),
  tlsCertFile: `${root}/chain.crt`,
  tlsPrivateKeyFile: `${root}/api.key`,
  tlsSan: 'old.corp.test',
};
const { apiPort: port, dataDir } = settings;
const skein = (...args: string[]) => run(process.execPath, [MAIN, ...args, '--data-dir', dataDir]);

/** RSA, as most companies' certificates are, while the cluster's is ECDSA. */
function certify(name: string, issuer: string | undefined, extension: string) {
  const request = `req -x509 -days 90 -newkey rsa:2048 -nodes -subj /CN=${name} -addext ${extension}`;
  const signer = issuer ? ['-CA', `${root}/${issuer}.crt`, '-CAkey', `${root}/${issuer}.key`] : [];
  const files = ['-keyout', `${root}/${name}.key`, '-out', `${root}/${name}.crt`];
  return run('openssl', [...request.split(' '), ...signer, ...files]);
}

async function issue(names: string): Promise<void> {
  await certify('api', 'issuing', `subjectAltName=${names}`);
  const parts = ['api', 'issuing'].map((name) => readFile(`${root}/${name}.crt`, 'utf8'));
  await writeFile(settings.tlsCertFile, (await Promise.all(parts)).join(''));
}

/** Saves a new administrator's kubeconfig as NAME.yaml, and its parts as NAME.ca, .crt and .key. */
async function saveKubeconfig(name: string, ...flags: string[]): Promise<void> {
  const text = await skein('kubeconfig', ...flags);
  const { clusters, users } = parse(text);
  const decoded = (base64: string) => Buffer.from(base64, 'base64');
  await writeFile(`${root}/${name}.yaml`, text);
  await writeFile(`${root}/${name}.ca`, decoded(clusters[0].cluster['certificate-authority-data']));
  await writeFile(`${root}/${name}.crt`, decoded(users[0].user['client-certificate-data']));
  await writeFile(`${root}/${name}.key`, decoded(users[0].user['client-key-data']));
}

function curl(host: string, path: string, ...flags: string[]): Promise<string> {
  const target = ['--connect-to', '::127.0.0.1:', `https://${host}:${port}${path}`];
  return run('curl', ['--disable', '--silent', '--show-error', ...flags, ...target]);
}

/** Returns whose CA verifies the server at `host`. */
async function signerAt(host: string, ...flags: string[]): Promise<string> {
  const verifies = (ca: string) =>
    curl(host, '/version', '--cacert', `${root}/${ca}`, ...flags).then(Boolean, () => false);
  if (await verifies('company.crt')) return 'company';
  return (await verifies('first.ca')) ? 'cluster' : 'none';
}

/** kubectl of a user who trusts only the company's CA, and logs in with a client certificate. */
const kubectlAs = (user: string) =>
  run('kubectl', [
    ...[`--server=https://127.0.0.1:${port}`, '--tls-server-name=api.corp.test'],
    `--certificate-authority=${root}/company.crt`,
    ...[`--client-certificate=${root}/${user}.crt`, `--client-key=${root}/${user}.key`],
    ...['get', 'namespace/default', '-o=name'],
  ]);

await certify('company', undefined, 'keyUsage=keyCertSign');
await certify('issuing', 'company', 'keyUsage=keyCertSign');
await issue('DNS:api.corp.test,DNS:*.corp.test,DNS:kubernetes.default.svc,IP:127.0.0.1');
const node = await startApiNode(settings);
t.teardown(() => node.stop());
await saveKubeconfig('first');

t.test("company certificate: only its own names get it, and never the cluster's", async (t) => {
  for (const [host, signer] of Object.entries({
    'api.corp.test': 'company',
    'API.Corp.Test': 'company',
    'any.corp.test': 'company',
    'two.labels.corp.test': 'none',
    'old.corp.test': 'cluster',
    'n1.corp.test': 'cluster',
    'kubernetes.default.svc': 'cluster',
    '127.0.0.1': 'cluster',
  }))
    t.equal(await signerAt(host), signer, host);
  t.equal(await signerAt('api.corp.test', '--tls-max', '1.2', '--http1.1'), 'company');
  const version = ['--cacert', `${root}/company.crt`, '-o/dev/null', '-w%{http_version}'];
  t.equal(await curl('api.corp.test', '/version', ...version), '2');
  const [finding] = await diagnoseAccess(configOf(settings).config);
  t.match(finding, { level: 'warning', detail: /not served for old.corp.test,/ });
});

t.test('company certificate: client certificates and kubeconfigs work with it', async (t) => {
  await until(() => kubectlAs('first').then(Boolean, () => false));
  await saveKubeconfig('named', '--server', `https://api.corp.test:${port}`);
  const { cluster } = parse(await readFile(`${root}/named.yaml`, 'utf8')).clusters[0];
  t.equal(await signerAt(cluster['tls-server-name']), 'cluster');
  t.match(await run('kubectl', [`--kubeconfig=${root}/first.yaml`, 'get', 'ns']), /default/);
  const preflight = ['-kiXOPTIONS', '-HAccess-Control-Request-Method: GET'];
  const origin = `-HOrigin: https://api.corp.test:${port}`;
  t.match(await curl('127.0.0.1', '/api', ...preflight, origin), /allow-origin: https:..api.corp/i);
});

t.test('company certificate: a renewal is served without a restart', async (t) => {
  await issue('DNS:api.corp.test,DNS:n1.corp.test');
  await until(async () => (await signerAt('any.corp.test')) === 'none');
  const served = await curl('api.corp.test', '/version', '-ko/dev/null', '-w%{certs}');
  const { fingerprint } = new X509Certificate(await readFile(settings.tlsCertFile));
  t.equal(new X509Certificate(served).fingerprint, fingerprint);
  t.equal(await signerAt('n1.corp.test'), 'company', "a certificate for exactly the node's name");
});

t.test("company certificate: it outlasts a rotation of the cluster's CA", async (t) => {
  await skein('rotate', '--revoke');
  await saveKubeconfig('rotated');
  t.equal((await kubectlAs('rotated')).trim(), 'namespace/default');
});
