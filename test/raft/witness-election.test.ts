/** When a witness campaigns, and how it hands over. */

import t from 'tap';
import { brokenConfigLaw, changeConfig } from '../../raft/config-change.ts';
import type { ConfChangeStep, Message } from '../../raft/types.ts';
import { bootstrapDisk, bytes } from './support/cluster.ts';
import { Site, TIMEOUT } from './support/site.ts';

const SEEDS = Array.from({ length: 20 }, (_, at) => 10 * at + 1);

/** `w` leads, and `b` is up to date but may not campaign. */
function ledByWitness(site = new Site(), ...others: string[]): Site {
  site.leaveBehind('x', 'b');
  site.kill('a', ...others);
  site.get('w').node.forgetLeader();
  site.get('b').node.forgetLeader();
  site.get('b').node.setFitness('stalled');
  site.ticksUntilLeads('w');
  return site;
}

t.test('witness: a survivor that is up to date is elected, not the witness', async (t) => {
  for (const seed of SEEDS) {
    const site = new Site(undefined, { seed });
    site.kill('a');
    t.ok(site.ticksUntilLeads('b') < 2 * TIMEOUT);
    t.same(site.leaders, ['a', 'b']);
  }
});

t.test('witness: a survivor that is behind gets the log from it, and leads', async (t) => {
  for (const from of ['log', 'snapshot']) {
    const site = new Site();
    site.leaveBehind('x', 'b');
    const { commit } = site.get('a').node.status();
    if (from === 'snapshot') site.get('w').compact();
    site.kill('a');
    t.ok(site.ticksUntilLeads('b') < 2 * TIMEOUT, 'within its own election timeout');
    t.same(site.leaders, ['a', 'w', 'b']);
    if (from === 'log') t.same(site.get('b').data, ['x']);
    else t.equal(site.get('b').disk.snapshot.index, commit);
    t.notOk(site.sent.some((message) => message.type === 'append-response' && message.reject));
  }
});

t.test("witness: it replaces a survivor's longer tail of an older term", async (t) => {
  const site = new Site();
  site.isolate('a');
  site.get('a').node.propose(['void 1', 'void 2', 'void 3'].map(bytes));
  site.ticksUntilLeads('b');
  site.get('b').node.propose([bytes('x')]);
  site.tick(5 * TIMEOUT);
  site.kill('b');
  site.ticksUntilLeads('a');
  t.same(site.leaders, ['a', 'b', 'w', 'a']);
  t.same(site.get('a').data, ['x']);
});

t.test('witness: a replica with the same log refuses it, unless it may not lead', async (t) => {
  for (const stalled of [undefined, 'stalled'] as const) {
    const site = new Site();
    site.kill('a');
    site.get('b').node.forgetLeader();
    site.get('b').node.setFitness(stalled ?? 'fit');
    site.get('w').node.campaign();
    site.settle();
    t.same(site.leaders, stalled ? ['a', 'w'] : ['a']);
  }
});

t.test('witness: a survivor that may not campaign does not hold on to a dead leader', async (t) => {
  for (const seed of SEEDS) {
    const site = new Site(undefined, { seed });
    site.kill('a');
    site.get('b').node.setFitness('stalled');
    site.get('w').node.forgetLeader();
    t.ok(site.ticksUntilLeads('w') <= 6 * TIMEOUT, `seed ${seed}`);
  }
});

t.test('witness: of four replicas, one that is up to date gets its turn first', async (t) => {
  const site = new Site(['a', 'b', 'c', 'd', 'w']);
  site.leaveBehind('x', 'c', 'd');
  site.kill('a');
  for (const member of site.members.values()) member.node.forgetLeader();
  site.get('c').node.campaign();
  site.settle();
  site.ticksUntilLeads('b');
  t.same(site.leaders, ['a', 'b']);
});

t.test('witness: two survivors of four that are behind get the log from it', async (t) => {
  const site = new Site(['a', 'b', 'c', 'd', 'w']);
  site.leaveBehind('x', 'c', 'd');
  site.kill('a', 'b');
  site.tick(5 * TIMEOUT);
  t.match(site.leaders.join(), /^a,w,[cd]$/);
  t.same([site.get('c').data, site.get('d').data], [['x'], ['x']]);
});

t.test('witness: two that one survivor needs do not split their votes', async (t) => {
  for (const seed of SEEDS) {
    const site = new Site(['a', 'b', 'c', 'w1', 'w2'], { seed });
    site.leaveBehind('x', 'b', 'c');
    site.kill('a', 'b');
    t.ok(site.ticksUntilLeads('c') < 5 * TIMEOUT, `seed ${seed}`);
    t.equal(site.get('c').node.status().term, site.get('a').node.status().term + 2);
  }
});

t.test("witness: another witness' request does not make it campaign", async (t) => {
  const site = new Site(['a', 'b', 'c', 'w1', 'w2']);
  site.leaveBehind('x', 'w2');
  site.lose = ({ from, to }) => !from.startsWith('w') || !to.startsWith('w');
  site.get('w1').node.forgetLeader();
  const requests = site.during('pre-vote', () => {
    for (let round = 0; round < 4; round++) {
      site.get('w2').node.campaign();
      site.tick(TIMEOUT, ['w1']);
    }
  });
  t.same([...new Set(requests.map(({ from }) => from))], ['w2']);
});

