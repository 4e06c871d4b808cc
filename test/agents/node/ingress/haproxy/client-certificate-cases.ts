/** Client certificates in both directions, from an Ingress's annotations to a real HAProxy. */

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect, type SecureVersion, type TLSSocket } from 'node:tls';
import type { Test } from 'tap';
import { createAuthority, issueClient, type KeyPair } from '../../../../../src/api/auth/pki.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { ask, type Call } from '../../../../e2e/ingress/clients.ts';
import { testdir } from '../../../../support/testdir.ts';
import {
  type Item,
  ingress,
  secret,
  service,
  tlsSecret,
  translate,
} from '../../../common/routing/ingress/world.ts';
import { AUTHORITY, createProxy, keyPairFor, listen, startEcho } from './harness.ts';
import { LOOPBACK, stateOf } from './models.ts';

type Settings = Record<string, string>;

const [HTTP, HTTPS] = [28000, 28001];
const OURS = await createAuthority({ commonName: 'clients' });
/** Has the same name, so only the signature tells them apart. */
const THEIRS = await createAuthority({ commonName: 'clients' });
const ANN = await issueClient(OURS, { name: 'ann', groups: ['Shop, Inc'] });
const BOB = await issueClient(OURS, { name: 'bob', groups: [] });
const STRANGER = await issueClient(THEIRS, { name: 'ann', groups: [] });
const EXPIRED = await issueClient(
  OURS,
  { name: 'ann', groups: [] },
  { lifetimeMs: 1000, clock: { ...systemClock, nowMs: () => Date.now() - 60_000 } },
);
const TRUSTING = { 'auth-tls-secret': 'default/ours' };
const SECRETS = [
  secret('ours', { 'ca.crt': OURS.certificatePem }),
  secret('theirs', { 'ca.crt': THEIRS.certificatePem }),
];

/** A HAProxy in front of one backend. `serve` takes the settings of each host `<name>.test`. */
async function setUp(t: Test, backendPort?: number) {
  const port = backendPort ?? (await startEcho(t, 'echo'));
  const { proxy, reloads } = await createProxy(t);
  const base = [
    service('echo', { ports: [{ port }] }),
    await tlsSecret('wild', '*.test'),
    ...SECRETS,
  ];
  const spec = { tls: [{ secretName: 'wild' }] };
  const serve = (hosts: Record<string, Settings>, ...more: Item[]) => {
    const ingresses = Object.entries(hosts).map(([name, settings]) =>
      ingress(name, [`${name}.test/ echo:${port}`], settings, spec),
    );
    const { sockets } = translate(...base, ...ingresses, ...more).translation;
    const listeners = sockets.flatMap((socket) =>
      socket.protocol === 'UDP' ? [] : [{ socket, port: socket.port === 80 ? HTTP : HTTPS }],
    );
    return proxy.sync(stateOf(listeners));
  };
  return { serve, reloads };
}

const get = (name: string, identity?: KeyPair, call: Call = {}) =>
  ask(LOOPBACK, `https://${name}.test:${HTTPS}/`, { ...call, ...(identity && { identity }) });

/** The verdict that the backend was told, or the status. */
async function outcome(...args: Parameters<typeof get>): Promise<string | number> {
  const { echo, status } = await get(...args);
  return echo?.headers['ssl-client-verify'] ?? status;
}

/** One request, in a new session or the given one. */
async function exchange(
  name: string,
  identity: KeyPair,
  options: { session?: Buffer; maxVersion: SecureVersion },
) {
  const { certificatePem: cert, keyPem: key } = identity;
  const socket = connect({
    host: LOOPBACK,
    port: HTTPS,
    servername: `${name}.test`,
    rejectUnauthorized: false,
    cert,
    key,
    ...options,
  });
  let session: Buffer | undefined;
  socket.on('session', (given) => {
    session = given;
  });
  await once(socket, 'secureConnect');
  socket.write(`GET / HTTP/1.1\r\nHost: ${name}.test\r\nConnection: close\r\n\r\n`);
  const status = Number((await text(socket)).split(' ')[1]);
  return { status, session };
}

/** Runs openssl in a folder of these files. */
function openssl(t: Test, command: string, files: Record<string, string>): string {
  for (const [name, content] of Object.entries(files))
    writeFileSync(join(t.testdirName, name), content);
  return execFileSync('openssl', command.split(' '), {
    cwd: t.testdirName,
    encoding: 'utf8',
    stdio: 'pipe',
  });
}

