/** A leader that is stalled or impaired is replaced by a fitter voter, if there is one. */

import t from 'tap';
import { asIndex, asTerm, type NodeId, type ProgressStatus } from '../../raft/types.ts';
import { timingOf } from '../../src/consensus/consensus-options.ts';
import { LeaderDuties } from '../../src/consensus/leader-duties.ts';
import type { MembershipOptions } from '../../src/consensus/membership.ts';
import { QuorumProbe } from '../../src/consensus/quorum-probe.ts';
import { StallWatch } from '../../src/consensus/stall-watch.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { bytes } from '../raft/support/cluster.ts';
import { Site } from '../raft/support/site.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const STALL_MS = 5_000;

type BenchOptions = MembershipOptions & { voters?: NodeId[]; learners?: NodeId[] };

/**
 * A group led by `a`, in which every member has LeaderDuties; `run` advances the time for all.
 * `world` holds the members with each fault: `impaired` ones alone know of theirs, while all
 * members know the `unfit` ones.
 */
function bench({ voters = ['a', 'b', 'c'], learners = [], ...membership }: BenchOptions = {}) {
  const clock = new VirtualClock();
  const cluster = new Site(voters, { electionTicks: 10, heartbeatTicks: 2, learners });
  const some = () => new Set<NodeId>();
  const world = { stuck: some(), hanging: some(), impaired: some(), unfit: some(), dead: some() };
  const members = new Map([...voters, ...learners].map((id) => [id, memberOf(id)]));
  function memberOf(id: NodeId) {
    const { node } = cluster.get(id);
    const engine = { writeAgeMs: 0, applied: node.status().applied };
    const request = async (peer: string): Promise<unknown> => {
      if (world.dead.has(peer)) throw new Error('it does not answer');
      if (world.hanging.has(peer)) return { kind: 'again', reason: 'its disk hangs' };
      return { kind: 'done', fitness: members.get(peer)?.duties.fitness };
    };
    const unfit = () => new Set([...world.unfit, ...(world.impaired.has(id) ? [id] : [])]);
    const duties = new LeaderDuties(
      {
        clock,
        logger: silentLogger,
        engine,
        changeContext: () => new Uint8Array(),
        machine: { silentMs: () => 0 },
        quorumProbe: new QuorumProbe({ mesh: { request }, status: () => node.status() }),
        use: (action) => action(node),
      },
      timingOf({ electionTicks: 10 }),
      { ...membership, unfit },
    );
    return { node, engine, duties };
  }
  const run = async (ms: number, each = () => {}) => {
    for (let left = ms; left > 0; left -= 50) {
      clock.advance(50);
      each();
      for (const [id, { node, engine, duties }] of members) {
        if (!world.stuck.has(id)) engine.applied = node.status().applied;
        engine.writeAgeMs = world.hanging.has(id) ? engine.writeAgeMs + 50 : 0;
        duties.tick();
      }
      await new Promise(setImmediate);
      cluster.tick(1);
      if (left % 250 === 0) cluster.leader?.node.propose([bytes('x')]);
    }
  };
  const voting = () => cluster.leader?.node.status().confState.voters.toSorted();
  return { cluster, run, world, voting, leader: () => cluster.leader?.id };
}

for (const [what, fault] of [
  ['whose disk hangs', 'hanging'],
  ['whose state machine is stuck while commits go on', 'stuck'],
] as const) {
  t.test(`stalls: a leader ${what} transfers leadership, and is not elected again`, async (t) => {
    const { cluster, run, world, leader } = bench();
    await run(20_000);
    t.equal(leader(), 'a', 'a leader that works leads on');
    world[fault].add('a');
    await run(STALL_MS - 250);
    t.equal(leader(), 'a');
    await run(1_250);
    t.not(leader(), 'a');
    cluster.get('a').node.campaign();
    cluster.leader?.node.transferLeadership('a');
    await run(1_000);
    t.not(leader(), 'a', 'not even when it is told to take over');
    world[fault].clear();
    await run(1_000);
    cluster.leader?.node.transferLeadership('a');
    await run(3_000);
    t.equal(leader(), 'a', 'it works again');
  });
}

