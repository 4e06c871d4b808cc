import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { asIndex, asTerm, type Entry } from '../../../raft/types.ts';
import { createFileStorage, walDirectory } from '../../../src/consensus/file-storage.ts';
import { StoredEntries } from '../../../src/consensus/wal/stored-entries.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const entry = (index: number, { size = 1000, term = 1 } = {}): Entry => ({
  index: asIndex(index),
  term: asTerm(term),
  kind: 'data',
  data: Buffer.alloc(size, `${index} ${term} `),
});

/** A log of small segments, and the recorded locations of its entries. */
async function open(t: Test) {
  const directory = await mkdtemp(join(tmpdir(), 'skein-stored-'));
  const clock = new VirtualClock();
  const stored = new StoredEntries(walDirectory(directory), clock);
  const owner = { nodeId: 'a', clusterId: 'test' };
  const storage = createFileStorage({ ...owner, directory, segmentBytes: 16 * 1024, stored });
  await storage.open();
  t.teardown(async () => {
    await storage.close();
    await rm(directory, { recursive: true, force: true });
  });
  return { directory, clock, stored, storage };
}

t.test('stored entries: data is read back as it was, over many segments', async (t) => {
  const { stored, storage } = await open(t);
  const entries = Array.from({ length: 60 }, (_, at) => entry(at + 1, { size: 300 + at * 17 }));
  for (let at = 0; at < 60; at += 3) await storage.append({ entries: entries.slice(at, at + 3) });
  for (const written of entries) {
    const data = stored.take(written);
    t.equal(data?.length, written.data.length);
    t.ok(Buffer.from(written.data).equals(data?.bytes() ?? Buffer.alloc(0)), `${written.index}`);
    t.equal(stored.take(written), undefined, 'it is asked for once');
  }
});

t.test(
  'stored entries: one that a later leader overwrote is not taken for its successor',
  async (t) => {
    const { stored, storage } = await open(t);
    await storage.append({ entries: [entry(1), entry(2)] });
    const later = entry(2, { term: 2 });
    await storage.append({ entries: [later] });
    t.equal(stored.take(entry(2)), undefined, 'of the old term');
    await storage.append({ entries: [later] });
    t.ok(Buffer.from(later.data).equals(stored.take(later)?.bytes() ?? Buffer.alloc(0)));
  },
);

t.test('stored entries: small ones stay in memory', async (t) => {
  const { stored, storage } = await open(t);
  const small = entry(1, { size: 20 });
  await storage.append({ entries: [small] });
  t.equal(stored.take(small), undefined);
});

t.test(
  'stored entries: entries stay readable for a minute after their segment is deleted',
  async (t) => {
    const { clock, stored, storage } = await open(t);
    const entries = Array.from({ length: 40 }, (_, at) => entry(at + 1));
    for (const one of entries) await storage.append({ entries: [one] });
    const data = stored.take(entry(1));
    await storage.compact(asIndex(30));
    t.ok(entry(1).data.length === data?.bytes().length, 'the file has no name any more');
    clock.advance(60_000);
    t.throws(() => data?.bytes(), { code: 'ENOENT' });
  },
);

t.test('stored entries: corrupt data is refused', async (t) => {
  const { directory, stored, storage } = await open(t);
  await storage.append({ entries: [entry(1)] });
  const data = stored.take(entry(1));
  const first = join(walDirectory(directory), '000000000001.wal');
  await writeFile(first, Buffer.alloc(16 * 1024));
  t.throws(() => data?.bytes(), { code: 'data-damaged' });
});
