/**
 * The limits of fail-over, on virtual time: whole members with the product's default
 * timing. `scripts/bench failover` measures the same faults on real hosts.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { timingOf } from '../../src/consensus/consensus-options.ts';
import type { Election } from '../../src/consensus/types.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { TestCluster, type TestMember } from '../support/consensus-cluster.ts';
import { put } from '../support/store-values.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

type Loss = {
  readonly what: string;
  readonly cause: Election['cause'];
  readonly medianMs: number;
  readonly worstMs: number;
  /** Returns the function that ends the fault. */
  readonly begin: (cluster: TestCluster, leader: TestMember) => () => unknown;
};

const NAMES = ['a', 'b', 'c'];
const ROUNDS = 11;
/** What a turn of the event loop takes, and so a message or a write. */
const TURN_MS = { measured: 1, calm: 20 };
/** Longer than the time after its start for which a member has a longer election timeout. */
const CALM_MS = 11_000;
const HANG_MS = 60_000;

/** Drops what the leader sends, what it is sent, or both. */
const silence =
  (...ways: readonly ('out' | 'in')[]): Loss['begin'] =>
  (cluster, leader) => {
    for (const { name } of cluster.followers(leader)) {
      if (ways.includes('out')) cluster.network.link(leader.name, name).state = 'silent';
      if (ways.includes('in')) cluster.network.link(name, leader.name).state = 'silent';
    }
    return () => cluster.network.heal();
  };

const LOSSES: readonly Loss[] = [
  {
    what: 'whose process dies',
    cause: 'connection',
    medianMs: 150,
    // The shortest election timeout.
    worstMs: 400,
    begin: (cluster, { name }) => {
      cluster.kill(name);
      return () => cluster.start(name);
    },
  },
  {
    what: 'that falls silent',
    cause: 'silence',
    medianMs: 800,
    // Two election timeouts, for a split vote.
    worstMs: 1600,
    begin: silence('out', 'in'),
  },
  {
    what: 'that hears nobody',
    cause: 'silence',
    // It steps down within two election timeouts, and the others wait for a third.
    medianMs: 1600,
    worstMs: 2400,
    begin: silence('in'),
  },
];

/** Lets time pass until `work` has ended. */
async function run<T>(
  clock: VirtualClock,
  work: Promise<T>,
  turnMs = TURN_MS.measured,
): Promise<T> {
  let isDone = false;
  const end = () => {
    isDone = true;
  };
  work.then(end, end);
  for (let passedMs = 0; !isDone; passedMs += turnMs) {
    if (passedMs > HANG_MS) throw new Error(`no end after ${HANG_MS} ms`);
    await nextTurn();
    clock.advance(turnMs);
  }
  return work;
}

const sleep = (clock: VirtualClock, ms: number) =>
  new Promise<void>((resolve) => clock.after(ms, resolve));

/** Without `TestCluster.of`, which polls on real time: every run of the test is the same. */
async function startGroup(t: Test, clock: VirtualClock): Promise<TestCluster> {
  const { tickMs } = timingOf({});
  const cluster = new TestCluster({ clock, random: seededRandom(1), consensus: { tickMs } });
  t.teardown(() => run(clock, cluster.stop()));
  const founder = await run(clock, cluster.start('a', { bootstrap: true }));
  for (const name of NAMES.slice(1)) {
    await run(clock, cluster.start(name));
    await run(clock, founder.consensus.addMember(name));
  }
  return cluster;
}

for (const { what, cause, medianMs, worstMs, begin } of LOSSES) {
  t.test(`fail-over: a leader ${what} costs a write ${medianMs} ms`, async (t) => {
    const clock = new VirtualClock();
    const cluster = await startGroup(t, clock);
    const times: number[] = [];
    const causes: unknown[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      await run(clock, sleep(clock, CALM_MS), TURN_MS.calm);
      // The fault meets another phase of the heartbeats each time.
      await run(clock, sleep(clock, 9 * round));
      const leader = await cluster.leader();
      const survivors = cluster.followers(leader);
      const { store } = survivors[round % survivors.length] as TestMember;
      const startMs = clock.monotonicMs();
      const end = begin(cluster, leader);
      const operations = [put(`/test/things//${round}`, {})];
      const { kind } = await run(clock, store.transact({ checks: [], operations }));
      times.push(clock.monotonicMs() - startMs);
      const gained = survivors.map(({ leadership }) => leadership.at(-1));
      causes.push([
        kind,
        ...gained.flatMap((one) => (one?.kind === 'gained' ? [one.election?.cause] : [])),
      ]);
      await run(clock, Promise.resolve(end()));
    }
    t.strictSame(causes, Array(ROUNDS).fill(['committed', cause]));
    times.sort((a, b) => a - b);
    t.ok((times[ROUNDS >> 1] ?? Infinity) <= medianMs, `the median of ${times.join(' ')} ms`);
    t.ok(Math.max(...times) <= worstMs, `none above ${worstMs} ms`);
  });
}
