/** One HAProxy with a listener of each kind: routing, protocols, headers, refusals, log and metrics. */

import { once } from 'node:events';
import { mkdir, readFile, truncate, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import * as http2 from 'node:http2';
import { connect as connectTcp, createServer as createTcpServer, type Socket } from 'node:net';
import { dirname } from 'node:path';
import { text } from 'node:stream/consumers';
import { createServer as createTlsServer } from 'node:tls';
import t from 'tap';
import { WebSocket, WebSocketServer } from 'ws';
import { createAuthority } from '../../../../../src/api/auth/pki.ts';
import { waitUntil } from '../../../../../src/lab/wait.ts';
import { ask, askStream, type Call, connect } from '../../../../e2e/ingress/clients.ts';
import { enterNamespaces } from '../../../../support/unshared.ts';
import {
  AUTHORITY,
  certificateFor,
  createProxy,
  echoAs,
  keyPairFor,
  listen,
  startEcho,
} from './harness.ts';
import { hostTo, httpAt, LOOPBACK, ruleTo, stateOf, targetAt, tcpAt, tlsAt } from './models.ts';

enterNamespaces(import.meta.filename);
t.setTimeout(120_000);

const [HTTP, HTTPS, MIXED, TCP, BEHIND, PROXIED] = [28000, 28001, 28002, 28003, 28004, 28005];
const ca = AUTHORITY.certificatePem;
const seen: string[] = [];
const a = targetAt(await startEcho(t, 'a', seen), { service: 'a' });
const b = targetAt(await startEcho(t, 'b', seen));
const c = targetAt(await startEcho(t, 'c', seen));

const greeter = (name: string) => (socket: Socket) =>
  socket.on('data', (data) => socket.write(`${name}:${data}`)).on('error', () => {});
const one = await listen(t, createTcpServer(greeter('one')));
const two = await listen(t, createTcpServer(greeter('two')));
const { certificatePem: cert, keyPem: key } = await keyPairFor('inner.test', 'pass.test');
const innerTls = await listen(t, createTlsServer({ cert, key }, greeter('tls')));
const secure = await listen(
  t,
  http2.createSecureServer({ cert, key, allowHTTP1: true }, echoAs('secure')),
);
const hexDump = await listen(
  t,
  createTcpServer((socket) => socket.once('data', (data) => socket.end(data.toString('hex')))),
);
const grpc = await listen(
  t,
  http2.createServer((_, response) => {
    response.addTrailers({ 'grpc-status': '7' });
    response.end('\0\0\0\0\0');
  }),
);
const live = createServer((_, response) => response.write('data: first\n\n'));
new WebSocketServer({ server: live }).on('connection', (socket) => socket.send('welcome'));

const terse = createServer(({ url }, response) => {
  response.sendDate = false;
  response.writeHead(200, url === '/own' ? { server: 'shop', date: 'today' } : {}).end();
});

const retry = { attempts: 0, statuses: [], onTimeout: false };
const verified = (serverName: string, pem = ca) => ({ tls: { serverName, authorities: { pem } } });
const hosts = [
  {
    name: 'shop.test',
    rules: [
      ruleTo(c, { type: 'exact', value: '/api' }),
      ruleTo(b, '/api'),
      ruleTo(c, { type: 'begins', value: '/img' }),
      ruleTo(b, { type: 'regex', value: '\\.php$' }),
      ruleTo(c, '/größe'),
      ruleTo(a),
    ],
  },
  { name: 'narrow.test', rules: [ruleTo(a, '/only')] },
  hostTo('a.test', a),
  hostTo('*.shop.test', b),
  hostTo('.shop.test', c),
  hostTo('.deep.shop.test', a),
  hostTo('grpc.test', targetAt(grpc, { protocol: 'h2' })),
  hostTo('live.test', targetAt(await listen(t, live))),
  hostTo('terse.test', targetAt(await listen(t, terse))),
  hostTo('unverified.test', targetAt(secure, { tls: {} })),
  hostTo('verified.test', targetAt(secure, { protocol: 'h2', ...verified('inner.test') })),
  hostTo('wrong-name.test', targetAt(secure, { ...verified('other.test'), retry })),
  hostTo(
    'wrong-ca.test',
    targetAt(secure, {
      ...verified('inner.test', (await createAuthority()).certificatePem),
      retry,
    }),
  ),
  hostTo('system-ca.test', targetAt(secure, { tls: { authorities: 'system' }, retry })),
];
const https = async (name: string, ...names: [string, ...string[]]) =>
  ({ name, mode: 'https', certificates: [await certificateFor(...names)] }) as const;
const shop = await https('shop.test', 'shop.test', 'a.test');
const listeners = [
  httpAt(HTTP, hosts),
  tlsAt(
    HTTPS,
    [
      shop,
      await https('*.shop.test', '*.shop.test'),
      { ...(await https('.deep.shop.test', 'x.y.deep.shop.test')), strictHost: true },
    ],
    hosts,
  ),
  tlsAt(
    MIXED,
    [
      shop,
      { name: 'pass.test', mode: 'passthrough', targets: [targetAt(innerTls)] },
      { ...(await https('end.test', 'end.test')), mode: 'terminate', targets: [targetAt(one)] },
      {
        ...(await https('again.test', 'again.test')),
        mode: 'terminate',
        targets: [targetAt(innerTls, verified('inner.test'))],
      },
    ],
    hosts,
  ),
  tcpAt(TCP, [{ ...targetAt(one), weight: 6 }, { ...targetAt(two), weight: 2 }, { weight: 2 }]),
  {
    ...httpAt(BEHIND, [hostTo('', a)]),
    forwardedHeadersFrom: ['127.0.0.0/8', '10.0.0.0/8'],
    keepsUnderscores: true,
  },
  {
    ...tcpAt(PROXIED, [targetAt(hexDump, { proxyProtocol: true })]),
    proxyProtocolFrom: ['127.0.0.1/32'],
  },
];
const { proxy, accessLog } = await createProxy(t);
/** The first line does not fit any more. */
const OLD_LOG_BYTES = 32 * 1024 * 1024 - 10;
await mkdir(dirname(accessLog));
await writeFile(accessLog, '');
await truncate(accessLog, OLD_LOG_BYTES);
const result = await proxy.sync(stateOf(listeners, { addresses: [LOOPBACK, '::1', '192.0.2.1'] }));

const get = (host: string, path = '/', call?: Call) =>
  ask(LOOPBACK, `http://${host}:${HTTP}${path}`, call);

/** Sends bytes, and resolves with all that arrives until HAProxy closes the connection. */
function exchange(port: number, bytes: string): Promise<string> {
  const socket = connectTcp(port, LOOPBACK);
  socket.write(bytes, 'latin1');
  return text(socket).catch(() => '');
}

// These wait for timeouts beside the other cases.
const slowHeaders = exchange(HTTP, 'GET /slow HTTP/1.1\r\nHost: a.test\r\nX-Slow: ');
const uploader = connectTcp(HTTP, LOOPBACK);
uploader.write('PUT /slow HTTP/1.1\r\nHost: a.test\r\nContent-Length: 9\r\n\r\nx');
const slowBody = once(uploader, 'data')
  .then(String)
  .finally(() => uploader.destroy());

t.test('haproxy: it listens on every address, also on one that no device has', async (t) => {
  t.same(result, { ports: [HTTP, HTTPS, MIXED, TCP, BEHIND, PROXIED], refused: [] });
  t.equal((await ask('::1', `http://a.test:${HTTP}/`)).echo?.headers['x-real-ip'], '::1');
});

t.test("haproxy: a response gets Server and Date, unless it has the backend's", async (t) => {
  t.match((await get('terse.test')).headers, { server: 'skein', date: /^\w{3}, .* GMT$/ });
  const own = 'GET /own HTTP/1.0\r\nHost: terse.test\r\n\r\n';
  const fields = (await exchange(HTTP, own)).match(/^(server|date): .*/gm);
  t.strictSame([...(fields ?? [])], ['server: shop', 'date: today']);
});

t.test('haproxy: the most specific host and the first matching rule get a request', async (t) => {
  for (const [host, path, expected] of [
    ['shop.test', '/', 'a'],
    ['SHOP.test.', '/api?x=1', 'c'],
    ['shop.test', '/api/', 'b'],
    ['shop.test', '/apiary', 'a'],
    ['shop.test', '/imgs/x.php', 'c'],
    ['shop.test', '/x.php', 'b'],
    ['shop.test', '/gr%c3%b6%C3%9Fe/x', 'c'],
    ['x.shop.test', '/', 'b'],
    ['x.y.shop.test', '/', 'c'],
    ['x.y.deep.shop.test', '/', 'a'],
    ['narrow.test', '/other', 404],
    ['myshop.test', '/', 404],
  ] as const) {
    const { echo, status } = await get(host, path);
    t.equal(echo?.backend ?? status, expected, host + path);
  }
});

t.test('haproxy: rules match the normal form of a path', async (t) => {
  for (const [path, expected] of [
    ['/img/../api/x?q=/../', 'b /api/x?q=/../'],
    ['/img/%2e%2E/api/x', 'b /api/x'],
    ['//api/./x', 'b //api/./x'],
    ['/%61pi/a%2fb?%61%2f%', 'b /%61pi/a%2fb?%61%2f%'],
    ['/../api', 400],
    ['/.well-known/x?100%', 'a /.well-known/x?100%'],
    ['/img/..%2fapi/x', 400],
    ['/img/..;/api/x', 400],
    ['/%%36%31pi', 400],
    [`/${'x'.repeat(9000)}`, 414],
  ] as const) {
    const { echo, status } = await get('shop.test', path);
    t.equal(echo ? `${echo.backend} ${echo.url}` : status, expected, path.slice(0, 30));
  }
});

t.test(
  'haproxy: HTTP/1.1 and HTTP/2 carry large headers and bodies, with and without TLS',
  async (t) => {
    const call = {
      method: 'POST',
      headers: { cookie: 'x'.repeat(32_768) },
      body: Buffer.alloc(5e6),
      ca,
    };
    for (const url of [
      `http://shop.test:${HTTP}`,
      `https://shop.test:${HTTPS}`,
      `https://shop.test:${MIXED}`,
    ]) {
      for (const protocol of ['http1', 'h2'] as const) {
        const { echo } = await ask(LOOPBACK, url, { ...call, protocol });
        const got = [echo?.bodyBytes, echo?.headers['cookie']?.length, echo?.headers['x-real-ip']];
        t.same(got, [5e6, 32_768, LOOPBACK], `${protocol} ${url}`);
      }
    }
  },
);

t.test('haproxy: gRPC has its trailers, events arrive at once, WebSockets open', async (t) => {
  t.equal((await get('grpc.test', '/S/M', { protocol: 'grpc' })).headers['grpc-status'], '7');
  const events = await connect(LOOPBACK, `http://live.test:${HTTP}`);
  events.write('GET / HTTP/1.1\r\nHost: live.test\r\n\r\n');
  t.match(String(await once(events, 'data')), /data: first/);
  events.destroy();

  const socket = new WebSocket(`ws://${LOOPBACK}:${HTTP}`, { headers: { host: 'live.test' } });
  t.equal(String((await once(socket, 'message'))[0]), 'welcome');
  socket.terminate();

  const session = http2.connect(`http://${LOOPBACK}:${HTTP}`);
  await once(session, 'remoteSettings');
  const stream = session.request({
    ':method': 'CONNECT',
    ':protocol': 'websocket',
    ':authority': 'live.test',
    ':path': '/',
    'sec-websocket-version': '13',
  });
  t.match(String(await once(stream, 'data')), /welcome$/, 'over HTTP/2');
  session.destroy();
});

t.test('haproxy: a backend with TLS is verified by CA and name', async (t) => {
  t.equal((await get('unverified.test')).echo?.backend, 'secure');
  t.match((await get('verified.test')).echo, { version: '2.0', serverName: 'inner.test' });
  for (const host of ['wrong-name.test', 'wrong-ca.test', 'system-ca.test']) {
    t.equal((await get(host)).status, 503, host);
  }
});

t.test('haproxy: a certificate serves only the names of its server name', async (t) => {
  for (const [name, expected] of [
    ['shop.test', 'shop.test'],
    ['x.shop.test', '*.shop.test'],
    ['x.y.deep.shop.test', 'x.y.deep.shop.test'],
    ['a.test', 'Skein ingress default certificate'],
  ] as const) {
    const { certificate, status } = await ask(LOOPBACK, `https://${name}:${HTTPS}`);
    t.same([certificate?.subject.CN, status], [expected, 200], name);
  }
});

t.test('haproxy: only a strict server name answers 421 for the host of another', async (t) => {
  const status = async (serverName: string, host: string) =>
    (await ask(LOOPBACK, `https://${host}:${HTTPS}`, { serverName })).status;
  t.equal(await status('x.y.deep.shop.test', 'shop.test'), 421);
  t.equal(await status('x.y.deep.shop.test', 'z.deep.shop.test'), 200);
  t.equal(await status('x.y.deep.shop.test', 'unknown.test'), 404);
  t.equal(await status('shop.test', 'x.shop.test'), 200);
});

t.test('haproxy: TLS streams pass through or terminate by server name', async (t) => {
  t.equal(await askStream(LOOPBACK, `tls://pass.test:${MIXED}`, { ca }), 'tls:hello');
  t.equal(await askStream(LOOPBACK, `tls://end.test:${MIXED}`, { ca }), 'one:hello');
  t.equal(await askStream(LOOPBACK, `tls://again.test:${MIXED}`, { ca }), 'tls:hello');
  const withoutName = await ask(LOOPBACK, `https://a.test:${MIXED}`, { serverName: '' });
  t.equal(withoutName.echo?.backend, 'a');
});

t.test(
  'haproxy: TCP streams are shared by weight, and an invalid target closes its share',
  async (t) => {
    const counts: Record<string, number> = {};
    for (let count = 0; count < 500; count++) {
      const answer = await askStream(LOOPBACK, `tcp://x:${TCP}`).catch(() => 'closed');
      counts[answer] = (counts[answer] ?? 0) + 1;
    }
    // More than five standard deviations.
    for (const [answer, expected] of [
      ['one:hello', 300],
      ['two:hello', 100],
      ['closed', 100],
    ] as const) {
      t.ok(Math.abs((counts[answer] ?? 0) - expected) < 60, `${answer}: ${counts[answer]}`);
    }
  },
);

t.test("haproxy: the PROXY protocol carries the client's address in and out", async (t) => {
  const dump = await exchange(PROXIED, 'PROXY TCP4 192.0.2.7 192.0.2.8 4660 1\r\nhello');
  t.match(dump, /^0d0a0d0a000d0a515549540a2111000cc0000207c000020812341538/);
  t.equal(await exchange(PROXIED, 'hello, without a header\r\n'), '');
});

t.test('haproxy: X-Forwarded-* headers are believed only from the named proxies', async (t) => {
  const headers = {
    'x-forwarded-for': '198.51.100.1, 192.0.2.7, 10.1.1.1',
    'x-real-ip': '198.51.100.1',
    'x-forwarded-proto': 'https',
    'x-forwarded-host': 'front.test',
    'x-forwarded-port': '8443',
    forwarded: 'for=198.51.100.1',
    'ssl-client-verify': 'SUCCESS',
  };
  const direct = (await get('a.test', '/', { headers })).echo?.headers;
  t.has(direct, {
    'x-forwarded-for': LOOPBACK,
    'x-real-ip': LOOPBACK,
    'x-forwarded-proto': 'http',
    'x-forwarded-host': `a.test:${HTTP}`,
    'x-forwarded-port': '80',
    forwarded: undefined,
    'ssl-client-verify': undefined,
  });
  t.match(direct?.['x-request-id'], /^[0-9a-f-]{36}$/);
  const behind = await ask(LOOPBACK, `http://a.test:${BEHIND}`, { headers });
  t.has(behind.echo?.headers, {
    ...headers,
    'x-scheme': 'https',
    'x-forwarded-for': '192.0.2.7',
    'x-real-ip': '192.0.2.7',
  });
  const odd = { api_key: '1', x_real_ip: '1' };
  const kept = await ask(LOOPBACK, `http://a.test:${BEHIND}`, { headers: odd });
  t.has(kept.echo?.headers, { api_key: '1', x_real_ip: undefined }, 'with keepsUnderscores');
  const upgrade = { connection: 'upgrade', upgrade: 'h2c' };
  const upgraded = await get('a.test', '/', { headers: upgrade });
  t.same(
    [upgraded.status, upgraded.echo?.headers['upgrade']],
    [200, undefined],
    'no tunnel by h2c',
  );
});

t.test('haproxy: malformed requests are refused and reach no backend', async (t) => {
  seen.length = 0;
  const head = 'POST /bad HTTP/1.1\r\nHost: a.test\r\nConnection: close\r\n';
  for (const [name, request] of Object.entries({
    'a comma in a name': `${head}a,b: 1\r\n\r\n`,
    'a NUL in a name': `${head}a\0b: 1\r\n\r\n`,
    'a name other than ASCII': `${head}ü: 1\r\n\r\n`,
    'a fragment in the path': `${head.replace('/bad', '/bad#x')}\r\n`,
    'an unknown version': `${head.replace('1.1', '1.1.1')}\r\n`,
    'two lengths': `${head}Content-Length: 1\r\nContent-Length: 2\r\n\r\nxx`,
    'a signed length': `${head}Content-Length: +1\r\n\r\nx`,
    'an empty length': `${head}Content-Length:\r\n\r\n`,
    'a space before the colon': `${head}Transfer-Encoding : chunked\r\n\r\n0\r\n\r\n`,
    'an unknown coding': `${head}Transfer-Encoding: xchunked\r\n\r\n0\r\n\r\n`,
    'a bad chunk size': `${head}Transfer-Encoding: chunked\r\n\r\n-1\r\n\r\n`,
    'an empty header name': `${head}: x\r\n\r\n`,
    'a NUL in a value': `${head}X: a\0b\r\n\r\n`,
    'a control character in the path': 'GET /bad\x01 HTTP/1.1\r\nHost: a.test\r\n\r\n',
    'two hosts': `${head}Host: shop.test\r\n\r\n`,
    'a list of hosts': 'GET /bad HTTP/1.0\r\nHost: a.test:80, shop.test\r\n\r\n',
    'another host in the target': `${head.replace('/bad', 'http://shop.test/bad')}\r\n`,
    'a tunnel': 'CONNECT a.test:80 HTTP/1.0\r\nHost: a.test:80\r\n\r\n',
    'oversized headers': `${head}X: ${'x'.repeat(50_000)}\r\n\r\n`,
  })) {
    t.match(await exchange(HTTP, request), /^(HTTP\/1\.1 (400|431|501) |$)/, name);
  }
  t.match(await slowHeaders, /^HTTP\/1\.1 408 /, 'slow headers');
  t.match(await slowBody, /^HTTP\/1\.1 408 /, 'a slow body');
  t.same(seen, []);
  const both = 'Content-Length: 40\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n';
  const hidden = 'GET /hidden HTTP/1.1\r\nHost: a.test\r\n\r\n';
  await exchange(HTTP, `POST /both HTTP/1.1\r\nHost: a.test\r\n${both}${hidden}`);
  t.notOk(seen.includes('/hidden'), 'a length and a coding end the connection');
  await exchange(
    HTTP,
    `POST /both HTTP/1.1\r\nHost: a.test\r\nContent-Length : 40\r\n\r\n${hidden}`,
  );
  t.notOk(seen.includes('/hidden'), 'a malformed name ends it too');
  for (const rest of ['HTTPP/1.1', 'HTTP/1.1\r\nA: 1\x002']) {
    const answer = await exchange(
      HTTP,
      `GET / ${rest}\r\nHost: a.test\r\nConnection: close\r\n\r\n`,
    );
    t.match(answer, /\r\n400 Bad Request\n$/, `the proxy itself refuses ${JSON.stringify(rest)}`);
  }
  await exchange(HTTP, 'GET http://A.test:80/whole?q HTTP/1.0\r\nHost: a.test\r\n\r\n');
  t.equal(seen.at(-1), '/whole?q', 'a URL of the same host arrives as its path');
});

t.test('haproxy: every line of the access log is JSON, and a full file is rotated', async (t) => {
  await get('a.test', '/"quoted"\\?secret', { headers: { 'x-request-id': 'last"\xff' } });
  const log = await waitUntil('the line', async () => {
    const content = await readFile(accessLog, 'utf8');
    return content.includes('"last') && content.endsWith('\n') && content;
  });
  const lines = log
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const rotated = (await readFile(`${accessLog}.1`)).subarray(OLD_LOG_BYTES);
  t.match(JSON.parse(rotated.toString()), { time: String }, 'no line is split');
  t.match(lines.at(-1), {
    time: /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/,
    client: LOOPBACK,
    host: 'a.test',
    method: 'GET',
    path: /^\/"quoted"\\$/,
    status: 200,
    source: 'Ingress/shop/web',
    endpoint: `${LOOPBACK}:${a.backend?.port}`,
    requestId: 'last"\xff',
  });
  t.ok(
    lines.some(({ status }) => status === 408) && lines.some(({ host }) => host === 'pass.test'),
  );
});

t.test('haproxy: metrics count the responses of each Service port', async (t) => {
  const labels = `namespace="shop",service="a",port="${a.backend?.port}"`;
  const value = async (series: string) =>
    Number((await proxy.metrics()).split(`\nskein_ingress_${series} `)[1]?.split('\n')[0]);
  const series = `backend_responses_total{${labels},code="2xx"}`;
  const before = await value(series);
  await get('a.test');
  await waitUntil('the count', async () => (await value(series)) === before + 1);
  t.equal(await value(`backend_endpoints_up{${labels}}`), 1);
  t.notMatch(await proxy.metrics(), /NaN/);
});
