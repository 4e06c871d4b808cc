/**
 * A stalled member is detected, replaced as leader, and not elected before it makes progress again.
 */

import t from 'tap';
import { asIndex } from '../../raft/types.ts';
import { timingOf } from '../../src/consensus/consensus-options.ts';
import { LeaderDuties, StallWatch } from '../../src/consensus/leader-duties.ts';
import type { MembershipOptions } from '../../src/consensus/membership.ts';
import { QuorumProbe } from '../../src/consensus/quorum-probe.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { bytes, Cluster } from '../raft/support/cluster.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const STALL_MS = 5_000;

/** Three voters led by `a`, which has LeaderDuties; `run` advances the time for all. */
function bench(membership: MembershipOptions = {}) {
  const clock = new VirtualClock();
  const cluster = new Cluster(['a', 'b', 'c'], { electionTicks: 8, heartbeatTicks: 2 });
  const { node } = cluster.elect('a');
  const engine = { writeAgeMs: 0, applied: node.status().applied };
  const machine = { silentMs: () => 0 };
  const world = { stuck: false, hanging: false, dead: '' };
  const request = async (peer: string) => {
    if (peer === world.dead) throw new Error('it does not answer');
    return { kind: 'done' };
  };
  const duties = new LeaderDuties(
    {
      ...{ clock, logger: silentLogger, engine, machine, changeContext: () => new Uint8Array() },
      quorumProbe: new QuorumProbe({ mesh: { request }, status: () => node.status() }),
      use: (action) => action(node),
    },
    timingOf({}),
    membership,
  );
  const run = (ms: number) => {
    for (let left = ms; left > 0; left -= 50) {
      clock.advance(50);
      if (!world.stuck) engine.applied = node.status().applied;
      engine.writeAgeMs = world.hanging ? engine.writeAgeMs + 50 : 0;
      duties.tick();
      cluster.tick(1);
      cluster.leader?.node.propose([bytes('x')]);
    }
  };
  return { cluster, duties, run, world, leader: () => cluster.leader?.id };
}

for (const [what, broken] of [
  ['whose disk hangs', { hanging: true, stuck: false }],
  ['whose state machine is stuck while commits go on', { hanging: false, stuck: true }],
] as const) {
  t.test(`stalls: a leader ${what} transfers leadership, and is not elected again`, async (t) => {
    const { cluster, run, world, leader } = bench();
    run(20_000);
    t.equal(leader(), 'a', 'a leader that works leads on');
    Object.assign(world, broken);
    run(STALL_MS - 200);
    t.equal(leader(), 'a');
    run(1_000);
    t.not(leader(), 'a');
    cluster.get('a').node.campaign();
    cluster.get(leader() ?? 'b').node.transferLeadership('a');
    run(1_000);
    t.not(leader(), 'a', 'not even when it is told to take over');
    Object.assign(world, { hanging: false, stuck: false });
    run(1_000);
    cluster.get(leader() ?? 'b').node.transferLeadership('a');
    run(1_000);
    t.equal(leader(), 'a', 'it works again');
  });
}

t.test('stalls: after a failed leadership transfer the next voter is tried', async (t) => {
  const { cluster, run, world, leader } = bench();
  cluster.get('b').node.forbidCampaign('the same trouble');
  world.stuck = true;
  run(STALL_MS + 3_000);
  t.equal(leader(), 'c');
});

t.test('membership: no voter is demoted while a voter that just died is needed', async (t) => {
  const { cluster, run, world } = bench({ votersMax: 1 });
  const { node } = cluster.get('a');
  const rounds = async (count: number) => {
    for (; count > 0; count--) {
      run(500);
      await new Promise(setImmediate);
    }
  };
  // Because of its heartbeats the leader counts it as present for two seconds.
  cluster.isolate('b');
  world.dead = 'b';
  await rounds(3);
  t.strictSame(node.status().confState.voters, ['a', 'b', 'c'], 'without c nothing could commit');
  const { commit } = node.status();
  await rounds(1);
  t.ok(node.status().commit > commit, 'the group works');
  cluster.heal();
  world.dead = '';
  await rounds(8);
  t.strictSame(node.status().confState.voters, ['a'], 'with everybody there it goes on');
});

t.test('stalls: slow progress is no stall', async (t) => {
  const watch = new StallWatch({ diskMs: STALL_MS, applyMs: STALL_MS });
  const at = (
    nowMs: number,
    applied: number,
    commit: number,
    { writeAgeMs = 0, machineSilentMs = 0 } = {},
  ) => {
    const place = { commit: asIndex(commit), applied: asIndex(applied) };
    return watch.observe({ nowMs, writeAgeMs, machineSilentMs, ...place });
  };
  for (let second = 0; second < 60; second++) {
    t.equal(at(second * 1000, second, 1000), undefined, 'one entry a second is progress');
  }
  t.equal(at(60_000, 1000, 1000), undefined);
  t.equal(at(90_000, 1000, 1000), undefined, 'idle is no stall');
  t.equal(at(91_000, 1000, 1001), undefined, 'it counts from the commit on');
  t.strictSame(at(96_000, 1000, 1001), { of: 'apply', ageMs: 5_000 });
  const hung = at(96_000, 1000, 1001, { writeAgeMs: 7_000 });
  t.strictSame(hung, { of: 'disk', ageMs: 7_000 }, 'the cause is named');
  t.equal(at(96_100, 1001, 1001), undefined);
  t.equal(at(97_000, 1001, 1001, { machineSilentMs: 4_900 }), undefined, 'slow is not stuck');
  const silent = at(97_100, 1001, 1001, { machineSilentMs: 5_000 });
  t.strictSame(silent, { of: 'apply', ageMs: 5_000 }, 'a state that does not answer is one');
});

t.test('placement: a leader behind NAT hands over to the voter that all reach', async (t) => {
  const links = { relayed: ['b'], hiddenFrom: ['c'] };
  const directory = () =>
    new Map(Object.entries({ a: { links }, b: { links: { ...links, relayed: ['a'] } }, c: {} }));
  const { cluster, run, leader } = bench({ directory });
  run(10_000);
  t.equal(leader(), 'a', 'not before the successor has kept up for a while');
  run(10_000);
  t.equal(leader(), 'c');
  cluster.leader?.node.transferLeadership('a');
  run(30_000);
  t.equal(leader(), 'a', 'if leadership comes back, it stays for a while');
  run(40_000);
  t.equal(leader(), 'c');
});
