import t from 'tap';
import { emptyConfState } from '../../../raft/config-change.ts';
import { asIndex, asTerm, type LogIndex } from '../../../raft/types.ts';
import {
  Snapshotter,
  type SnapshotterOptions,
} from '../../../src/consensus/snapshot/snapshotter.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { createMemoryStorage, MemoryDisk } from '../memory-storage.ts';

const MIB = 1024 * 1024;
const SMALL = { snapshotEntries: 1_000, trailingEntries: 100, trailingBytes: 4 * MIB };

type World = {
  readonly sending?: number;
  readonly entryBytes?: number;
  /** Of the snapshot on disk. */
  readonly stateBytes?: number;
  readonly options?: SnapshotterOptions;
};

/** Applies `index` entries; returns the first index of the log after a snapshot, or 0 without one. */
async function keptAfter(index: number, world: World): Promise<number> {
  const { sending = Number.POSITIVE_INFINITY, entryBytes = 10 } = world;
  const { stateBytes = 0, options = SMALL } = world;
  const storage = createMemoryStorage(new MemoryDisk(), { nodeId: 'a', clusterId: 'test' });
  await storage.open();
  const kept: LogIndex[] = [];
  const snapshotter = new Snapshotter(
    {
      storage: { ...storage, snapshotBytes: () => stateBytes },
      machine: {
        apply: () => [],
        restore: async () => {},
        snapshot: () => ({
          chunks: async function* () {
            yield Buffer.from('state');
          },
          release: () => {},
        }),
      },
      clock: new VirtualClock(),
      logger: silentLogger,
      applied: () => asIndex(index),
      whenSettled: (action) => action(),
      lowestMatchIndex: () => index,
      metaAt: (at) => ({ index: at, term: asTerm(1), confState: emptyConfState }),
      retain: () => sending,
      compact: (_, keepFrom) => void kept.push(keepFrom),
      onFatal: (error) => {
        throw error;
      },
    },
    asIndex(0),
    options,
  );
  for (let at = 1; at <= index; at++) snapshotter.count(asIndex(at), entryBytes);
  snapshotter.consider(asIndex(index));
  // Everything is in memory: it happens within a few turns, or not at all.
  for (let turn = 0; turn < 50 && kept.length === 0; turn++) {
    await new Promise((resolve) => setImmediate(resolve));
  }
  await snapshotter.stop();
  return kept[0] ?? 0;
}

t.test(
  'snapshotter: a tail of the log stays behind a snapshot, bounded by entries and bytes',
  async (t) => {
    t.equal(await keptAfter(999, {}), 0, 'none is due yet');
    t.equal(await keptAfter(1_000, {}), 901);
    const kept = await keptAfter(1_000, { entryBytes: 128 * 1024 });
    t.ok(kept > 960 && kept < 980, `${kept}: no more than the bytes allow`);
  },
);

t.test(
  'snapshotter: while one is being sent, the log behind it stays as long as that takes',
  async (t) => {
    t.equal(await keptAfter(1_000, { sending: 40 }), 41, 'whoever gets it needs what follows');
    t.equal(await keptAfter(1_000, { sending: 950 }), 901);
  },
);

/** Each case has its world, and the number of entries that make a snapshot due. */
const DUE: Record<string, readonly [World, number]> = {
  'a small state, by bytes': [{ stateBytes: 128 * MIB, entryBytes: MIB }, 64],
  'a small state, by entries': [{ stateBytes: MIB }, 50_000],
  'a large state, by bytes': [{ stateBytes: 1024 * MIB, entryBytes: MIB }, 512],
  'a large state, by entries': [{ stateBytes: 256 * MIB }, 100_000],
  'given bytes': [{ stateBytes: 1024 * MIB, options: { snapshotBytes: 70 } }, 7],
  'given entries': [{ stateBytes: 1024 * MIB, options: { snapshotEntries: 9 } }, 9],
};

t.test('snapshotter: the threshold grows with a large state, unless it is given', async (t) => {
  for (const [what, [given, due]] of Object.entries(DUE)) {
    const world = { options: {}, ...given };
    t.equal(await keptAfter(due - 1, world), 0, `${what}: not before ${due}`);
    t.not(await keptAfter(due, world), 0, `${what}: at ${due}`);
  }
});
