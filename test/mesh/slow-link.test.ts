import { randomBytes } from 'node:crypto';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import t, { type Test } from 'tap';
import { pacedClock } from '../support/paced-clock.ts';
import { until } from '../support/until.ts';
import { portOf, startNode } from './support.ts';

const BULK = '/test/bulk/1';
const KIB = 1024;
const TICK_MS = 10;
/** 1 Mbit/s. */
const BYTES_PER_TICK = 1250;

/**
 * A TCP proxy that forwards at 1 Mbit/s. It reads all that it is sent, like a socket with a large
 * send buffer or a modem with a long queue.
 */
async function startSlowProxy(t: Test, targetPort: number) {
  const proxy = { port: 0, forwardedBytes: 0 };
  const throttle = (from: Socket, to: Socket) => {
    let queue = Buffer.alloc(0);
    const forward = () => {
      const part = queue.subarray(0, BYTES_PER_TICK);
      queue = queue.subarray(part.length);
      proxy.forwardedBytes += part.length;
      if (part.length > 0) to.write(part);
      if (!to.destroyed) pacedClock.after(TICK_MS, forward);
    };
    forward();
    from.setNoDelay(true);
    from.on('data', (data: Buffer) => {
      queue = Buffer.concat([queue, data]);
    });
    from.on('close', () => to.destroy()).on('error', () => {});
    t.teardown(() => void from.destroy());
  };
  const server = createServer((near) => {
    const far = connect(targetPort, '127.0.0.1');
    throttle(near, far);
    throttle(far, near);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => void server.close());
  proxy.port = (server.address() as AddressInfo).port;
  return proxy;
}

t.test('slow link: requests overtake bulk data, and the link stays up', async (t) => {
  const receiver = await startNode(t);
  const sender = await startNode(t, { listen: [] });
  const proxy = await startSlowProxy(t, portOf(receiver));
  const received: Uint8Array[] = [];
  receiver.serve('echo', async (body) => body);
  receiver.handle(BULK, async (stream) => {
    for await (const frame of stream.frames) received.push(frame);
  });
  receiver.admit(new Map([[sender.self, []]]));
  sender.admit(new Map([[receiver.self, [`/ip4/127.0.0.1/tcp/${proxy.port}`]]]));
  await until(() => sender.peers()[0]?.connected === true);
  const events: string[] = [];
  receiver.onPeer(({ kind }) => events.push(kind));
  const deadline = { deadlineMs: 30_000 };
  await sender.request(receiver.self, 'echo', 0, deadline);

  // The size of a snapshot's chunk: two seconds of this link, which is more than `silenceMs`.
  const chunk = randomBytes(256 * KIB);
  const stream = await sender.openStream(receiver.self, BULK, deadline);
  void stream.send(chunk).catch(() => {});
  const waitedBehind: number[] = [];
  while (received.length === 0) {
    const before = proxy.forwardedBytes;
    await sender.request(receiver.self, 'echo', 0, deadline);
    waitedBehind.push(proxy.forwardedBytes - before);
  }
  const most = Math.max(...waitedBehind);
  t.ok(most < 48 * KIB, `a request waited behind at most ${most} bytes`);
  t.ok(chunk.equals(received[0] ?? Buffer.alloc(0)), 'the bulk data arrived whole');
  t.strictSame(events, []);
});