t.test('stalls: after a failed leadership transfer the next voter is tried', async (t) => {
  const { cluster, run, world, leader } = bench();
  cluster.lose = ({ type, to }) => type === 'timeout-now' && to === 'b';
  world.stuck.add('a');
  await run(STALL_MS + 3_000);
  t.equal(leader(), 'c');
});

t.test('stalls: a stuck voter with the longest log leads only to pass that log on', async (t) => {
  const { cluster, run, world } = bench();
  world.stuck.add('b');
  await run(STALL_MS + 1_000);
  cluster.leaveBehind('last', 'c');
  cluster.kill('a');
  world.dead.add('a');
  await run(7_000);
  t.same(cluster.leaders, ['a', 'b', 'c']);
  t.ok(cluster.get('c').data.includes('last'));
});

t.test('stalls: a stuck leader that reaches only the witness steps down', async (t) => {
  const { cluster, run, world, leader } = bench({ voters: ['a', 'b', 'w'] });
  cluster.lose = ({ from, to }) => from !== 'w' && to !== 'w';
  await run(10_000);
  t.equal(leader(), 'a', 'a leader that works stays');
  world.stuck.add('a');
  await run(STALL_MS + 9_000);
  t.equal(leader(), 'b');
});

t.test(
  'stalls: a leader whose heartbeats arrive but whose entries do not is replaced',
  async (t) => {
    const { cluster, run, leader } = bench();
    cluster.lose = (sent) => sent.from === 'a' && sent.type === 'append' && sent.entries.length > 0;
    await run(STALL_MS + 7_000);
    t.match(leader(), /^[bc]$/);
  },
);

for (const fault of ['hanging', 'stuck', 'impaired', 'unfit'] as const) {
  t.test(`fitness: nothing moves if all members are ${fault}`, async (t) => {
    const { cluster, run, world, voting } = bench({ learners: ['d'] });
    for (const id of ['a', 'b', 'c', 'd']) world[fault].add(id);
    await run(90_000);
    t.same([cluster.leaders, voting()], [['a'], ['a', 'b', 'c']]);
    t.notOk(cluster.sent.some(({ type }) => type === 'timeout-now'));
  });
}

for (const known of ['impaired', 'unfit'] as const) {
  t.test(`fitness: an impaired leader skips a voter that is ${known}`, async (t) => {
    const { cluster, run, world } = bench();
    world.impaired.add('a');
    world[known].add('b');
    await run(3_000);
    t.same(cluster.leaders, ['a', 'c']);
  });
}

t.test('fitness: only a stalled leader hands over to an impaired voter', async (t) => {
  const { run, world, leader } = bench({ voters: ['a', 'b', 'w'] });
  world.unfit.add('a').add('b');
  await run(10_000);
  t.equal(leader(), 'a');
  world.stuck.add('a');
  await run(STALL_MS + 1_000);
  t.equal(leader(), 'b');
});

t.test('fitness: an impaired leader does not wait for a voter that lags', async (t) => {
  const { cluster, run, world } = bench({ voters: ['a', 'b', 'w'] });
  cluster.lose = ({ type, to }) => type === 'append' && to === 'b';
  const { node } = cluster.get('a');
  node.propose(Array.from({ length: 600 }, () => bytes('x')));
  cluster.settle();
  world.impaired.add('a');
  const targets = new Set();
  await run(5_000, () => void targets.add(node.status().transferTarget));
  t.same([...targets], [undefined], 'a transfer would refuse writes');
});

t.test('fitness: a problem that every leader gets moves leadership ever more rarely', async (t) => {
  const { cluster, run, world, leader } = bench();
  await run(240_000, () => {
    world.impaired = new Set([leader() ?? '']);
  });
  t.ok(cluster.leaders.length >= 3, 'every voter is tried');
  t.ok(cluster.leaders.length <= 12, `${cluster.leaders.length} leaders in four minutes`);
});