t.test(
  'witness: it campaigns unasked for a survivor that does not know that it votes',
  async (t) => {
    const site = new Site(['a'], { learners: ['b', 'w'] });
    site.isolate('b');
    site.change({ kind: 'add-voter', node: 'b' }, { kind: 'add-voter', node: 'w' });
    site.tick(2);
    t.match(site.get('w').node.status().confState, { voters: ['a', 'b', 'w'] });
    site.kill('a');
    site.get('w').node.forgetLeader();
    t.ok(site.ticksUntilLeads('b') <= 6 * TIMEOUT);
  },
);

t.test(
  'witness: it leaves a joint configuration to the replica that it hands over to',
  async (t) => {
    const site = new Site(undefined, { learners: ['c'] });
    // `a` commits the joint configuration with `w`; its entry that leaves it reaches nobody.
    site.lose = (message) =>
      ['b', 'c'].includes(message.to) ||
      (message.type === 'append' && message.entries.some(({ index }) => index > 3));
    site.change({ kind: 'remove', node: 'c' }, { kind: 'add-voter', node: 'b' });
    site.tick(2);
    site.kill('a', 'c');
    site.get('b').node.setFitness('stalled');
    site.get('w').node.forgetLeader();
    t.ok(site.ticksUntilLeads('w') <= 6 * TIMEOUT);
    site.tick(2);
    t.same(site.get('w').node.status().confState.votersOutgoing, ['a', 'b', 'w']);
    site.get('b').node.setFitness('fit');
    site.ticksUntilLeads('b');
    t.same(site.get('w').node.status().confState.votersOutgoing, []);
  },
);

t.test('witness: elected with its own removal in the log, it hands over and is out', async (t) => {
  const site = new Site();
  site.lose = ({ to }) => to !== 'w';
  site.change({ kind: 'remove', node: 'w' });
  site.settle();
  site.get('a').restart();
  site.kill('a');
  site.tick(3 * TIMEOUT);
  t.same(site.leaders, ['a', 'w', 'b']);
  t.not(site.get('w').node.status().role, 'leader');
  site.heal();
  site.tick(10 * TIMEOUT);
  t.match(site.leader?.id, /^[ab]$/);
  t.same(site.leader?.node.status().confState.removed, ['w']);
});

t.test('witness: as leader it takes no proposal, and hands over as soon as it can', async (t) => {
  const site = ledByWitness();
  const { node } = site.get('w');
  const refusal = { kind: 'dropped', reason: 'a witness leads only to hand over' };
  t.same(node.propose([bytes('y')]), refusal);
  const steps = [{ kind: 'remove', node: 'a' }] as const;
  t.same(node.proposeConfChange({ steps, context: bytes('') }), refusal);
  site.tick(3 * TIMEOUT + 1);
  site.get('b').node.setFitness('fit');
  t.equal(site.ticksUntilLeads('b'), 1);
});

t.test('witness: a replica that ignores TimeoutNow does not keep the others waiting', async (t) => {
  const site = ledByWitness();
  site.get('a').restart();
  site.heal();
  t.ok(site.ticksUntilLeads('a') <= 2 * TIMEOUT, 'the other replica gets the next turn');
  const reversed = new Site(['b', 'a', 'w']);
  ledByWitness(reversed).get('a').restart();
  reversed.heal();
  t.ok(reversed.ticksUntilLeads('a') <= 2 * TIMEOUT, 'whichever answers first');
});

t.test('witness: it is no target of a transfer, nor of a leader that leaves', async (t) => {
  const site = new Site(['a', 'w', 'x', 'y']);
  const handOvers = site.during('timeout-now', () => {
    site.get('a').node.transferLeadership('w');
    site.change({ kind: 'remove', node: 'a' });
    site.tick(2);
  });
  t.same(
    handOvers.map(({ to }) => to),
    ['x'],
  );
  const { term } = site.get('w').node.status();
  const order: Message = { type: 'timeout-now', from: 'x', to: 'w', term };
  site.deliver(order);
  t.match(site.get('w').node.status(), { role: 'follower', term });
});

t.test('witness: it cannot help a leader against the lease promise of a replica', async (t) => {
  const site = new Site(undefined, { lease: { promiseMs: 200, tickMs: 50 } });
  site.tick(1);
  site.leaveBehind('x', 'b');
  site.kill('a');
  site.get('b').node.forgetLeader();
  site.get('w').node.forgetLeader();
  site.tick(TIMEOUT, ['w']);
  site.get('w').node.campaign();
  site.settle();
  t.same(site.leaders, ['a']);
});

t.test('witness: witnesses are never a majority, and nobody changes its kind', async (t) => {
  const { confState } = bootstrapDisk(['a', 'b', 'w1'], {
    learners: ['c', 'w2'],
    witnesses: ['w1', 'w2'],
  }).snapshot;
  const after = (...steps: ConfChangeStep[]) =>
    changeConfig(confState, { steps, context: bytes('') });
  t.match(after({ kind: 'add-voter', node: 'w2' }, { kind: 'remove', node: 'b' }), {
    reason: 'witnesses are never a majority of the voters',
  });
  t.match(after({ kind: 'add-witness', node: 'c' }), { reason: /^c is a replica/ });
  for (const kind of ['add-learner', 'remove'] as const) {
    t.match(after({ kind, node: 'w1' }), { confState: { witnesses: ['w1', 'w2'] } });
  }
  t.equal(brokenConfigLaw(confState), undefined);
  t.equal(
    brokenConfigLaw({ ...confState, voters: ['w1'] }),
    'witnesses are no majority of the voters',
  );
});
