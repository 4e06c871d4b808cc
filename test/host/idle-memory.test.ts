/** Memory after a busy time, and when it is released. */

import t from 'tap';
import type { LogIndex } from '../../raft/types.ts';
import type { ConsensusStatus } from '../../src/consensus/types.ts';
import { IdleDetector, keepIdleMemoryLow, releaseAfterStart } from '../../src/host/idle-memory.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

t.test(
  'memory: released once after it has grown, when the node has been idle for long',
  async (t) => {
    const idle = new IdleDetector();
    const releases = (samples: number, utilization: number, residentMib: number) =>
      Array.from({ length: samples }, () => idle.isDue({ utilization, residentMib })).filter(
        Boolean,
      ).length;
    t.equal(releases(100, 0.02, 200), 1, 'once after the start');
    t.equal(releases(100, 0.02, 150), 0, 'not without growth');
    t.equal(releases(5, 0.8, 400), 0);
    t.equal(releases(21, 0.02, 400), 0);
    t.equal(releases(1, 0.15, 400), 0, 'a little work restarts the wait');
    t.equal(releases(21, 0.02, 400), 0);
    t.equal(releases(1, 0.02, 400), 1);
    t.equal(releases(100, 0.02, 160), 0);
    t.equal(releases(100, 0.02, 190), 1, 'a follower grows without ever being busy');
  },
);

/** An idle node whose log holds `entries`. */
function idleNode(entries: number) {
  const clock = new VirtualClock();
  const usage = { bytes: 0, historyBytes: 0 };
  const node = { drops: 0, releases: 0, oldest: 1, oldestAtCollection: 0, usage };
  const end = keepIdleMemoryLow(
    {
      clock,
      log: silentLogger,
      store: { dropOld: () => void node.drops++, usage: () => node.usage },
      consensus: {
        status: () => ({ applied: entries }) as ConsensusStatus,
        oldestStored: async () => ({ entry: node.oldest as LogIndex, snapshot: undefined }),
        discardOld: async (upTo) => {
          node.oldest = upTo + 1;
        },
      },
      releaseHeaps: async () => {
        node.releases++;
        node.oldestAtCollection = node.oldest;
      },
      isHub: () => false,
    },
    () => () => ({ utilization: 0, residentMib: 300 }),
  );
  return { clock, node, end };
}

t.test('memory: old events are dropped on a node where nothing is written', async (t) => {
  const { clock, node, end } = idleNode(10);
  clock.advance(60_000);
  t.equal(node.drops, 2);
  end();
  clock.advance(60_000);
  t.equal(node.drops, 2);
});

t.test('memory: a long log is compacted before the collection, a short one stays', async (t) => {
  for (const [entries, oldest] of [
    [40_000, 40_001],
    [300, 1],
  ] as const) {
    const { clock, node } = idleNode(entries);
    clock.advance(11 * 60_000);
    await new Promise(setImmediate);
    t.equal(node.oldestAtCollection, oldest);
  }
});

t.test('memory: a release with a full store is repeated when the store has shrunk', async (t) => {
  const { clock, node } = idleNode(10);
  const releasesAfter = async (minutes: number, objectsMib: number, windowMib: number) => {
    node.usage = { bytes: objectsMib * 2 ** 20, historyBytes: windowMib * 2 ** 20 };
    clock.advance(minutes * 60_000);
    await new Promise(setImmediate);
    // Each collects twice.
    return node.releases / 2;
  };
  t.equal(await releasesAfter(11, 30, 64), 1, 'during work that never made the node busy');
  t.equal(await releasesAfter(0.5, 30, 40), 1, 'not while the window expires');
  t.equal(await releasesAfter(1, 30, 0), 2);
  t.equal(await releasesAfter(10, 1, 29), 2, 'deleted objects are still in the window');
  t.equal(await releasesAfter(1, 1, 0), 3);
  t.equal(await releasesAfter(10, 1, 2), 3);
  t.equal(await releasesAfter(60, 1, 0), 3, 'not for a little');
});

t.test('memory: a busy node whose store has shrunk releases once it is idle', async (t) => {
  const idle = new IdleDetector();
  const isDue = (utilization: number, storedMib: number) =>
    idle.isDue({ utilization, residentMib: 300 }, storedMib);
  t.strictSame([isDue(0.5, 64), isDue(0.5, 1), isDue(0.5, 1)], [false, false, false]);
  t.equal(isDue(0, 1), true);
});

t.test('memory: the two releases after a start wait while the node is busy', async (t) => {
  const clock = new VirtualClock();
  let [releases, utilization] = [0, 0];
  const releaseHeaps = async () => void releases++;
  releaseAfterStart({ clock, releaseHeaps }, () => ({ utilization, residentMib: 200 }));
  const releasesAfter = (seconds: number, used: number) => {
    utilization = used;
    clock.advance(seconds * 1000);
    return releases;
  };
  t.equal(releasesAfter(60, 0.5), 0);
  t.equal(releasesAfter(1, 0.1), 1);
  t.equal(releasesAfter(64, 0.5), 1);
  t.equal(releasesAfter(96, 0.2), 1, 'not between bursts of work');
  t.equal(releasesAfter(31, 0), 1, 'not before it has been idle for a while');
  t.equal(releasesAfter(1, 0), 2);
  t.equal(releasesAfter(600, 0), 2);
});

t.test('memory: a hub releases once after each burst that made it grow', async (t) => {
  const clock = new VirtualClock();
  let usage = { utilization: 0, residentMib: 150 };
  let releases = 0;
  const releaseHeaps = async () => {
    releases++;
    usage.residentMib = 250;
  };
  let isHub = false;
  const end = keepIdleMemoryLow(
    { clock, log: silentLogger, releaseHeaps, isHub: () => isHub },
    () => () => usage,
  );
  const releasesAfter = async (utilization: number, residentMib: number) => {
    usage = { utilization, residentMib };
    clock.advance(15_000);
    await new Promise(setImmediate);
    return releases;
  };
  clock.advance(30_000);
  t.equal(await releasesAfter(0, 430), 0, 'not before the cluster is a hub');
  isHub = true;
  t.equal(await releasesAfter(0, 150), 0);
  t.equal(await releasesAfter(0, 170), 0, 'not for a little growth');
  t.equal(await releasesAfter(0.5, 430), 0, 'not while it is busy');
  t.equal(await releasesAfter(0, 430), 1);
  t.equal(await releasesAfter(0, 400), 2, 'growth counts from what the release left');
  t.equal(await releasesAfter(0, 260), 2, 'not for what is in use');
  end();
  t.equal(await releasesAfter(0, 900), 2);
});
