/** Our muxer and Noise stream, with libp2p's libraries or hand-made frames at the other end. */

import { randomBytes } from 'node:crypto';
import { yamux } from '@chainsafe/libp2p-yamux';
import type { Stream } from '@libp2p/interface';
import t, { type Test } from 'tap';
import { Muxer, type MuxerOptions } from '../../src/mesh/muxer.ts';
import { RecordSplitter } from '../../src/mesh/record-splitter.ts';
import {
  connectionFrame,
  dataFrame,
  decodeFrame,
  FLAG,
  FRAME_TYPE,
  GO_AWAY,
  HEADER_BYTES,
  joinFrames,
  payloadBytesOf,
  windowUpdate,
  type YamuxFrame,
} from '../../src/mesh/yamux-frames.ts';
import { until } from '../support/until.ts';
import { VirtualClock } from '../support/virtual-clock.ts';
import { encryptedPair } from './plain-libp2p.ts';

const KIB = 1024;
const PING_ID = 77;

/** Resolves with all bytes of `stream` at its end. */
function readAll(stream: Stream): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  stream.addEventListener('message', ({ data }) => parts.push(data.subarray()));
  return new Promise((resolve) =>
    stream.addEventListener('end', () => resolve(Buffer.concat(parts))),
  );
}

/** Our muxer on the dialled side, and a peer that sends frames as they are. */
async function startRawPeer(t: Test, options: MuxerOptions = {}) {
  const { ours, theirs } = await encryptedPair(t);
  const clock = new VirtualClock();
  const muxer = new Muxer(ours, clock, options);
  const received: Uint8Array[] = [];
  muxer.addEventListener('stream', ({ detail }) =>
    detail.addEventListener('message', ({ data }) => received.push(data.subarray())),
  );
  const frames: YamuxFrame[] = [];
  const input = new RecordSplitter({ headerBytes: HEADER_BYTES, payloadBytesOf }, (...record) =>
    frames.push(decodeFrame(...record)),
  );
  theirs.addEventListener('message', ({ data }) => input.push(data.subarray()));
  /** Sends frames, and resolves with all frames that the muxer has sent since the last call. */
  const exchange = async (...sent: YamuxFrame[]) => {
    theirs.send(joinFrames([...sent, connectionFrame(FRAME_TYPE.ping, FLAG.syn, PING_ID)]));
    await until(() => frames.at(-1)?.length === PING_ID);
    return frames.splice(0).slice(0, -1);
  };
  return { muxer, clock, ours, theirs, received, exchange };
}

const data = (bytes: number) => dataFrame(1, 0, new Uint8Array(bytes));
const open = (stream = 1) => windowUpdate(stream, FLAG.syn, 0);

for (const role of ['initiator', 'responder'] as const) {
  t.test(`yamux: as the ${role}, we exchange streams with the libraries`, async (t) => {
    const { ours, theirs } = await encryptedPair(t, role);
    const muxer = new Muxer(ours, new VirtualClock());
    const library = yamux({ enableKeepAlive: false })().createStreamMuxer(theirs);
    for (const [opener, acceptor] of [
      [muxer, library],
      [library, muxer],
    ] as const) {
      const near: Stream = await opener.createStream();
      await until(() => acceptor.streams.length === 1);
      const far = acceptor.streams[0] as Stream;
      // Each is more than the widest window.
      const [there, back] = [randomBytes(1500 * KIB), randomBytes(1100 * KIB)];
      const arrived = Promise.all([readAll(far), readAll(near)]);
      near.send(there);
      far.send(back);
      await Promise.all([near.close(), far.close()]);
      t.ok(Buffer.concat(await arrived).equals(Buffer.concat([there, back])));
      await until(() => muxer.streams.length + library.streams.length === 0);
      const reset = await opener.createStream();
      await until(() => acceptor.streams.length === 1);
      acceptor.streams[0]?.abort(new Error('no interest'));
      await until(() => reset.status === 'reset');
    }
    await t.resolves(library.ping());
    await (role === 'initiator' ? muxer : library).close();
    await t.resolves(until(() => muxer.status === 'closed' && library.status === 'closed'));
  });
}

t.test('yamux: frames arrive whole, wherever the messages of Noise cut them', async (t) => {
  const text = (text: string) => dataFrame(1, FLAG.syn, Buffer.from(text));
  const pingAnswer = connectionFrame(FRAME_TYPE.ping, FLAG.ack, 7);
  const input = joinFrames([text('first'), pingAnswer, text(''), text('second')]);
  for (const step of [1, 5, 12, 13, 30, input.length]) {
    const { muxer, theirs, received } = await startRawPeer(t);
    for (let at = 0; at < input.length; at += step) theirs.send(input.subarray(at, at + step));
    await until(() => received.length === 2);
    const texts = received.map((bytes) => String(Buffer.from(bytes)));
    t.strictSame([texts, muxer.heldBytes], [['first', 'second'], 0], `${step} bytes each`);
  }
});