t.test('fitness: a voter that stays unfit is replaced by a fit learner', async (t) => {
  const { run, world, voting } = bench({ learners: ['d', 'e'], votersMax: 3 });
  world.unfit.add('a').add('d');
  await run(55_000);
  t.same(voting(), ['a', 'b', 'c'], 'the problem may pass');
  await run(10_000);
  t.same(voting(), ['b', 'c', 'e']);
  world.unfit.clear();
  await run(10_000);
  t.same(voting(), ['b', 'c', 'e'], 'the vote does not move back');
});

t.test('membership: no voter is demoted while a voter that just died is needed', async (t) => {
  const { cluster, run, world } = bench({ votersMax: 1 });
  const { node } = cluster.get('a');
  // Because of its heartbeats the leader counts it as present for two seconds.
  cluster.isolate('b');
  world.dead.add('b');
  await run(1_500);
  t.strictSame(node.status().confState.voters, ['a', 'b', 'c'], 'without c nothing could commit');
  const { commit } = node.status();
  await run(500);
  t.ok(node.status().commit > commit, 'the group works');
  cluster.heal();
  world.dead.clear();
  await run(4_000);
  t.strictSame(node.status().confState.voters, ['a'], 'with everybody there it goes on');
});

t.test('stalls: a leader is patient with a voter that catches up', async (t) => {
  const watch = new StallWatch({ diskMs: STALL_MS, applyMs: STALL_MS });
  const at = (nowMs: number, match: number, state = 'replicate') => {
    const progress = [{ match, state, learner: false } as ProgressStatus];
    const place = { term: asTerm(2), commit: asIndex(100), lastIndex: asIndex(200) };
    const status = { role: 'leader', ...place, progress } as const;
    return watch.observe({ nowMs, writeAgeMs: 0, machineSilentMs: 0, applied: 100, status })?.of;
  };
  t.same([at(0, 0, 'snapshot'), at(59_000, 0, 'snapshot')], [undefined, undefined]);
  t.equal(at(60_000, 0, 'snapshot'), 'commit', 'a snapshot may never end');
  t.same([at(61_000, 50), at(65_000, 60), at(69_000, 101)], [undefined, undefined, undefined]);
  t.equal(at(74_000, 200), 'commit', 'later entries at the same voter bring no commit nearer');
});

t.test('stalls: slow progress is no stall', async (t) => {
  const watch = new StallWatch({ diskMs: STALL_MS, applyMs: STALL_MS });
  const at = (
    nowMs: number,
    applied: number,
    commit: number,
    { writeAgeMs = 0, machineSilentMs = 0 } = {},
  ) => {
    const place = { term: asTerm(2), commit: asIndex(commit), lastIndex: asIndex(commit) };
    const status = { role: 'follower', ...place, progress: [] } as const;
    return watch.observe({ nowMs, writeAgeMs, machineSilentMs, applied, status });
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
  await run(10_000);
  t.equal(leader(), 'a', 'not before the successor has kept up for a while');
  await run(10_000);
  t.equal(leader(), 'c');
  cluster.leader?.node.transferLeadership('a');
  await run(30_000);
  t.equal(leader(), 'a', 'if leadership comes back, it stays for a while');
  await run(40_000);
  t.equal(leader(), 'c');
});

t.test('placement: leadership does not move to a better placed voter that is unfit', async (t) => {
  const links = { relayed: ['b'], hiddenFrom: ['c'] };
  const directory = () =>
    new Map(Object.entries({ a: { links }, b: { links: { ...links, relayed: ['a'] } }, c: {} }));
  const { cluster, run, world } = bench({ directory });
  world.unfit.add('c');
  await run(30_000);
  t.same(cluster.leaders, ['a']);
});
