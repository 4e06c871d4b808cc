/** Each test shows on the real library that its workaround is needed, and that it works. */

import { gossipsub } from '@libp2p/gossipsub';
import type { Startable } from '@libp2p/interface';
import t from 'tap';
import { decorate } from '../../src/mesh/libp2p-adapters.ts';
import { socketOf, spareExceptions, withCleanStop } from '../../src/mesh/libp2p-internals.ts';
import { Muxer } from '../../src/mesh/muxer.ts';
import { FRAME_TYPE } from '../../src/mesh/yamux-frames.ts';
import { until } from '../support/until.ts';
import { VirtualClock } from '../support/virtual-clock.ts';
import { encryptedPair, startHost } from './plain-libp2p.ts';

const KIB = 1024;

t.test('libp2p internals: a TCP connection has its socket', async (t) => {
  const [a, b] = [await startHost(t), await startHost(t)];
  const connection = await a.dial(b.getMultiaddrs());
  const socket = socketOf(connection);
  t.match(String(connection.remoteAddr), `/ip4/127.0.0.1/tcp/${socket?.remotePort}/`);
  t.equal(socket?.localAddress, '127.0.0.1');
});

t.test('libp2p internals: Noise makes an exception per packet, unless it is spared', async (t) => {
  const [near, far] = await encryptedPair(t);
  let received = 0;
  far.addEventListener('message', () => received++);
  let exceptions = 0;
  const original = RangeError;
  const create = () => {
    exceptions++;
    return new original();
  };
  globalThis.RangeError = new Proxy(original, { apply: create, construct: create });
  t.teardown(() => void Object.assign(globalThis, { RangeError: original }));
  const exceptionsOfPacket = async () => {
    [received, exceptions] = [0, 0];
    near.send(new Uint8Array(300));
    await until(() => received === 1);
    return exceptions;
  };
  t.ok((await exceptionsOfPacket()) > 0);
  spareExceptions(far);
  t.equal(await exceptionsOfPacket(), 0);
});

t.test("libp2p internals: yamux widens a window by the scheduler's round trip", async (t) => {
  const [near, far] = await encryptedPair(t);
  const clock = new VirtualClock();
  let widestUpdate = 0;
  const sender = new Muxer(near, clock, {
    accepts({ type, length }) {
      if (type === FRAME_TYPE.windowUpdate) widestUpdate = Math.max(widestUpdate, length);
      // The receiver's ping takes a minute, so its window is too narrow however slowly this runs.
      if (type === FRAME_TYPE.ping) clock.advance(60_000);
      return true;
    },
  });
  const receiver = new Muxer(far, clock);
  let receivedBytes = 0;
  receiver.yamux.addEventListener('stream', ({ detail }) =>
    detail.addEventListener('message', ({ data }) => {
      receivedBytes += data.byteLength;
    }),
  );
  const stream = await sender.yamux.createStream();
  stream.send(new Uint8Array(70 * KIB));
  await until(() => receivedBytes === 70 * KIB && widestUpdate > 0);
  t.ok(widestUpdate <= 70 * KIB, 'without a round trip, only what was used is granted again');
  receiver.yamux.streams[0]?.send(new Uint8Array(9 * KIB));
  await until(() => receiver.yamux.getRTT() >= 60_000);
  stream.send(new Uint8Array(1));
  await t.resolves(until(() => widestUpdate >= 256 * KIB));
});

t.test('libp2p internals: gossipsub leaves a timer, unless it is stopped cleanly', async (t) => {
  const { components: real } = (await startHost(t)).services.parts;
  // A change of the host's protocols sets timers of its own.
  const registrar = decorate(real.registrar, { async handle() {}, async unhandle() {} });
  const components = decorate(real, { registrar });
  const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length;
  const timersLeftBy = async (service: Startable) => {
    await new Promise(setImmediate);
    const before = timers();
    await service.start();
    await service.stop();
    return timers() - before;
  };
  t.equal(await timersLeftBy(withCleanStop(gossipsub()(components))), 0);
  t.equal(await timersLeftBy(gossipsub()(components) as unknown as Startable), 1);
});