/** A CA below another. Its certificate is followed by the other's. */
function intermediate(t: Test, parent: KeyPair, name: string): KeyPair {
  const command = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=${name} -CA ca.crt -CAkey ca.key`;
  const pem = openssl(t, command, { 'ca.crt': parent.certificatePem, 'ca.key': parent.keyPem });
  const [keyPem = '', certificatePem = ''] = pem.split(/(?=-----BEGIN CERT)/);
  return { keyPem, certificatePem };
}

export function clientCertificateCases(t: Test): void {
  t.test(
    'client certificates: each mode admits the clients that ingress-nginx documents',
    async (t) => {
      const { serve } = await setUp(t);
      const mode = (value: string) => ({ ...TRUSTING, 'auth-tls-verify-client': value });
      await serve({
        on: TRUSTING,
        optional: mode('optional'),
        any: mode('optional_no_ca'),
        off: mode('off'),
        named: { ...TRUSTING, 'auth-tls-match-cn': 'CN=(cy|ann)' },
        page: { ...TRUSTING, 'auth-tls-error-page': 'https://help.test/login' },
      });
      const row = (name: string) =>
        Promise.all([ANN, BOB, undefined, STRANGER, EXPIRED].map((one) => outcome(name, one)));
      const unknown = 'FAILED:unable to verify the first certificate';
      t.same(await row('on'), ['SUCCESS', 'SUCCESS', 400, 400, 400]);
      t.same(await row('optional'), ['SUCCESS', 'SUCCESS', 'NONE', 400, 400]);
      t.same(await row('any'), ['SUCCESS', 'SUCCESS', 'NONE', unknown, 400]);
      t.same(await row('off'), [200, 200, 200, 200, 200]);
      t.same(await row('named'), ['SUCCESS', 403, 400, 400, 400]);
      t.same(await row('page'), ['SUCCESS', 'SUCCESS', 302, 302, 302]);
      t.equal((await get('page')).headers.location, 'https://help.test/login');
      t.equal((await get('on', ANN, { protocol: 'h2' })).certificate?.subject.CN, '*.test');
    },
  );

  t.test(
    "client certificates: the backend gets the proxy's headers, and none of the client's",
    async (t) => {
      const { serve } = await setUp(t);
      await serve({
        on: { ...TRUSTING, 'auth-tls-pass-certificate-to-upstream': 'true' },
        optional: { ...TRUSTING, 'auth-tls-verify-client': 'optional' },
        open: {},
      });
      const names = [
        'ssl-client-verify',
        'SSL-Client-Subject-DN',
        'ssl_client_issuer_dn',
        'ssl-client-cert',
      ];
      const headers = Object.fromEntries(names.map((name) => [name, 'forged']));
      const told = async (name: string, identity?: KeyPair) => {
        const { echo } = await get(name, identity, { headers });
        return (
          echo &&
          Object.fromEntries(Object.entries(echo.headers).filter(([key]) => /^ssl/.test(key)))
        );
      };
      const ofAnn = {
        'ssl-client-verify': 'SUCCESS',
        'ssl-client-subject-dn': String.raw`CN=ann,O=Shop\, Inc`,
        'ssl-client-issuer-dn': 'CN=clients',
      };
      const pem = encodeURIComponent(`${ANN.certificatePem.trim()}\n`);
      t.strictSame(await told('on', ANN), { ...ofAnn, 'ssl-client-cert': pem });
      t.strictSame(await told('optional', ANN), ofAnn);
      t.strictSame(await told('optional'), { 'ssl-client-verify': 'NONE' });
      t.strictSame(await told('open', ANN), {});
    },
  );

  t.test(
    'client certificates: a connection or session of another name does not open a host',
    async (t) => {
      const { serve } = await setUp(t);
      await serve({
        on: { ...TRUSTING, 'ssl-redirect': 'false' },
        theirs: { 'auth-tls-secret': 'theirs' },
        open: {},
      });
      t.equal(await outcome('theirs', STRANGER), 'SUCCESS');
      for (const protocol of ['http1', 'h2'] as const) {
        const by = (serverName: string) => outcome('on', STRANGER, { serverName, protocol });
        t.same(
          [await by('theirs.test'), await by('open.test'), await by('unknown.test'), await by('')],
          [421, 421, 421, 400],
        );
      }
      t.equal(await outcome('open', undefined, { serverName: 'on.test' }), 200);
      t.equal((await ask(LOOPBACK, `http://on.test:${HTTP}/`)).status, 400, 'nor does plain HTTP');
      for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
        const after = async (first: string, identity: KeyPair) => {
          const { session } = await exchange(first, identity, { maxVersion });
          return (await exchange('on', identity, { maxVersion, ...(session && { session }) }))
            .status;
        };
        t.same(
          [await after('theirs', STRANGER), await after('open', ANN), await after('on', ANN)],
          [400, 200, 200],
          maxVersion,
        );
      }
    },
  );

  t.test(
    'client certificates: depth and revocations count, and a new host needs no reload',
    async (t) => {
      testdir(t);
      const { serve, reloads } = await setUp(t);
      const first = intermediate(t, OURS, 'first');
      const second = intermediate(t, first, 'second');
      const below = async (issuer: KeyPair, ...chain: KeyPair[]) => {
        const { keyPem, certificatePem } = await issueClient(issuer, { name: 'cy', groups: [] });
        const rest = [issuer, ...chain].map((one) => one.certificatePem);
        return { keyPem, certificatePem: [certificatePem, ...rest].join('\n') };
      };
      const [one, two] = [await below(first, OURS), await below(second, first)];
      const ca = 'ca -config ca.cnf -cert ca.crt -keyfile ca.key -md sha256';
      const config = '[ca]\ndefault_ca=own\n[own]\ndatabase=index\n';
      const files = {
        'ca.crt': OURS.certificatePem,
        'ca.key': OURS.keyPem,
        'ca.cnf': config,
        index: '',
      };
      openssl(t, `${ca} -revoke bob.crt`, { ...files, 'bob.crt': BOB.certificatePem });
      const listed = secret('listed', {
        'ca.crt': OURS.certificatePem,
        'ca.crl': openssl(t, `${ca} -gencrl -crldays 1`, {}),
      });
      const hosts = { on: TRUSTING, listed: { 'auth-tls-secret': 'listed' } };
      await serve(hosts, listed);
      t.same([await outcome('on', one), await outcome('on', two)], ['SUCCESS', 400]);
      t.same([await outcome('listed', ANN), await outcome('listed', BOB)], ['SUCCESS', 400]);
      const before = await reloads();
      await serve({ ...hosts, deep: { ...TRUSTING, 'auth-tls-verify-depth': '2' } }, listed);
      t.same(
        [await outcome('deep', two), await outcome('deep'), await reloads()],
        ['SUCCESS', 400, before],
      );
      await serve({ on: { 'auth-tls-secret': 'theirs' } });
      t.same([await outcome('on', ANN), await outcome('on', STRANGER)], [400, 'SUCCESS']);
    },
  );

  t.test(
    'client certificates: a backend is shown that of proxy-ssl-secret, and its renewal',
    async (t) => {
      testdir(t);
      const { certificatePem: cert, keyPem: key } = await keyPairFor('echo.default.svc');
      const backend = createServer(
        { cert, key, ca: OURS.certificatePem, requestCert: true },
        (request, response) => {
          const socket = request.socket as TLSSocket;
          response.end(`${socket.getPeerCertificate().subject.CN} ${socket.getProtocol()}`);
        },
      );
      const { serve, reloads } = await setUp(t, await listen(t, backend));
      const keys = (name: string, { certificatePem, keyPem }: KeyPair) =>
        secret(name, {
          'tls.crt': certificatePem,
          'tls.key': keyPem,
          'ca.crt': AUTHORITY.certificatePem,
        });
      const showing = (name: string) => ({
        'backend-protocol': 'HTTPS',
        'proxy-ssl-secret': name,
        'proxy-ssl-verify': 'on',
      });
      const hosts = {
        own: showing('own'),
        old: { ...showing('own'), 'proxy-ssl-protocols': 'TLSv1.1 TLSv1.2' },
        none: { 'backend-protocol': 'HTTPS' },
      };
      await serve(hosts, keys('own', ANN));
      t.same([(await get('own')).text, (await get('old')).text], ['ann TLSv1.3', 'ann TLSv1.2']);
      t.ok(
        (await get('none')).status >= 502,
        "another Ingress does not get the first's connections",
      );

      const before = await reloads();
      const command =
        'req -x509 -sha1 -newkey rsa:2048 -nodes -keyout - -subj /CN=weak -CA ca.crt -CAkey ca.key';
      const pem = openssl(t, command, { 'ca.crt': OURS.certificatePem, 'ca.key': OURS.keyPem });
      const weak = keys('weak', { certificatePem: pem, keyPem: pem });
      const { refused } = await serve({ ...hosts, weak: showing('weak') }, keys('own', BOB), weak);
      t.same(
        refused.map(({ source }) => source),
        ['Secret/default/weak'],
      );
      t.same(
        [(await get('own')).text, await outcome('weak'), await reloads()],
        ['bob TLSv1.3', 503, before],
      );
    },
  );
}
