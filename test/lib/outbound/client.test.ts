/** The outbound client against servers and a proxy on loopback. */

import { once } from 'node:events';
import http, { type RequestListener } from 'node:http';
import { createSecureServer } from 'node:http2';
import https from 'node:https';
import { createServer } from 'node:net';
import { type Duplex, Readable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { inspect } from 'node:util';
import { gzipSync } from 'node:zlib';
import t, { type Test } from 'tap';
import { errorOfAnswer } from '../../../src/lib/outbound/answers.ts';
import { OutboundClient, requestWhole } from '../../../src/lib/outbound/client.ts';
import type { OutboundError } from '../../../src/lib/outbound/outbound-error.ts';
import { probeProxy } from '../../../src/lib/outbound/probe-proxy.ts';
import { createAuthority, issue, issueForServer } from '../../../src/lib/x509.ts';
import { CLOSED_PORT } from '../../support/free-port.ts';
import { listen, serveTls, startProxy, useProxy } from '../../support/outbound.ts';
import { until } from '../../support/until.ts';

const authority = await createAuthority();
const tls = { ca: authority.certificatePem };
const PASSWORD = 'p@ss/w0rd#%ü';

type Options = Partial<Parameters<typeof requestWhole>[1]>;
const get = (url: string, options: Options = {}) =>
  requestWhole(url, { tls, bytesMax: 1000, ...options });
const failureOf = (work: Promise<unknown>): Promise<OutboundError> =>
  work.then(
    () => Promise.reject(new Error('the request has succeeded')),
    (error) => error,
  );
const serve = async (t: Test, listener: RequestListener) =>
  (await listen(t, http.createServer(listener))).port;
const hello: RequestListener = (_, response) => response.end('hello');

/** Redirects to the query's `to` with its `status`, and otherwise describes the request. */
const redirecting: RequestListener = async (request, response) => {
  const query = new URL(request.url ?? '', 'http://any').searchParams;
  const { method, headers, socket } = request;
  const [body, location] = [await text(request), query.get('to')];
  if (location) return response.writeHead(Number(query.get('status') ?? 302), { location }).end();
  const client = (socket as TLSSocket).getPeerCertificate?.().subject?.CN;
  const { authorization, cookie } = headers;
  return response.end(JSON.stringify({ method, body, authorization, cookie, client }));
};

t.test('outbound: HTTPS is tunnelled and HTTP is forwarded, with the password', async (t) => {
  const proxy = await startProxy(t, { password: PASSWORD });
  useProxy(t, proxy.url);
  const heard: unknown[] = [];
  const listener: RequestListener = ({ headers, url }, response) => {
    heard.push([url, headers['proxy-authorization'], headers['user-agent']?.split('/')[0]]);
    response.end('hello');
  };
  const [secure, plain] = [await serveTls(t, authority, listener), await serve(t, listener)];
  for (const url of [`https://a.company.test:${secure}`, `http://a.company.test:${plain}`]) {
    t.equal(`${(await get(`${url}/x?y`)).body}`, 'hello');
  }
  t.equal((await get(`https://127.0.0.1:${secure}/x?y`)).proxy, undefined);
  t.strictSame(proxy.requests, [
    `CONNECT a.company.test:${secure}`,
    `GET http://a.company.test:${plain}/x?y`,
  ]);
  t.strictSame(heard, Array(3).fill(['/x?y', undefined, 'skein']));
});

t.test('outbound: a proxy with https:// is verified before it gets the password', async (t) => {
  const own = await issueForServer(authority, { commonName: 'p', names: ['127.0.0.1'] }, {});
  const server = https.createServer({ cert: own.certificatePem, key: own.keyPem });
  const proxy = await startProxy(t, { password: PASSWORD, server });
  useProxy(t, proxy.url);
  const url = `https://a.company.test:${await serveTls(t, authority, hello)}`;
  const other = { ca: (await createAuthority()).certificatePem };
  t.has(await failureOf(get(url, { tls: other })), { hop: 'proxy', kind: 'untrusted' });
  t.strictSame(proxy.requests, []);
  t.equal(`${(await get(url)).body}`, 'hello');
});

t.test('outbound: a fault of the proxy is an outage, and never shows the password', async (t) => {
  const proxy = await startProxy(t, { password: PASSWORD });
  useProxy(t, proxy.url);
  const server = `a.company.test:${await serveTls(t, authority, hello)}`;
  const expect = async (message: RegExp, options: Options = {}) => {
    const error = await failureOf(get(`https://me:mine@${server}/private`, options));
    t.match(error, { hop: 'proxy', verdict: 'outage', message });
    t.match(error.message, `the proxy ${proxy.name}, on the way to ${server}, `);
    t.notMatch(inspect(error, { depth: 9 }), /w0rd|mine|private/);
  };
  for (const status of [403, 404, 503]) {
    proxy.answer = status;
    await expect(new RegExp(`answered ${status} `));
  }
  proxy.answer = 407;
  await expect(/answered 407 .*check the user name and password/);
  proxy.answer = 'never';
  await expect(/no answer within 0.5 s/, { timeoutMs: 500 });
  await expect(/no connection within 0.5 s/, { connectMs: 500 });
  proxy.stop();
  await expect(/cannot be reached: the connection was refused/);
});

t.test('outbound: a fault behind a working proxy is that of the server', async (t) => {
  const proxy = await startProxy(t);
  useProxy(t, proxy.url);
  const silent = `https://a.company.test:${await serveTls(t, authority, () => {})}`;
  t.match(await failureOf(get(silent, { timeoutMs: 2_000 })), {
    hop: 'server',
    message: /^a.company.test:\d+ \(through the proxy .*no answer within 2 s/,
  });
  t.match(await failureOf(get(silent, { tls: {} })), {
    hop: 'server',
    kind: 'untrusted',
    verdict: 'outage',
    message: /unknown authority "CN=skein-ca"; if that CA is yours or your proxy's, add it/,
  });
});

t.test('outbound: the probe tells a broken proxy from one that merely refuses', async (t) => {
  const proxy = await startProxy(t, { password: PASSWORD });
  const probe = (url: string, ms = 30_000) => probeProxy(new URL(url), AbortSignal.timeout(ms));
  proxy.answer = 403;
  await t.resolves(probe(proxy.url));
  proxy.answer = undefined;
  await t.rejects(probe(`http://shop:other@${proxy.name}`), {
    code: 'outbound-failed',
    status: 407,
  });
  proxy.answer = 'never';
  await t.rejects(probe(proxy.url, 100), { message: /no answer in time/ });
  proxy.stop();
  await t.rejects(probe(proxy.url), { message: `the proxy ${proxy.name} cannot be reached` });
});

t.test("outbound: an error quotes the server's reason, but not the credentials", async (t) => {
  const port = await serve(t, ({ headers }, response) => {
    const error_description = `${headers.authorization}\n\u001b[2J means me:secret`;
    response.writeHead(401).end(JSON.stringify({ error: 'invalid_client', error_description }));
  });
  const error = await errorOfAnswer(await get(`http://me:secret@127.0.0.1:${port}`));
  const reason = 'invalid_client: Basic *** [2J means me:***';
  t.equal(error.message, `127.0.0.1:${port} answered 401 Unauthorized (${reason})`);
  t.equal(error.verdict, 'refusal');
});

t.test('outbound: no credential follows a redirect to another server', async (t) => {
  const asking = { requestCert: true, rejectUnauthorized: false };
  const start = async () =>
    `https://127.0.0.1:${await serveTls(t, authority, redirecting, asking)}`;
  const [first, other] = [await start(), await start()];
  const own = await issue(authority, [{ CN: ['me'] }], {}, []);
  const options = {
    tls: { ...tls, cert: own.certificatePem, key: own.keyPem },
    headers: { Authorization: 'Bearer t', Cookie: 'c' },
    redirects: 'any',
  } as const;
  const ask = async (query: string, more: Options = {}) => {
    const { status, body } = await get(`${first}/?${query}`, { ...options, ...more });
    return status === 200 ? JSON.parse(`${body}`) : status;
  };
  const anonymous = { method: 'GET', body: '' };
  const known = { ...anonymous, authorization: 'Bearer t', cookie: 'c', client: 'me' };
  const post = { method: 'POST', body: 'secret' };
  t.strictSame(await ask('to=/'), known);
  t.strictSame(await ask(`to=${other}`), anonymous);
  t.strictSame(await ask(`to=${other}/?to=${first}`), anonymous, 'nor the way back');
  t.strictSame(await ask('to=/&status=307', post), { ...known, ...post });
  t.strictSame(await ask(`to=${other}&status=303`, post), anonymous);
  t.equal(await ask(`to=${other}&status=307`, post), 307, 'nor a body');
  t.equal(await ask(`to=${other}`, { redirects: 'same-origin' }), 302);
  t.equal(await ask('to=/', { redirects: undefined }), 302);
  t.equal(await ask('to=file:///'), 302);
  const inUrl = first.replace('//', '//me:pw@');
  const bare = { redirects: 'any' } as const;
  t.match(`${(await get(`${inUrl}/?to=${first}`, bare)).body}`, 'Basic bWU6cHc=');
  t.notMatch(`${(await get(`${inUrl}/?to=${other}`, bare)).body}`, 'Basic');
});

t.test("outbound: a caller's limit holds for every redirect, also through a proxy", async (t) => {
  const proxy = await startProxy(t);
  useProxy(t, proxy.url);
  const port = await serve(t, redirecting);
  const refuse = ({ hostname }: URL) => (hostname.startsWith('b.') ? 'b is forbidden' : undefined);
  const [a, b] = ['a', 'b'].map((name) => `http://${name}.company.test:${port}/`);
  await t.rejects(get(`${b}`, { refuse }), { code: 'config-invalid', message: 'b is forbidden' });
  await t.rejects(get(`${a}?to=${b}`, { refuse, redirects: 'any' }), {
    code: 'outbound-failed',
    detail: 'b is forbidden',
  });
  t.equal(proxy.requests.length, 1);
  const endless = await serve(t, (_, response) => response.writeHead(302, { location: '/' }).end());
  await t.rejects(get(`http://127.0.0.1:${endless}`, { redirects: 'any' }), /than 10 redirects/);
});

t.test('outbound: a body is bounded, also after decompression', async (t) => {
  const port = await serve(t, ({ url = '' }, response) => {
    const [, size, encoding] = url.split('/');
    const body = Buffer.alloc(Number(size));
    if (encoding) response.setHeader('content-encoding', encoding);
    response.end(encoding ? gzipSync(body) : body);
  });
  for (const encoding of ['', 'gzip']) {
    t.equal((await get(`http://127.0.0.1:${port}/1000/${encoding}`)).body.length, 1000);
    await t.rejects(get(`http://127.0.0.1:${port}/1001/${encoding}`), /too large/);
  }
});

t.test('outbound: streams pass both ways, and a late reader loses nothing', async (t) => {
  const port = await serve(t, async (request, response) => {
    response.setHeader('connection', 'close').end(await buffer(request));
  });
  const client = new OutboundClient();
  t.teardown(() => client.close());
  const data = Buffer.alloc(3_000_000, 'abc');
  const options = { method: 'PUT', body: Readable.from([data]) };
  const { body } = await client.request(`http://127.0.0.1:${port}`, options);
  await until(() => body.read(0) === null && body.readableLength > 0, 'the buffer fills');
  t.ok(data.equals(await buffer(body)));
});

t.test('outbound: a connection that ends while it is idle costs no GET', async (t) => {
  const methods: string[] = [];
  const server = createServer((socket) => {
    let isUsed = false;
    socket.on('data', (data) => {
      methods.push(`${data}`.split(' ')[0] ?? '');
      if (isUsed) socket.destroy();
      else socket.write('HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n');
      isUsed = true;
    });
  });
  const url = `http://127.0.0.1:${(await listen(t, server)).port}`;
  const client = new OutboundClient();
  t.teardown(() => client.close());
  const ask = async (method: string) => {
    // A connection returns to its pool one turn after the answer.
    await new Promise(setImmediate);
    return client.requestWhole(url, { method, bytesMax: 0 });
  };
  await ask('GET');
  t.equal((await ask('GET')).status, 200);
  await t.rejects(ask('POST'), { code: 'outbound-failed', wasClosed: true });
  t.strictSame(methods, ['GET', 'GET', 'GET', 'POST']);
});

t.test('outbound: a server that speaks only HTTP/2 is reached, and may break off', async (t) => {
  const own = await issueForServer(authority, { commonName: 'h2', names: ['127.0.0.1'] }, {});
  const identity = { cert: own.certificatePem, key: own.keyPem };
  const large = Buffer.alloc(1_000_000, 'abc');
  const server = createSecureServer(identity, ({ url }, response) =>
    url === '/' ? response.end(large) : response.write('half'),
  );
  const { port, stop } = await listen(t, server);
  const url = `https://127.0.0.1:${port}`;
  t.ok(large.equals((await get(url, { bytesMax: large.length })).body));
  await t.rejects(get(`${url}/half`, { timeoutMs: 500 }), /no answer within 0.5 s/);
  const client = new OutboundClient({ tls });
  t.teardown(() => client.close());
  const { body } = await client.request(`${url}/half`);
  await once(body, 'readable');
  // Nobody reads this body, so a part of it still waits in the stream when the connection breaks.
  const unread = (await client.request(url)).body as Duplex;
  await until(() => unread.writableNeedDrain, 'the buffers of the body are full');
  stop();
  await t.rejects(text(body));
  await until(() => unread.destroyed, 'the unread body has failed too');
  await t.rejects(text(unread));
});

t.test("outbound: the caller's signal and close() end a request at every stage", async (t) => {
  const proxy = await startProxy(t);
  useProxy(t, proxy.url);
  proxy.answer = 'never';
  const stop = new AbortController();
  const client = new OutboundClient();
  const url = `https://a.company.test:${CLOSED_PORT}`;
  const waiting = [get(url, { signal: stop.signal }), client.request(url)].map(failureOf);
  await until(() => proxy.requests.length === 2, 'both have asked for a tunnel');
  stop.abort();
  client.close();
  const stalled = await serve(t, (_, response) => response.write('a'));
  waiting.push(failureOf(client.request(`http://127.0.0.1:${stalled}`)));
  for (const error of await Promise.all(waiting)) t.equal(error.code, 'aborted');
  await t.rejects(get(`http://127.0.0.1:${stalled}`, { timeoutMs: 300 }), /no answer within 0.3 s/);
});
