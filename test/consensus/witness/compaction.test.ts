/** How far a witness deletes its log. */

import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { emptyConfState } from '../../../raft/config-change.ts';
import { asIndex, asTerm } from '../../../raft/types.ts';
import { KeyChanges, WitnessCompaction } from '../../../src/consensus/witness/compaction.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

/**
 * Plays events on a log that has a snapshot at 10, is applied up to 20, ends at 30 and keeps two
 * entries before a snapshot. Returns the last index that is deleted.
 */
async function deletedAfter(events: string): Promise<number> {
  let deleted = 0;
  const engine = { running: true, installing: false, applied: asIndex(20) };
  const keyChanges = new KeyChanges();
  const served = Promise.withResolvers<(index: number) => Promise<unknown>>();
  const components = {
    engine,
    keyChanges,
    clock: new VirtualClock(),
    random: seededRandom(1),
    logger: silentLogger,
    mesh: {},
    inbox: { serve: (_message: unknown, handler: never) => served.resolve(handler) },
    raft: { status: () => ({ lastIndex: 30 }) },
    use() {},
    storage: {
      async roll() {},
      snapshotBytes: () => 0,
      oldest: async () => ({ entry: 5, snapshot: 10 }),
      async compact(index: number) {
        deleted = Math.max(deleted, index);
      },
    },
  };
  const keeper = new WitnessCompaction(components as never, asIndex(10), { trailingEntries: 2 });
  for (const event of events.split(', ')) {
    const [kind, word] = event.split(' ');
    const index = asIndex(Number(word ?? 0));
    if (kind === 'snapshot') keeper.received({ index, term: asTerm(1), confState: emptyConfState });
    if (kind === 'installing') engine.installing = true;
    if (kind === 'halted') engine.running = false;
    if (kind === 'key') keyChanges.note(word);
    if (kind === 'discard') await (await served.promise)(index);
    if (kind === 'applied') {
      engine.applied = index;
      keeper.consider(index);
    }
    await setImmediate();
  }
  await keeper.stop();
  return deleted;
}

/** Each case has its events, and the index up to which the log is then deleted. */
const CASES = {
  'nothing without a snapshot': ['applied 30', 0],
  'two trailing entries stay': ['snapshot 20', 18],
  'a snapshot older than its own': ['snapshot 9', 0],
  'a snapshot ahead of what it has applied': ['snapshot 25', 0],
  'the newest snapshot, once it is applied': ['snapshot 25, snapshot 22, applied 25', 23],
  'nothing while it installs': ['installing, snapshot 20', 0],
  'nothing once it has halted': ['halted, snapshot 20', 0],
  'an entry without a key is no change of key': ['key 1, key, key 1, applied 30, snapshot 30', 28],
  'a snapshot from before a new key': ['key 1, key 2, applied 30, snapshot 25', 23],
  'no trailing entry after a new key': ['key 1, key 2, applied 30, snapshot 30', 30],
  'no trailing entry after an order to discard': ['discard 25, applied 30, snapshot 30', 30],
  'an order for what is gone already': ['discard 4, applied 30, snapshot 30', 28],
  'an order beyond the snapshot': ['discard 35, applied 30, snapshot 30', 28],
} as const;

t.test(
  'witness: it deletes only what a snapshot covers, and all of that after a new key',
  async (t) => {
    for (const [name, [events, index]] of Object.entries(CASES))
      t.equal(await deletedAfter(events), index, name);
  },
);

t.test('witness: the larger the state, the later it asks for a snapshot', async (t) => {
  const MIB = 1024 * 1024;
  const logMibUntilAsked = async (stateMib: number) => {
    let isAsked = false;
    const components = {
      keyChanges: new KeyChanges(),
      clock: new VirtualClock(),
      random: seededRandom(1),
      inbox: { serve() {} },
      mesh: { request: async () => (isAsked = true) },
      raft: { status: () => ({ leader: 'a' }) },
      storage: { snapshotBytes: () => stateMib * MIB },
    };
    const keeper = new WitnessCompaction(components as never, asIndex(0));
    let index = 0;
    while (!isAsked) {
      keeper.count(asIndex(++index), MIB);
      keeper.consider(asIndex(index));
    }
    await keeper.stop();
    return index;
  };
  t.same(await Promise.all([1, 128, 1024].map(logMibUntilAsked)), [16, 16, 128]);
});
