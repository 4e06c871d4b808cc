/** Members that should not lead campaign last, but a connected majority always gets a leader. */

import t from 'tap';
import type { Entry } from '../../raft/types.ts';
import { bytes } from './support/cluster.ts';
import { Site, TIMEOUT } from './support/site.ts';

const SEEDS = Array.from({ length: 20 }, (_, at) => 10 * at + 1);
const VOTERS = ['a', 'b', 'c'];

for (const fitness of ['impaired', 'stalled'] as const) {
  t.test(`fitness: a fit voter is elected before one that is ${fitness}`, async (t) => {
    for (const seed of SEEDS) {
      const site = new Site(VOTERS, { seed });
      site.get('b').node.setFitness(fitness);
      site.tick(20 * TIMEOUT);
      site.kill('a');
      site.get('b').node.forgetLeader();
      site.get('b').node.campaign();
      t.ok(site.ticksUntilLeads('c') < 2 * TIMEOUT, `seed ${seed}`);
      t.same(site.leaders, ['a', 'c']);
    }
  });

  t.test(
    `fitness: ${fitness}, the voter with the longest log is elected as a last resort`,
    async (t) => {
      for (const seed of SEEDS) {
        const site = new Site(VOTERS, { seed });
        site.get('b').node.setFitness(fitness);
        site.leaveBehind('x', 'c');
        site.kill('a');
        t.ok(site.ticksUntilLeads('b') <= 10 * TIMEOUT, `seed ${seed}`);
        site.tick(2);
        t.same(site.get('c').data, ['x']);
      }
    },
  );

  t.test(`fitness: a sole voter that is ${fitness} does not wait`, async (t) => {
    const site = new Site(['a']);
    site.get('a').restart();
    site.get('a').node.setFitness(fitness);
    t.equal(site.ticksUntilLeads('a'), 1);
  });
}

t.test('fitness: an impaired voter is elected before a stalled one', async (t) => {
  for (const seed of SEEDS) {
    const site = new Site(VOTERS, { seed });
    site.get('b').node.setFitness('stalled');
    site.get('c').node.setFitness('impaired');
    site.kill('a');
    site.ticksUntilLeads('c');
    t.same(site.leaders, ['a', 'c'], `seed ${seed}`);
  }
});

t.test('fitness: a stalled member ignores TimeoutNow, and still votes', async (t) => {
  const site = new Site(VOTERS);
  site.get('b').node.setFitness('stalled');
  site.get('a').node.transferLeadership('b');
  site.tick(3 * TIMEOUT);
  t.same(site.leaders, ['a']);
  site.kill('a');
  t.ok(site.ticksUntilLeads('c') < 2 * TIMEOUT);
});

t.test('fitness: an impaired replica takes over from a witness', async (t) => {
  const site = new Site();
  site.get('b').node.setFitness('impaired');
  site.leaveBehind('x', 'b');
  site.kill('a');
  t.ok(site.ticksUntilLeads('b') < 6 * TIMEOUT);
  t.same(site.leaders, ['a', 'w', 'b']);
});

t.test('fitness: a leader that has stepped down campaigns after a stalled member', async (t) => {
  for (const seed of SEEDS) {
    const site = new Site(VOTERS, { seed });
    site.get('b').node.setFitness('stalled');
    site.leaveBehind('x', 'c');
    site.lose = ({ from, type }) => from === 'a' && type === 'append';
    site.get('a').node.propose([bytes('stays with a')]);
    site.get('a').node.stepDown();
    site.ticksUntilLeads('b');
    t.same(site.leaders, ['a', 'b'], `seed ${seed}`);
  }
});

t.test(
  'fitness: a stalled member campaigns although it cannot apply a membership change',
  async (t) => {
    const site = new Site(VOTERS, { learners: ['d', 'e'] });
    const stuck = site.get('b');
    const waiting: Entry[] = [];
    const apply = stuck.apply.bind(stuck);
    stuck.apply = (committed) => void waiting.push(...committed);
    stuck.node.setFitness('stalled');
    for (const node of ['d', 'e']) {
      site.change({ kind: 'remove', node });
      site.tick(2);
    }
    site.leaveBehind('x', 'c');
    site.kill('a');
    t.ok(site.ticksUntilLeads('b') <= 10 * TIMEOUT);
    const { confState } = stuck.node.status();
    t.same(confState.removed, ['d', 'e'], 'it counts votes in the committed configuration');
    const [first] = waiting;
    apply(waiting);
    t.equal(stuck.node.status().confState, confState, 'no change takes effect twice');
    t.same(first && stuck.node.snapshotMeta(first.index).confState.removed, ['d']);
  },
);
