/** `write`, `drained` and `receive` on the real mesh, through the thread relay, and in memory. */

import t, { type Test } from 'tap';
import type { Mesh, MeshStream } from '../../src/mesh/types.ts';
import { MemoryNetwork } from '../support/memory-mesh.ts';
import { until } from '../support/until.ts';
import { relay, startCluster } from './support.ts';

const MESHES: Record<string, (t: Test) => Promise<readonly Mesh[]>> = {
  real: (t) => startCluster(t, 2),
  async relayed(t) {
    relay.on = true;
    return startCluster(t, 2).finally(() => {
      relay.on = false;
    });
  },
  async memory() {
    const network = new MemoryNetwork();
    return [network.start('a'), network.start('b')];
  },
};

for (const [kind, start] of Object.entries(MESHES)) {
  t.test(`streams: the ${kind} mesh`, async (t) => {
    const [a, b] = (await start(t)) as [Mesh, Mesh];
    let count = 0;
    const connect = async (): Promise<[MeshStream, MeshStream]> => {
      const protocol = `/test/${count++}`;
      const far = Promise.withResolvers<MeshStream>();
      b.handle(protocol, far.resolve);
      return [await a.openStream(b.self, protocol, { deadlineMs: 3000 }), await far.promise];
    };

    await t.test('receive gets earlier and later frames in order, then the end', async (t) => {
      const [near, far] = await connect();
      for (const n of [0, 1, 2]) t.ok(near.write(Uint8Array.of(n)));
      await far.frames[Symbol.asyncIterator]().next();
      const got: unknown[] = [];
      const ended = far.receive((frame) => got.push(frame[0]));
      await t.rejects(far.receive(Boolean), /one reader at a time/);
      near.write(Uint8Array.of(3));
      await near.closeWrite();
      await ended;
      t.strictSame(got, [1, 2, 3]);
      t.throws(() => near.write(Uint8Array.of(4)), { code: 'stream-closed' });
    });

    await t.test('a writer is told to wait, and goes on when the reader starts', async (t) => {
      const [near, far] = await connect();
      const [got, total] = [[] as unknown[], 100];
      let ended: Promise<void> | undefined;
      let waits = 0;
      for (let n = 0; n < total; n++) {
        if (near.write(new Uint8Array(64 * 1024).fill(n))) continue;
        waits++;
        if (n >= 16) ended ??= far.receive((frame) => got.push(frame.at(-1)));
        await near.drained();
      }
      await near.closeWrite();
      await ended;
      t.ok(waits > 0);
      t.strictSame(got, [...Array(total).keys()]);
    });

    await t.test('an exception of the callback aborts the stream', async (t) => {
      const [near, far] = await connect();
      let calls = 0;
      const ended = far.receive(() => {
        calls++;
        throw new Error('a bad frame');
      });
      for (const n of [0, 1]) near.write(Uint8Array.of(n));
      await t.rejects(ended, /a bad frame/);
      await t.rejects(near.receive(Boolean), { code: 'stream-closed' });
      await until(() => near.closed.aborted);
      t.equal(calls, 1);
      t.throws(() => near.write(Uint8Array.of(2)), { code: 'stream-closed' });
      await t.rejects(near.drained(), { code: 'stream-closed' });
    });

    await t.test('no frame follows an abort by the callback', async (t) => {
      const [near, far] = await connect();
      let calls = 0;
      const ended = far.receive(() => {
        calls++;
        far.abort();
      });
      for (const n of [0, 1]) near.write(Uint8Array.of(n));
      await t.rejects(ended, { code: 'stream-closed' });
      t.equal(calls, 1);
    });
  });
}