t.test('yamux: received bytes are granted in large steps, and not while paused', async (t) => {
  const { muxer, exchange } = await startRawPeer(t);
  const small = Array.from({ length: 7 }, () => data(9 * KIB));
  t.strictSame(await exchange(open(), ...small), []);
  t.strictSame(await exchange(data(KIB)), [windowUpdate(1, FLAG.ack, 64 * KIB)]);
  muxer.streams[0]?.pause();
  t.strictSame(await exchange(data(256 * KIB)), []);
  muxer.streams[0]?.resume();
  t.strictSame(await exchange(), [windowUpdate(1, 0, 256 * KIB)]);
});

t.test('yamux: bulk data is granted at once, so that the sender has all its window', async (t) => {
  const { exchange } = await startRawPeer(t);
  const grants = await exchange(open(), data(4), data(60 * KIB));
  t.strictSame(grants, [windowUpdate(1, FLAG.ack, 4 + 60 * KIB)]);
});

t.test('yamux: a window that is used within a few round trips grows, to its limit', async (t) => {
  const { muxer, clock, exchange } = await startRawPeer(t);
  await exchange(open());
  muxer.streams[0]?.send(new Uint8Array(9 * KIB));
  const ping = (await exchange()).find(({ type }) => type === FRAME_TYPE.ping);
  clock.advance(100);
  await exchange(connectionFrame(FRAME_TYPE.ping, FLAG.ack, ping?.length ?? -1));
  const growthAfter = async (ms: number) => {
    clock.advance(ms);
    const [grant] = await exchange(data(64 * KIB));
    return (grant?.length ?? 0) / KIB - 64;
  };
  const growths = [];
  for (const ms of [500, 300, 300, 300]) growths.push(await growthAfter(ms));
  t.strictSame(growths, [0, 256, 512, 0]);
});

t.test("yamux: a sender stays within the peer's window", async (t) => {
  const { muxer, exchange } = await startRawPeer(t);
  await exchange(open());
  const [stream] = muxer.streams;
  t.equal(stream?.send(new Uint8Array(300 * KIB)), false);
  t.equal(stream?.writeBufferLength, 44 * KIB);
  await exchange(windowUpdate(1, 0, 40 * KIB));
  t.equal(stream?.writeBufferLength, 4 * KIB);
});

t.test('yamux: streams beyond the limit are reset, and a closed one makes room', async (t) => {
  const { muxer, exchange } = await startRawPeer(t, { streamsMax: 1 });
  t.strictSame(await exchange(open(1), open(3)), [windowUpdate(3, FLAG.rst, 0)]);
  t.strictSame(await exchange(windowUpdate(1, FLAG.rst, 0), data(1), open(5)), []);
  t.strictSame(
    muxer.streams.map(({ id }) => id),
    ['5'],
  );
  await muxer.createStream();
  await t.rejects(muxer.createStream(), /1 streams are open/);
});

for (const [fault, bytes] of Object.entries({
  'an unknown version': Buffer.alloc(HEADER_BYTES, 1),
  'an unknown type': joinFrames([{ ...open(), type: 4 }]),
  'data without a stream': joinFrames([dataFrame(0, 0, Buffer.of(1))]),
  'a ping without a flag': joinFrames([connectionFrame(FRAME_TYPE.ping, 0, 1)]),
  'a stream with a number of ours': joinFrames([open(2)]),
  'more data than the window': joinFrames([open(), data(256 * KIB + 1)]),
  'the header of an endless frame': joinFrames([{ ...data(0), length: 2 ** 31 }]),
})) {
  t.test(`yamux: ${fault} ends the connection`, async (t) => {
    const { muxer, ours, theirs, received } = await startRawPeer(t);
    theirs.send(bytes);
    await until(() => ours.status === 'aborted');
    t.strictSame([muxer.status, received], ['closed', []]);
  });
}

t.test('yamux: a peer that gives up the connection breaks its streams', async (t) => {
  const { muxer, theirs, exchange } = await startRawPeer(t);
  await exchange(open());
  const [stream] = muxer.streams;
  theirs.send(joinFrames([connectionFrame(FRAME_TYPE.goAway, 0, GO_AWAY.error)]));
  await until(() => muxer.status === 'closed');
  t.equal(stream?.status, 'aborted');
});

t.test('yamux: a peer that sends pings and reads no answers is disconnected', async (t) => {
  const { muxer, ours, theirs } = await startRawPeer(t);
  const ping = connectionFrame(FRAME_TYPE.ping, FLAG.syn, PING_ID);
  // Earlier answers fill the connection almost to the limit.
  ours.writableNeedsDrain = true;
  const unreadBytes = 64 * KIB * KIB - KIB;
  ours.send(new Uint8Array(unreadBytes));
  theirs.send(joinFrames([ping]));
  await until(() => ours.writeBufferLength === unreadBytes + HEADER_BYTES);
  t.equal(muxer.status, 'open');
  theirs.send(joinFrames(Array.from({ length: 100 }, () => ping)));
  await until(() => ours.writeBufferLength !== unreadBytes + HEADER_BYTES);
  t.strictSame([muxer.status, ours.status], ['closed', 'aborted']);
});
