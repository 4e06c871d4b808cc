/** However a request ends, the server releases its slot and stream, and restores TCP limits. */

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { type ClientHttp2Session, constants, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { READER_PATIENCE_MS, UNACKNOWLEDGED_MS } from '../../../src/api/http/paused-readers.ts';
import { koffi } from '../../../src/lib/linux/ffi.ts';
import { until } from '../../support/until.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { flundersIn, startAggregation } from '../aggregation/fixture.ts';
import { listen, podOn } from '../proxy/fake-pod.ts';
import { POD, scriptedPod } from '../streams/scripted-node.ts';
import { type Harness, type HarnessOptions, startServer } from './harness.ts';
import { type Http2Client, http2Client } from './http2-client.ts';

const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
/** Long-running requests that another server answers. */
const PROXIED = { pod: `${POD}/proxy/`, aggregated: `${flundersIn('default')}?watch=1` };
const CHUNK = Buffer.alloc(64 * 1024);
const IPPROTO_TCP = 6;
const TCP_USER_TIMEOUT = 18;

function clientOf(t: Test, { url, authority, admin }: Harness): Http2Client {
  const identity = { cert: admin.certificatePem, key: admin.keyPem };
  const client = http2Client(url, { ca: authority.certificatePem, ...identity });
  t.teardown(() => client.session.destroy());
  return client;
}

/** The messages of one of Node's diagnostics channels, from now on. */
function collect<Message>(t: Test, channel: string): readonly Message[] {
  const messages: Message[] = [];
  const onMessage = (message: unknown) => void messages.push(message as Message);
  subscribe(channel, onMessage);
  t.teardown(() => unsubscribe(channel, onMessage));
  return messages;
}

function isIdle(api: Harness): boolean {
  const lines = [...api.metrics.instruments('kubelet').text()].join('').split('\n');
  return lines.includes('apiserver_current_inflight_requests 0');
}

/** A pod and an aggregated server, which both answer with `respond`. */
async function startProxied(
  t: Test,
  respond: RequestListener,
  options: HarnessOptions = {},
): Promise<Harness> {
  const ports = new Map([[80, await listen(t, createServer(respond))]]);
  const started = await startAggregation(t, { streamsFor: () => podOn(ports), ...options });
  await started.register();
  started.backend.fault = (request, response) =>
    request.url?.includes('flunders') ? respond(request, response) : response.end('{}');
  await started.api.create('/api/v1/namespaces/default/pods', {
    metadata: { name: 'one' },
    spec: { nodeName: 'n1', containers: [{ name: 'app', image: 'x' }] },
  });
  return started.api;
}

function userTimeoutOf(socket: Socket): number {
  const getOption = koffi
    .load('libc.so.6')
    .func('int getsockopt(int fd, int level, int name, void *value, void *bytes)');
  const { _handle: handle } = socket as Socket & { readonly _handle: { readonly fd: number } };
  const value = new Uint32Array(1);
  if (getOption(handle.fd, IPPROTO_TCP, TCP_USER_TIMEOUT, value, Uint32Array.of(4)) !== 0) {
    throw new Error('getsockopt failed');
  }
  return value[0] ?? 0;
}

/** Resolves when the server has handled what the client sent so far, and its replies to pings. */
async function roundTrips(session: ClientHttp2Session): Promise<void> {
  for (let round = 0; round < 3; round++) await new Promise((resolve) => session.ping(resolve));
}

t.test('http2: HEAD of a streamed body ends at once', async (t) => {
  // The clock stands still, so no deadline releases a request.
  const api = await startServer(t, { clock: new VirtualClock(Date.now()) });
  await api.createNamespace();
  await api.create(CONFIG_MAPS, { metadata: { name: 'large' }, data: { a: 'x'.repeat(500_000) } });
  const { open } = clientOf(t, api);
  for (const path of [`${CONFIG_MAPS}?watch=1`, CONFIG_MAPS, '/openapi/v3/api/v1']) {
    const { statusCode } = await open({ method: 'HEAD', path, headers: {} });
    await until(() => isIdle(api), `the release of ${path}`, { deadlineMs: 10_000 });
    t.equal(statusCode, 200, path);
  }
});

t.test('http2: HEAD of a log or a proxy releases the pod', async (t) => {
  const pod = await scriptedPod(t, 'local');
  const { session } = clientOf(t, pod.server);
  for (const path of [`${POD}/log?follow=1`, `${POD}/proxy/`]) {
    const stream = session.request({ ':method': 'HEAD', ':path': path });
    const script = await pod.next();
    stream.close(constants.NGHTTP2_CANCEL);
    await until(() => isIdle(pod.server), `the release of ${path}`);
    t.equal(script.isAborted, true, path);
  }
});

t.test('http2: an empty body may end before the server reads it', async (t) => {
  const api = await startProxied(t, (request, response) => {
    request.resume().once('end', () => response.end());
  });
  const { session } = clientOf(t, api);
  const { authenticator } = api;
  const { authenticate } = authenticator;
  authenticator.authenticate = async (request) => {
    await roundTrips(session);
    return authenticate(request);
  };
  const post = async (path: string) => {
    const stream = session.request({ ':method': 'POST', ':path': path }, { endStream: false });
    const [headers] = await once(stream.end(), 'response');
    return headers[':status'];
  };
  t.equal(await post(CONFIG_MAPS), 400, 'the body is no JSON');
  for (const path of Object.values(PROXIED)) t.equal(await post(path), 200, path);
});

for (const [name, path] of Object.entries(PROXIED)) {
  t.test(`http2: an upload that is reset does not reach its end: ${name}`, async (t) => {
    const begun = Promise.withResolvers<void>();
    const closed = Promise.withResolvers<boolean>();
    const api = await startProxied(t, (request) => {
      request.once('data', begun.resolve).once('close', () => closed.resolve(request.complete));
    });
    const stream = clientOf(t, api).session.request({ ':method': 'POST', ':path': path });
    stream.write('a part');
    await begun.promise;
    stream.destroy();
    t.equal(await closed.promise, false);
  });

  t.test(`http2: an upload that is answered early releases its stream: ${name}`, async (t) => {
    const api = await startProxied(t, (_request, response) => response.writeHead(403).end('no'));
    const streams = collect<{ stream: ServerHttp2Stream }>(t, 'http2.server.stream.created');
    const { session } = clientOf(t, api);
    // Within the stream's flow-control window, and beyond it.
    for (const bytes of [900_000, 16_000_000]) {
      const stream = session.request({ ':method': 'POST', ':path': path }).resume();
      let code: unknown;
      stream.once('response', (headers) => {
        code = headers[':status'];
      });
      stream.end(Buffer.alloc(bytes));
      await until(() => stream.closed && streams.every((one) => one.stream.destroyed));
      // The reset of a server that closes with unread data can overtake its response.
      t.match(String(code), /^(403|503)$/, `${bytes} bytes`);
    }
  });

  t.test(`a client that reads nothing for an hour is disconnected: ${name}`, async (t) => {
    const clock = new VirtualClock(Date.now());
    let isClosed = false;
    const flood: RequestListener = (_request, response) => {
      const write = () => response.write(CHUNK);
      response.on('drain', write).once('close', () => (isClosed = true));
      write();
    };
    const api = await startProxied(t, flood, { clock });
    const { open } = clientOf(t, api);
    const answer = await open({ method: 'GET', path, headers: {} });
    const failed = once(answer, 'error');
    await until(() => {
      clock.advance(READER_PATIENCE_MS);
      return isClosed;
    });
    t.match(await failed, [{ code: 'ERR_HTTP2_STREAM_ERROR' }]);
  });
}

t.test('http2: the TCP user timeout returns after the last log of a connection', async (t) => {
  const pod = await scriptedPod(t, 'local');
  const accepted = collect<{ socket: Socket }>(t, 'net.server.socket');
  const { open, session } = clientOf(t, pod.server);
  const log = { method: 'GET', path: `${POD}/log`, headers: {} };
  const [first, second] = [await open(log), await open(log)];
  const timeouts = () => accepted.map(({ socket }) => userTimeoutOf(socket));
  (await pod.next()).output.end();
  await text(first);
  await roundTrips(session);
  t.same(timeouts(), [0]);
  second.close(constants.NGHTTP2_CANCEL);
  await roundTrips(session);
  t.same(timeouts(), [UNACKNOWLEDGED_MS]);
});

t.test('http2: of many logs that end at once, each is followed by a ping', async (t) => {
  const pod = await scriptedPod(t, 'local');
  const { open, session } = clientOf(t, pod.server);
  const log = { method: 'GET', path: `${POD}/log`, headers: {} };
  const logs = await Promise.all(Array.from({ length: 20 }, () => open(log)));
  let pings = 0;
  session.on('ping', () => pings++);
  for (const one of logs) one.close(constants.NGHTTP2_CANCEL);
  await roundTrips(session);
  t.equal(pings, logs.length);
});

t.test('HTTP/1.1: the TCP user timeout returns with the request after a log', async (t) => {
  const pod = await scriptedPod(t, 'local');
  const started = collect<{ socket: Socket }>(t, 'http.server.request.start');
  const timeouts = () => started.map(({ socket }) => userTimeoutOf(socket));
  const log = await pod.server.open(`${POD}/log`);
  (await pod.next()).output.end();
  await text(log);
  t.same(timeouts(), [0], 'the server cannot know yet that the client has read the end');
  await pod.server.ask('/version');
  t.same(timeouts(), [UNACKNOWLEDGED_MS, UNACKNOWLEDGED_MS]);
});
