import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { pipeline } from 'node:stream';
import { text } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { createAuthority, issueServing, type KeyPair } from '../../../../../src/api/auth/pki.ts';
import { download } from '../../../../../src/features/maintenance/node/upgrades/download.ts';
import { testdir } from '../../../../support/testdir.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

const authority = await createAuthority();
const environment = { ...process.env };
t.teardown(() => {
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, environment);
});
// The machine's authorities, which Node reads once.
process.env['SSL_CERT_FILE'] = `${testdir(t, { ca: authority.certificatePem })}/ca`;
t.beforeEach(() => {
  for (const name of Object.keys(process.env)) if (/_proxy$/i.test(name)) delete process.env[name];
});

const greet: RequestListener = ({ headers }, response) =>
  response.end(headers.authorization ? 'logged in' : 'anonymous');

/** Returns the server's address and port. */
async function listen(t: Test, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function listenSecurely(t: Test, issuer: KeyPair): Promise<string> {
  const { certificatePem, keyPem } = await issueServing(issuer, { nodeName: 'a', addresses: [] });
  return listen(t, createTlsServer({ cert: certificatePem, key: keyPem }, greet));
}

async function get(url: string): Promise<string> {
  const over = new AbortController();
  return download(url, { offset: 0, clock: new VirtualClock(), signal: over.signal })
    .then(({ chunks }) => text(chunks))
    .finally(() => over.abort());
}

t.test("download: it trusts the machine's authorities, and no stranger", async (t) => {
  t.equal(await get(`https://me:secret@${await listenSecurely(t, authority)}`), 'logged in');
  await t.rejects(get(`https://${await listenSecurely(t, await createAuthority())}`), {
    reason: 'PackageUnavailable',
    message: /not trusted.*update-ca-certificates/,
  });
});

t.test('download: a redirect takes no login to another server, and has an end', async (t) => {
  const other = await listenSecurely(t, authority);
  const redirect: RequestListener = ({ url }, response) =>
    response.writeHead(302, { location: url === '/loop' ? url : `https://${other}` }).end();
  const host = await listen(t, createServer(redirect));
  t.equal(await get(`http://me:secret@${host}`), 'anonymous');
  await t.rejects(get(`http://${host}/loop`), /redirects/);
});

t.test('download: it obeys the proxy variables, and tells no password', async (t) => {
  const [secure, plain] = [
    await listenSecurely(t, authority),
    await listen(t, createServer(greet)),
  ];
  const server = createServer(({ url }, response) => response.end(`proxied ${url}`));
  server.on('connect', ({ headers }, socket) => {
    if (headers['proxy-authorization'] !== `Basic ${btoa('me:right')}`) {
      return void socket.end('HTTP/1.1 407 No\r\n\r\n');
    }
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, connect(Number(secure.split(':')[1]), '127.0.0.1'), socket, () => {});
  });
  const proxy = await listen(t, server);
  process.env['HTTP_PROXY'] = `http://${proxy}`;
  t.equal(await get(`http://${plain}/a`), `proxied http://${plain}/a`);
  process.env['HTTPS_PROXY'] = `http://me:right@${proxy}`;
  t.equal(await get(`https://${secure}`), 'anonymous');
  for (const address of [`${proxy}:malformed`, proxy]) {
    process.env['HTTPS_PROXY'] = `http://me:wrong@${address}`;
    await t.rejects(get(`https://${secure}`), { message: /^(?!.*wrong).*HTTPS_PROXY/ });
  }
  process.env['NO_PROXY'] = '127.0.0.1';
  t.equal(await get(`https://${secure}`), 'anonymous');
});
