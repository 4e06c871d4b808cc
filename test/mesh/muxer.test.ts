import { Socket } from 'node:net';
import t, { type Test } from 'tap';
import type { MeshStream } from '../../src/mesh/types.ts';
import { until } from '../support/until.ts';
import { portOf, startNode, startRelay } from './support.ts';

/** A stream between two nodes through a relay, and the frames that have arrived at its far end. */
async function connect(t: Test) {
  const limits = { dialDeferMs: 0, silenceMs: 3_600_000 };
  const [a, b] = await Promise.all([startNode(t, { limits }), startNode(t, { limits })]);
  const relay = await startRelay(t, portOf(b));
  b.admit(new Map([[a.self, []]]));
  a.admit(new Map([[b.self, [`/ip4/127.0.0.1/tcp/${relay.port}`]]]));
  await until(() => [a, b].every((node) => node.peers()[0]?.connected === true));
  const accepted = Promise.withResolvers<MeshStream>();
  b.handle('/test/1', accepted.resolve);
  const near = await a.openStream(b.self, '/test/1', { deadlineMs: 10_000 });
  const far = await accepted.promise;
  const arrived: Buffer[] = [];
  const read = async () => {
    for await (const frame of far.frames) arrived.push(Buffer.from(frame));
  };
  read().catch(() => {});
  return { relay, near, far, arrived };
}

const turn = () => new Promise((resolve) => setImmediate(resolve));

t.test('muxer: frames keep their order, wherever packets cut the messages', async (t) => {
  const { relay, near, arrived } = await connect(t);
  const sizes = [1, 30, 700, 9000, 30, 70_000, 1];
  const sent = Array.from({ length: 70 }, (_, at) => Buffer.alloc(sizes[at % 7] ?? 0, at));
  let packets = 0;
  let written: Promise<unknown> = Promise.resolve();
  relay.forward = (data, to) => {
    const cut = [0, 1, 2, 20, data.length - 1][packets++ % 5];
    for (const part of [data.subarray(0, cut), data.subarray(cut)]) {
      written = written
        .then(() => to.setNoDelay().write(part))
        .then(turn)
        .then(turn);
    }
  };
  for (const frame of sent) await near.send(frame).then(turn);
  await until(() => arrived.length === sent.length || near.closed.aborted);
  t.ok(Buffer.concat(arrived).equals(Buffer.concat(sent)));
});

t.test('muxer: the frames of one turn are one write to the socket', async (t) => {
  const { near, arrived } = await connect(t);
  const writes = t.capture(Socket.prototype, 'write', Socket.prototype.write);
  for (let n = 0; n < 3; n++) void near.send(Buffer.alloc(1000));
  await until(() => arrived.length === 3);
  const first = Buffer.from(writes().find(({ args }) => args[0].length > 3000)?.args[0] ?? '');
  t.equal(first.readUInt16BE(), first.length - 2, 'the length comes with the text');
});

t.test('muxer: a small frame costs no event and no microtask, and gets no answer', async (t) => {
  const { near, far } = await connect(t);
  let arrived = Promise.withResolvers<void>();
  near.receive(() => arrived.resolve()).catch(() => {});
  const events = t.capture(
    EventTarget.prototype,
    'dispatchEvent',
    EventTarget.prototype.dispatchEvent,
  );
  const microtasks = t.capture(globalThis, 'queueMicrotask', queueMicrotask);
  const writes = t.capture(Socket.prototype, 'write', Socket.prototype.write);
  const frames = 400;
  for (let n = 0; n < frames; n++) {
    arrived = Promise.withResolvers();
    far.write(Buffer.alloc(30));
    await arrived.promise;
  }
  // The margin is for pings, and for the link's own streams, which may still be opening.
  t.ok(events().length + microtasks().length < frames / 2);
  t.ok(writes().length < 2.5 * frames, 'one write by the sender, and one by the relay');
});

t.test('muxer: a modified message ends the connection, and is not delivered', async (t) => {
  const { relay, near, far, arrived } = await connect(t);
  await near.send(Buffer.from('genuine'));
  await until(() => arrived.length === 1);
  const forged = Buffer.alloc(200);
  relay.forward = (data, to) => {
    if (data.length > forged.length) data.writeUInt8(data.readUInt8(150) ^ 1, 150);
    to.write(data);
  };
  await near.send(forged);
  await until(() => far.closed.aborted);
  t.strictSame(arrived.map(String), ['genuine']);
});
