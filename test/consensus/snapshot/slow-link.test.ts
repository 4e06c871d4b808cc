/** A slow transfer while the log grows. */

import t from 'tap';
import type { Storage } from '../../../src/consensus/storage.ts';
import { TestCluster } from '../../support/consensus-cluster.ts';
import { put } from '../../support/store-values.ts';
import { createMemoryStorage, MemoryDisk } from '../memory-storage.ts';

/** Delays the commit of a received snapshot until `ready`: a busy machine writes little during a transfer. */
function receivingAfter(ready: Promise<void>, storage: Storage): Storage {
  const { incoming } = storage;
  if (incoming === undefined) throw new Error('the storage cannot receive snapshots');
  const receive: typeof incoming.receive = async (identity, from) => {
    const writer = await incoming.receive(identity, from);
    return { ...writer, commit: () => ready.then(() => writer.commit()) };
  };
  return { ...storage, incoming: { ...incoming, receive } };
}

t.test('snapshots: a slow transfer under writes is not followed by another', async (t) => {
  const consensus = { snapshots: { snapshotEntries: 150, trailingEntries: 100 } };
  const enoughWritten = Promise.withResolvers<void>();
  const disk = new MemoryDisk();
  const storage = (nodeId: string) => {
    const options = { nodeId, clusterId: 'test' };
    if (nodeId !== 'd') return createMemoryStorage(new MemoryDisk(), options);
    return receivingAfter(enoughWritten.promise, createMemoryStorage(disk, options));
  };
  const cluster = await TestCluster.of(['a', 'b', 'c'], { consensus, storage });
  t.teardown(() => cluster.stop());
  const leader = await cluster.leader();
  const write = (name: string, value: unknown) =>
    leader.store.transact({ checks: [], operations: [put(`/test/things//${name}`, { value })] });
  for (let at = 0; at < 160; at++) await write(`large${at}`, 'x'.repeat(10_000));
  // Delay per frame: the transfer takes about two thirds of a second, and so do the entries written
  // meanwhile.
  cluster.network.delay(leader.name, 'd', 20);
  const joiner = await cluster.start('d', { snapshots: { snapshotEntries: 1_000_000 } });
  const received = new Set<number>();
  let writes = 0;
  const more = async () => {
    const text = 'x'.repeat(3_000);
    await Promise.all(Array.from({ length: 10 }, () => write(`more${writes++ % 40}`, text)));
    if (writes > 300) enoughWritten.resolve();
    // Slower than the link, or the member could never catch up.
    await new Promise((resolve) => setTimeout(resolve, 5));
    const index = disk.snapshot?.meta.index;
    if (index !== undefined) received.add(index);
    if (writes > 20_000) throw new Error('it never catches up');
  };
  await leader.consensus.addMember('d');
  while (received.size === 0) await more();
  const during = writes;
  while (leader.store.revision() - joiner.store.revision() > 60) await more();
  t.ok(during > 300, `${during} writes meanwhile, more than are kept behind a snapshot`);
  t.equal(received.size, 1, `one snapshot was enough: ${[...received]}`);
  t.strictSame(joiner.fatal, []);
});
