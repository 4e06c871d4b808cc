/** An HTTP/2 connection stays usable however its requests end, or it ends itself. */

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import {
  type ClientHttp2Session,
  connect,
  constants,
  type Http2ServerResponse,
  type ServerHttp2Stream,
} from 'node:http2';
import { type AddressInfo, createConnection, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';
import t, { type Test } from 'tap';
import { readBody } from '../../../src/api/http/body.ts';
import { Http2Connections } from '../../../src/api/http/http2.ts';
import { PROTOBUF } from '../../../src/api/http/negotiate.ts';
import { READER_PATIENCE_MS } from '../../../src/api/http/paused-readers.ts';
import { sendText } from '../../../src/api/http/respond.ts';
import { until } from '../../support/until.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { startServer } from './harness.ts';
import { http2Client } from './http2-client.ts';

/** More than a connection may have open at a time. */
const REQUESTS = 260;
const LARGE = Buffer.alloc(16 * 1024 * 1024);
/** This many large bodies are more than a connection may hold. */
const LARGE_BODIES = 20;
const IDLE_MS = 1000;
/** Cancellations that are allowed only if they are spread over half a minute. */
const FLOOD = 30_000;

/** `/` has an empty response; `respond` writes all others. */
async function connectTo(
  t: Test,
  respond: (response: ServerResponse) => void,
  { clock = new VirtualClock(), refusals = [] as unknown[] } = {},
): Promise<ClientHttp2Session> {
  const connections = new Http2Connections({
    logRefusal: (refusal) => void refusals.push(refusal),
    idleMs: IDLE_MS,
    clock,
    onRequest: (request, response) => (request.url === '/' ? response.end() : respond(response)),
  });
  const listener = createServer({ noDelay: true }, (socket) =>
    connections.serve(socket as TLSSocket),
  );
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const session = connect(`http://127.0.0.1:${(listener.address() as AddressInfo).port}`);
  session.on('error', () => undefined);
  t.teardown(() => {
    session.destroy();
    listener.close();
  });
  return session;
}

/** Waits for the head of a response, then resets its stream with `code`. */
async function abandon(session: ClientHttp2Session, code: number): Promise<void> {
  const stream = session.request({ ':path': '/abandoned' });
  await once(stream, 'response');
  stream.close(code);
}

t.test('http2: empty lists in protobuf do not use up the streams of a connection', async (t) => {
  const server = await startServer(t);
  const { certificatePem: cert, keyPem: key } = server.admin;
  const ca = server.authority.certificatePem;
  const { open, session } = http2Client(server.url, { ca, cert, key });
  t.teardown(() => session.destroy());
  const list = { method: 'GET', path: '/api/v1/pods', headers: { accept: PROTOBUF } };
  let complete = 0;
  for (let sent = 0; sent < REQUESTS; sent++) {
    const answer = await open(list);
    const { length } = Buffer.concat(await answer.toArray());
    if (answer.statusCode === 200 && answer.headers['content-length'] === `${length}`) complete++;
  }
  t.equal(complete, REQUESTS);
});

t.test(
  'http2: a stream is released if it is reset without an error in its last write',
  async (t) => {
    const streams: ServerHttp2Stream[] = [];
    const onCreated = (message: unknown) =>
      streams.push((message as { stream: ServerHttp2Stream }).stream);
    subscribe('http2.server.stream.created', onCreated);
    t.teardown(() => unsubscribe('http2.server.stream.created', onCreated));
    const session = await connectTo(t, (response) => response.end(LARGE));
    await abandon(session, constants.NGHTTP2_NO_ERROR);
    for (let round = 0; round < 2; round++) {
      await once(session.request({ ':path': '/' }).resume(), 'close');
    }
    t.equal(streams[0]?.destroyed, true);
  },
);

t.test('http2: a response that is cut short ends with an error code', async (t) => {
  const ways: Record<string, (response: ServerResponse) => void> = {
    'while it is written': (response) => response.write(LARGE),
    'after its last write': (response) => response.end(LARGE),
  };
  for (const [when, write] of Object.entries(ways)) {
    const responses: ServerResponse[] = [];
    const session = await connectTo(t, (response) => {
      responses.push(response);
      write(response);
    });
    const stream = session.request({ ':path': '/large' }).on('error', () => undefined);
    await once(stream, 'response');
    responses[0]?.destroy();
    await new Promise((resolve) => stream.resume().once('close', resolve));
    t.equal(stream.rstCode, constants.NGHTTP2_INTERNAL_ERROR, when);
  }
});

t.test('http2: a client may cancel hundreds of watches every second', async (t) => {
  const session = await connectTo(t, (response) => response.write('{}'));
  const [rounds, watches, roundMs] = [20, 100, 200];
  for (let round = 0; round < rounds && !session.destroyed; round++) {
    const cancel = () => abandon(session, constants.NGHTTP2_CANCEL);
    // The library measures the rate by the machine's clock.
    await Promise.all([delay(roundMs), ...Array.from({ length: watches }, cancel)]);
  }
  const [{ ':status': status }] = await once(session.request({ ':path': '/' }), 'response');
  t.equal(status, 200);
});

t.test('http2: a flood of cancellations ends the connection', async (t) => {
  const refusals: unknown[] = [];
  const session = await connectTo(t, (response) => response.write('{}'), { refusals });
  const closed = new Promise((resolve) => session.once('close', resolve));
  const open = () => session.request({ ':path': '/flood' }).on('error', () => undefined);
  for (let sent = 0; sent < FLOOD && !session.closed && !session.destroyed; ) {
    const streams = Array.from({ length: 100 }, open);
    sent += streams.length;
    const answered = streams.map((stream) => new Promise((done) => stream.once('response', done)));
    await Promise.race([closed, Promise.all(answered)]);
    for (const stream of streams) stream.close(constants.NGHTTP2_CANCEL);
  }
  t.ok(session.closed || session.destroyed);
  await until(() => refusals.length > 0, 'a log entry');
  t.match(refusals, [{ problem: /cancelled more than 1000 requests/ }]);
});

t.test('http2: a connection is retired before cancelled responses use up its memory', async (t) => {
  const session = await connectTo(t, (response) => response.end(LARGE));
  let goawayCode: number | undefined;
  session.once('goaway', (code) => {
    goawayCode = code;
  });
  for (let sent = 0; sent < LARGE_BODIES && goawayCode === undefined; sent++) {
    await abandon(session, constants.NGHTTP2_CANCEL);
    // The second round trip starts after the server has handled the reset.
    for (let round = 0; round < 2 && goawayCode === undefined; round++) {
      await new Promise((resolve) => session.ping(resolve));
    }
  }
  t.equal(goawayCode, constants.NGHTTP2_NO_ERROR);
});

t.test('http2: a connection that refuses every request ends', async (t) => {
  const session = await connectTo(t, (response) => {
    response.cork();
    for (let part = 0; part < LARGE_BODIES; part++) response.write(LARGE);
    response.uncork();
  });
  const unread = session.request({ ':path': '/unread' }).on('error', () => undefined);
  await once(unread, 'response');
  const codes: (number | undefined)[] = [];
  while (!session.closed && !session.destroyed && codes.length < REQUESTS) {
    const stream = session.request({ ':path': '/' }).on('error', () => undefined);
    await new Promise((resolve) => stream.resume().once('close', resolve));
    codes.push(stream.rstCode);
  }
  t.equal(codes[0], constants.NGHTTP2_ENHANCE_YOUR_CALM);
  t.ok(session.closed || session.destroyed);
});

t.test('http2: a client at the limit keeps its connection when it replaces streams', async (t) => {
  const session = await connectTo(t, (response) => void response.writeHead(200));
  await once(session, 'remoteSettings');
  const open = () => session.request({ ':path': '/quiet' }).on('error', () => undefined);
  const streams = Array.from({ length: session.remoteSettings.maxConcurrentStreams ?? 0 }, open);
  await Promise.all(streams.map((stream) => once(stream, 'response')));
  const [kept, ...cancelled] = streams;
  // These wait in the client, which sends them in one write with the cancellations.
  const replacements = cancelled.map(open);
  for (const stream of cancelled) stream.close(constants.NGHTTP2_CANCEL);
  await Promise.all(
    replacements.map(
      (stream) => new Promise((resolve) => stream.once('response', resolve).once('close', resolve)),
    ),
  );
  t.same([session.destroyed, kept?.closed], [false, false]);
});

t.test('http2: a connection that was in use at its first timeout closes when idle', async (t) => {
  const clock = new VirtualClock();
  const closed = Promise.withResolvers<void>();
  const respond = (response: ServerResponse) =>
    void response.writeHead(200).once('close', closed.resolve);
  const session = await connectTo(t, respond, { clock });
  const quiet = session.request({ ':path': '/quiet' });
  await once(quiet, 'response');
  clock.advance(1.5 * IDLE_MS);
  quiet.close(constants.NGHTTP2_CANCEL);
  await closed.promise;
  clock.advance(IDLE_MS - 1);
  await new Promise((resolve) => session.ping(resolve));
  t.notOk(session.closed, 'the idle time counts from the end of the last stream');
  clock.advance(1);
  await t.resolves(until(() => session.destroyed));
});

t.test('http2: an idle connection that does not finish closing is destroyed', async (t) => {
  const clock = new VirtualClock();
  const options = {
    idleMs: IDLE_MS,
    clock,
    logRefusal: () => undefined,
    onRequest: () => undefined,
  };
  const listener = createServer();
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const { port } = listener.address() as AddressInfo;
  const client = createConnection({ host: '127.0.0.1', port, allowHalfOpen: true }).resume();
  t.teardown(() => {
    client.destroy();
    listener.close();
  });
  const [socket] = await once(listener, 'connection');
  new Http2Connections(options).serve(socket);
  await once(client, 'data');
  clock.advance(IDLE_MS);
  await once(client, 'end');
  clock.advance(READER_PATIENCE_MS - 1);
  t.notOk(socket.destroyed, 'a paused client may still read the end of a log');
  clock.advance(1);
  t.ok(socket.destroyed);
});

// If this fails with a new version of Node, `destroyStream` in http2.ts may have lost its purpose.
t.test('http2: Node creates no error for a write that has been answered', async (t) => {
  const errors: Promise<unknown>[] = [];
  const session = await connectTo(t, async (response) => {
    await readBody(response.req);
    sendText(response, 201, 'created');
    const { stream } = response as unknown as Http2ServerResponse;
    // This callback gets the error that Node otherwise creates for nobody.
    errors.push(new Promise((resolve) => stream.end(resolve)));
  });
  for (let count = 0; count < 2; count++) {
    const stream = session.request({ ':method': 'POST', ':path': '/write' }).end('body');
    t.equal(await text(stream), 'created');
    t.equal(stream.rstCode, constants.NGHTTP2_NO_ERROR);
  }
  const [first, second] = await Promise.all(errors);
  t.type(first, Error);
  t.equal(first, second);
});
