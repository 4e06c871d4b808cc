/**
 * Which OpenID providers Skein and the stock kube-apiserver reach, and by which way, when both have
 * the same environment and the same AuthenticationConfiguration.
 */

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { Agent, createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import t, { type Test } from 'tap';
import { findEtcd } from '../../../scripts/benchmarks/common/etcd.ts';
import { createAuthority, crossSign, issueForServer } from '../../../src/lib/x509.ts';
import { startProxy, type TestProxy, trustOnMachine, useProxy } from '../../support/outbound.ts';
import { startSquid } from '../../support/squid.ts';
import { enterNamespaces } from '../../support/unshared.ts';
import { CONFIG_V1, filesOf, startCompany } from '../access/company.ts';
import { askOver } from '../upstream/https.ts';
import { startKubeApiserver } from '../upstream/kube-apiserver.ts';

type Way = 'direct' | 'proxy' | 'unreached';
/** The first part of `path` selects the provider's behaviour. `ca`: default the machine's CAs. */
type Case = { readonly host: string; readonly path?: string; readonly ca?: string; way: Way };
type Machine = { readonly ca: string; readonly httpsProxy?: string; readonly noProxy?: string };

// The download needs the machine's network.
await findEtcd();
enterNamespaces(import.meta.filename);
t.setTimeout(0);

const NAMES = [
  'id.test',
  'corp.test',
  'a.corp.test',
  'notcorp.test',
  'dot.test',
  'a.dot.test',
].concat(['star.test', 'a.star.test', 'port.test', 'other-port.test', 'upper.test']);
const ADDRESSES = ['192.0.2.7', '192.0.2.8', '192.0.2.200'];
const write = await filesOf(t);
const hosts = await write('hosts', `127.0.0.1 localhost ${NAMES.join(' ')}\n`);
execFileSync('mount', ['--bind', hosts, '/etc/hosts']);
for (const address of ADDRESSES) execFileSync('ip', ['address', 'add', address, 'dev', 'lo']);

const root = await createAuthority({ commonName: 'root' });
const issuing = await createAuthority({ commonName: 'issuing' });
const stranger = await createAuthority({ commonName: 'stranger' });
const intermediate = await crossSign(root, issuing.certificatePem);
const names = [...NAMES.filter((name) => name !== 'notcorp.test'), ...ADDRESSES, '127.0.0.1'];
const serving = await issueForServer(issuing, { commonName: 'id', names }, {});
const { privateKey, publicKey } = await generateKeyPair('ES256');
const keys = JSON.stringify({ keys: [await exportJWK(publicKey)] });

const tls = { cert: `${serving.certificatePem}\n${intermediate}`, key: serving.keyPem };
const provider = createServer(tls, ({ url = '', headers }, response) => {
  const [, kind = '', page = ''] = url.split('/');
  const issuer = `https://${headers.host}/${kind}`;
  const move = (code: number, location: string) => response.writeHead(code, { location }).end();
  const [, code] = /^moved-(\d+)$/.exec(kind) ?? [];
  if (kind === 'firewalled' && !headers['user-agent']) return response.writeHead(403).end();
  if (kind === 'loop') return move(302, url);
  if (kind === 'moved-metadata' && page === '.well-known') return move(302, `/${kind}/metadata`);
  if (!page.startsWith('keys')) {
    const named = kind === 'misnamed' ? `${issuer}/` : issuer;
    return response.end(JSON.stringify({ issuer: named, jwks_uri: `${issuer}/keys` }));
  }
  if (code !== undefined && page === 'keys') return move(Number(code), 'keys2');
  if (kind === 'moved-away') return move(302, `https://corp.test:${port}/plain/keys`);
  if (kind !== 'gzip') return response.end(keys);
  return response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync(keys));
});
await once(provider.listen(0, '0.0.0.0'), 'listening');
t.teardown(() => void provider.close().closeAllConnections());
const { port } = provider.address() as AddressInfo;

