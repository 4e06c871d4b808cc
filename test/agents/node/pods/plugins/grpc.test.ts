/** The gRPC client, against a server that writes each frame as the test says. */

import { execFile } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { getEventListeners, once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import {
  type ClientHttp2Stream,
  constants,
  createServer,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import { create, toBinary } from '@bufbuild/protobuf';
import t, { type Test } from 'tap';
import {
  DevicePlugin,
  ListAndWatchResponseSchema,
} from '../../../../../agents/node/pods/plugins/generated/device-plugin.generated.ts';
import { dialGrpc } from '../../../../../agents/node/pods/plugins/grpc.ts';
import { Code } from '../../../../../agents/node/pods/plugins/grpc-error.ts';
import { Content } from '../../../../../agents/node/pods/runtime/containerd/generated/content.generated.ts';

type Answer = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void;

const PLUGINS = new URL('../../../../../agents/node/pods/plugins/', import.meta.url).href;
const MESSAGE_BYTES_MAX = 200_000;
const HEAD = { ':status': 200, 'content-type': 'application/grpc' };
const EMPTY = Buffer.alloc(5);

async function serve(t: Test, answer: Answer) {
  const root = await mkdtemp(`${tmpdir()}/skein-grpc-`);
  const path = `${root}/s.sock`;
  const server = createServer().on('stream', (stream: ServerHttp2Stream, headers) => {
    stream.on('error', () => {}).resume();
    answer(stream, headers);
  });
  await once(server.listen({ path }), 'listening');
  const channel = dialGrpc(path, MESSAGE_BYTES_MAX);
  t.teardown(async () => {
    channel.close();
    server.close();
    await rm(root, { recursive: true });
  });
  return { path, channel, client: channel.client(DevicePlugin) };
}

function frameOf(ID: string): Buffer {
  const schema = ListAndWatchResponseSchema;
  const message = toBinary(schema, create(schema, { devices: [{ ID }] }));
  const frame = Buffer.concat([EMPTY, message]);
  frame.writeUInt32BE(message.length, 1);
  return frame;
}

/** Sends each piece in a frame of its own, and then the trailers. */
async function send(stream: ServerHttp2Stream, pieces: readonly Buffer[], status = '0') {
  stream.respond(HEAD, { waitForTrailers: true });
  stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': status }));
  for (const piece of pieces) await new Promise((resolve) => stream.write(piece, resolve));
  stream.end();
}

t.test('grpc: messages arrive whole and before the status, however they are cut', async (t) => {
  const ids = ['a', 'b'.repeat(150_000), '', 'c'];
  const bytes = Buffer.concat(ids.map(frameOf));
  for (const cuts of [[], [1, 4, 5, 6, 12, 13], [bytes.length - 1]]) {
    const pieces = [0, ...cuts].map((from, index) => bytes.subarray(from, cuts[index]));
    const { client } = await serve(t, (stream) => void send(stream, pieces, '10'));
    const seen: unknown[] = [];
    const read = async () => {
      for await (const { devices } of client.listAndWatch({})) {
        seen.push(devices[0]?.ID);
        await new Promise(setImmediate);
      }
    };
    await t.rejects(read(), { code: Code.Aborted, isFromServer: true });
    t.strictSame(seen, ids);
  }
});

t.test('grpc: only a status that the server sent is marked as its own', async (t) => {
  const only =
    (headers: object): Answer =>
    (stream) =>
      stream.respond({ ...HEAD, ...headers }, { endStream: true });
  const sends =
    (...pieces: Buffer[]): Answer =>
    (stream) =>
      void send(stream, pieces);
  const cases: readonly (readonly [Answer, Code, RegExp, isFromServer?: true])[] = [
    [only({ 'grpc-status': '5', 'grpc-message': 'no%20%C3%A4' }), Code.NotFound, /^no ä$/, true],
    [only({ 'grpc-status': '99' }), Code.Internal, /invalid grpc-status/],
    [only({ ':status': 404 }), Code.Unimplemented, /HTTP 404/],
    [only({ 'content-type': 'text/html' }), Code.Unknown, /content type text\/html/],
    [only({}), Code.Canceled, /before the status/],
    [sends(), Code.Unimplemented, /exactly one/],
    [sends(EMPTY, EMPTY), Code.Unimplemented, /exactly one/],
    [sends(frameOf('a').subarray(0, -1)), Code.Internal, /incomplete/],
    [sends(Buffer.of(1, 0, 0, 0, 0)), Code.Internal, /compressed/],
    [sends(Buffer.of(0, 0, 0, 0, 1, 0x0a)), Code.Internal, /parse binary/],
    [sends(frameOf('a'.repeat(MESSAGE_BYTES_MAX))), Code.ResourceExhausted, /larger than/],
    [(stream) => stream.close(constants.NGHTTP2_INTERNAL_ERROR), Code.Internal, /INTERNAL_ERROR/],
    [(stream) => stream.session?.destroy(), Code.Canceled, /before the status/],
  ];
  for (const [answer, code, message, isFromServer = false] of cases) {
    const { client } = await serve(t, answer);
    await t.rejects(client.allocate({}), { code, message, isFromServer });
  }
});

t.test('grpc: a deadline, a signal, a closed channel and a left loop end the call', async (t) => {
  let arrival = Promise.withResolvers<{ headers: object; closed: Promise<void> }>();
  const { client, channel } = await serve(t, (stream, headers) => {
    stream.respond(HEAD);
    stream.write(EMPTY);
    arrival.resolve({ headers, closed: new Promise((resolve) => stream.once('close', resolve)) });
  });
  const nextArrival = () => {
    arrival = Promise.withResolvers();
    return arrival.promise;
  };
  for await (const _ of client.listAndWatch({})) break;
  await (await arrival.promise).closed;

  const stop = new AbortController();
  const options = { signal: stop.signal, timeoutMs: 300, headers: { space: 'a' } };
  const late = t.rejects(client.allocate({}, options), { code: Code.DeadlineExceeded });
  t.match((await nextArrival()).headers, { 'grpc-timeout': '300m', space: 'a' });
  await Promise.all([late, (await arrival.promise).closed]);
  t.strictSame(getEventListeners(stop.signal, 'abort'), []);

  for (const end of [() => stop.abort(), () => channel.close()]) {
    const call = client.allocate({}, stop.signal.aborted ? {} : { signal: stop.signal });
    const { closed } = await nextArrival();
    end();
    await Promise.all([t.rejects(call, { code: Code.Canceled }), closed]);
  }
  await t.rejects(client.allocate({}, { signal: stop.signal }), { code: Code.Canceled });
});

t.test('grpc: a stream of requests is no longer read once the server has refused it', async (t) => {
  const { channel } = await serve(t, (stream) => void send(stream.pause(), [], '6'));
  const released = Promise.withResolvers<number>();
  async function* requests() {
    let count = 0;
    try {
      for (; count < 100; count++) yield { data: new Uint8Array(1024 * 1024) };
    } finally {
      released.resolve(count);
    }
  }
  const answers = Array.fromAsync(channel.client(Content).write(requests()));
  await t.rejects(answers, { code: Code.AlreadyExists });
  t.ok((await released.promise) <= 1);
});

t.test('grpc: after a GOAWAY the open call finishes, and the next connects anew', async (t) => {
  const sessions = new Set<unknown>();
  const { client } = await serve(t, (stream) => {
    sessions.add(stream.session);
    stream.session?.close();
    void send(stream, [EMPTY]);
  });
  for (const _ of [1, 2]) await client.allocate({});
  t.equal(sessions.size, 2);
});

t.test('grpc: a connection is replaced before its stream ids run out', async (t) => {
  const sessions = new Set<unknown>();
  const { client } = await serve(t, (stream) => {
    sessions.add(stream.session);
    void send(stream, [EMPTY]);
  });
  const clientSessions: unknown[] = [];
  const note = (event: unknown) =>
    clientSessions.push((event as { stream: ClientHttp2Stream }).stream.session);
  subscribe('http2.client.stream.created', note);
  t.teardown(() => void unsubscribe('http2.client.stream.created', note));
  for (const _ of [1, 2]) await client.allocate({});
  t.equal(sessions.size, 1);
  (clientSessions[0] as { setNextStreamID(id: number): void }).setNextStreamID(2 ** 31 - 1);
  for (const _ of [1, 2]) await client.allocate({});
  t.equal(sessions.size, 2);
});

t.test('grpc: an idle channel lets the process end, and no call loads fetch', async (t) => {
  let calls = 0;
  const { path } = await serve(t, (stream) => void send(stream, [EMPTY], String(calls++)));
  const script = `
    const { dialGrpc } = await import('${PLUGINS}grpc.ts');
    const { DevicePlugin } = await import('${PLUGINS}generated/device-plugin.generated.ts');
    const client = dialGrpc('${path}').client(DevicePlugin);
    await client.allocate({});
    const { code } = await client.allocate({}).catch((error) => error);
    console.log(String(code), process.moduleLoadList.filter((name) => /undici/.test(name)).join());`;
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    script,
  ]);
  t.equal(stdout.trim(), String(Code.Canceled));
});
