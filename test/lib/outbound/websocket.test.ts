import { once } from 'node:events';
import type { RequestListener } from 'node:http';
import { createServer } from 'node:https';
import t, { type Test } from 'tap';
import { type WebSocket, WebSocketServer } from 'ws';
import { openWebSocket } from '../../../src/lib/outbound/websocket.ts';
import { PingInterval } from '../../../src/lib/outbound/websocket-keep-alive.ts';
import { createAuthority } from '../../../src/lib/x509.ts';
import { listen, serveTls, startProxy } from '../../support/outbound.ts';
import { until } from '../../support/until.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const USUAL_MS = new PingInterval().ms;

function optionsFor(port: number, proxy?: string) {
  const target = { host: proxy ? 'hub.test' : '127.0.0.1', port, path: '/link' };
  const own = { pings: new PingInterval(), clock: new VirtualClock() };
  const { signal } = new AbortController();
  return { ...target, ...own, proxy: proxy ? new URL(proxy) : undefined, signal };
}

async function serveWebSockets(t: Test) {
  const { certificatePem: cert, keyPem: key } = await createAuthority();
  const server = createServer({ cert, key });
  const webSockets = new WebSocketServer({ server });
  const options = optionsFor((await listen(t, server)).port);
  const open = async () => {
    const accepted = once(webSockets, 'connection');
    const { stream } = await openWebSocket(options);
    const [peer] = (await accepted) as [WebSocket];
    return { stream: stream.resume(), peer };
  };
  return { ...options, open };
}

t.test('websocket: a refused upgrade names the hop that has refused it', async (t) => {
  let answer: RequestListener = (_, response) => response.writeHead(426).end();
  const port = await serveTls(t, await createAuthority(), (...call) => answer(...call));
  const { url } = await startProxy(t);
  const stripped = { hop: 'proxy', message: /^the proxy .* http_upgrade_request_protocols/ };
  await t.rejects(openWebSocket(optionsFor(port, url)), stripped);
  await t.rejects(openWebSocket(optionsFor(port)), { hop: 'server', message: /reverse proxy/ });
  answer = (_, response) => response.writeHead(404).end('no such site');
  const message = /^hub.test:\d+ \(through the proxy .*\) answered 404 Not Found \(no such site\)/;
  await t.rejects(openWebSocket(optionsFor(port, url)), { hop: 'server', message });
  answer = (request) => request.socket.destroy();
  await t.rejects(openWebSocket(optionsFor(port, url)), {
    hop: 'server',
    message: /cannot be reached/,
  });
});

t.test('websocket: a silent connection is pinged, and one with traffic is not', async (t) => {
  const { open, clock } = await serveWebSockets(t);
  const { stream, peer } = await open();
  let pings = 0;
  peer.on('ping', () => pings++);
  for (let round = 0; round < 3; round++) {
    clock.advance(USUAL_MS - 1);
    // The server gets these bytes after any ping.
    stream.write('x');
    await once(peer, 'message');
    peer.send('y');
    await once(stream, 'data');
  }
  t.equal(pings, 0);
  clock.advance(USUAL_MS);
  await until(() => pings === 1);
});

t.test('websocket: short messages that arrive together take one buffer', async (t) => {
  const { stream, peer } = await (await serveWebSockets(t)).open();
  const buffers: Buffer[] = [];
  stream.on('data', (bytes: Buffer) => buffers.push(bytes));
  for (let count = 0; count < 1000; count++) peer.send('x');
  peer.close();
  await once(stream, 'close');
  t.equal(Buffer.concat(buffers).length, 1000);
  t.ok(buffers.length < 100, `${buffers.length} buffers`);
});

t.test('websocket: two cuts after silence shorten the interval, our own ends do not', async (t) => {
  const { open, clock, pings } = await serveWebSockets(t);
  const endAfterSilence = async (by: 'us' | 'peer') => {
    const { stream, peer } = await open();
    clock.advance(9000);
    if (by === 'us') stream.destroy();
    else peer.terminate();
    await Promise.all([once(stream, 'close'), once(peer, 'close')]);
    return pings.ms;
  };
  t.equal(await endAfterSilence('us'), USUAL_MS);
  t.equal(await endAfterSilence('us'), USUAL_MS);
  t.equal(await endAfterSilence('peer'), USUAL_MS);
  t.equal(await endAfterSilence('peer'), 3000);
});

t.test('websocket: only two similar cuts in a row shorten the ping interval', async (t) => {
  const after = (...ends: (readonly [silentMs: number, survivedMs: number])[]) => {
    const interval = new PingInterval();
    for (const [silentMs, survivedMs] of ends) interval.noteEnd({ silentMs, survivedMs });
    return interval.ms;
  };
  t.equal(after([9000, 25_000], [9000, 25_000]), USUAL_MS, 'longer silences did no harm');
  t.equal(after([1000, 0], [1000, 0]), USUAL_MS, 'too short');
  t.equal(after([9000, 0], [9000, 25_000], [9000, 0]), USUAL_MS, 'not in a row');
  t.equal(after([5900, 0], [9000, 0]), USUAL_MS, 'silences that differ by more than 3 s');
  t.equal(after([9100, 0], [12_000, 0]), 4000, 'silences that differ by less than 3 s');
  t.ok(after([4950, 0], [4950, 0]) < 2000, 'after two cuts at 5 s, pings precede a cut at 2 s');
  t.equal(after([90_000, 0], [90_000, 0]), USUAL_MS, 'the interval never grows');
});