/** Asserts that both servers reach each issuer by its `way`. Without `proxy` no way is observed. */
async function compare(t: Test, machine: Machine, cases: readonly Case[], proxy?: TestProxy) {
  const { ca, httpsProxy = '', noProxy = '' } = machine;
  const urlOf = ({ host, path = 'plain' }: Case) => `https://${host}:${port}/${path}`;
  const jwt = cases.map((one) => ({
    issuer: { url: urlOf(one), audiences: ['api'], certificateAuthority: one.ca },
    claimMappings: { username: { claim: 'sub', prefix: '' } },
  }));
  const file = { apiVersion: CONFIG_V1, kind: 'AuthenticationConfiguration', jwt };
  const authenticationConfig = await write('authentication', file);
  const waysAt = async (url: string) => {
    const ways: Record<string, Way> = {};
    for (const one of cases) {
      const token = await new SignJWT({ iss: urlOf(one), aud: 'api', sub: 'ann' })
        .setProtectedHeader({ alg: 'ES256' })
        .setExpirationTime('1h')
        .sign(privateKey);
      const agent = new Agent({ rejectUnauthorized: false });
      const { code } = await askOver(url, agent, { authorization: `Bearer ${token}` })(
        'GET',
        '/api',
      );
      const isProxied = proxy ? proxy.requests.includes(`CONNECT ${one.host}:${port}`) : httpsProxy;
      ways[urlOf(one)] = code !== 200 ? 'unreached' : isProxied ? 'proxy' : 'direct';
    }
    proxy?.requests.splice(0);
    return ways;
  };
  const expected = Object.fromEntries(cases.map((one) => [urlOf(one), one.way]));
  const trust = { SSL_CERT_FILE: trustOnMachine(t, ca), SSL_CERT_DIR: '/none' };
  const stock = await startKubeApiserver({
    flags: { 'authentication-config': authenticationConfig },
    env: { ...trust, HTTPS_PROXY: httpsProxy, NO_PROXY: noProxy },
  });
  t.strictSame(await waysAt(stock.server).finally(stock.stop), expected, 'kube-apiserver');
  useProxy(t, { httpsProxy, noProxy });
  t.strictSame(
    await waysAt((await startCompany(t, { authenticationConfig })).url),
    expected,
    'Skein',
  );
}

const atPaths = (way: Way, ...paths: string[]) =>
  paths.map((path) => ({ host: 'id.test', path, way }));
const atHosts = (way: Way, ...all: string[]) => all.map((host) => ({ host, way }));

t.test("issuers reached: the machine's CAs, CA files, redirects and firewalls", (t) =>
  compare(t, { ca: root.certificatePem }, [
    ...atPaths('direct', 'plain', 'firewalled', 'gzip', 'moved-metadata', 'moved-away'),
    ...atPaths('direct', ...[301, 302, 303, 307, 308].map((code) => `moved-${code}`)),
    ...atPaths('unreached', 'moved-300', 'loop', 'misnamed'),
    { host: 'id.test', path: 'by-root', ca: root.certificatePem, way: 'direct' },
    { host: 'id.test', path: 'by-intermediate', ca: intermediate, way: 'direct' },
    { host: 'id.test', path: 'by-itself', ca: serving.certificatePem, way: 'direct' },
    { host: 'id.test', path: 'by-stranger', ca: stranger.certificatePem, way: 'unreached' },
    { host: 'notcorp.test', way: 'unreached' },
  ]),
);

t.test('issuers reached: the forms of NO_PROXY', async (t) => {
  const proxy = await startProxy(t, { password: 'p@ss' });
  const noProxy = `corp.test, .dot.test,*.star.test,port.test:${port},other-port.test:1,UPPER.test,192.0.2.7,192.0.2.128/25`;
  const cases = [
    ...atHosts('direct', 'corp.test', 'a.corp.test', 'a.dot.test', 'a.star.test', 'port.test'),
    ...atHosts('direct', 'upper.test', '192.0.2.7', '192.0.2.200', '127.0.0.1'),
    ...atHosts('proxy', 'id.test', 'dot.test', 'star.test', 'other-port.test', '192.0.2.8'),
  ];
  await compare(t, { ca: root.certificatePem, httpsProxy: proxy.url, noProxy }, cases, proxy);
});

t.test("issuers reached: through a Squid that inspects TLS with the company's CA", async (t) => {
  const company = await createAuthority({ commonName: 'company' });
  const squid = await startSquid({
    password: 'secret',
    inspects: { ca: company, serverCa: root.certificatePem },
    hosts: { 'id.test': '127.0.0.1' },
  });
  t.teardown(() => squid.stop());
  // These logins succeed only through Squid, because nothing else has a certificate of `company`.
  await compare(t, { ca: company.certificatePem, httpsProxy: squid.url }, [
    ...atPaths('proxy', 'plain', 'firewalled', 'moved-301'),
    { host: 'id.test', path: 'by-company', ca: company.certificatePem, way: 'proxy' },
    { host: 'id.test', path: 'by-root', ca: root.certificatePem, way: 'unreached' },
  ]);
});
