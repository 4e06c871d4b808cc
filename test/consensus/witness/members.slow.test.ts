/** Members join and leave a site whose witness is 300 ms away, on virtual time. */

import t, { type Test } from 'tap';
import { WitnessSite } from '../../support/witness-site.ts';

const start = (t: Test, replicas = ['a', 'b']) =>
  WitnessSite.start(t, {
    replicas,
    roundTripMs: 300,
    consensus: { membership: { voterGoneMs: 10_000 } },
  });

/** Kills members, and asserts that the others keep an earlier write and accept another. */
async function assertSurvives(t: Test, site: WitnessSite, ...lost: string[]): Promise<void> {
  const { key } = await site.write(await site.leader());
  for (const name of lost) site.cluster.kill(name);
  const leader = await site.leader();
  await site.write(leader);
  t.ok(leader.state.get(key), `without ${lost}`);
}

async function remove(site: WitnessSite, name: string): Promise<void> {
  await site.run(site.cluster.member('a').consensus.removeMember(name));
  if (site.cluster.network.names().includes(name)) site.cluster.kill(name);
}

t.test('witness: four replicas and it survive the loss of two', async (t) => {
  const site = await start(t, ['a', 'b', 'c', 'd']);
  await site.untilVoters('abcdw');
  await assertSurvives(t, site, 'a', 'b');
});

t.test('witness: a third replica takes its vote, and it stands in for a dead one', async (t) => {
  const site = await start(t);
  await site.addReplica('c');
  await site.untilVoters('abc');
  site.cluster.kill('c');
  await site.untilVoters('abw');
  await assertSurvives(t, site, 'a');
});

t.test('witness: a second one waits, and replaces the first when that is dead', async (t) => {
  const site = await start(t);
  await site.addWitness('x');
  await site.pass(5_000);
  t.match(site.cluster.witness('x').status().confState, { learners: ['x'] });
  site.cluster.kill('w');
  await site.untilVoters('abx');
  await assertSurvives(t, site, 'a');
});

t.test('witness: a new machine replaces a dead one by itself', async (t) => {
  const site = await start(t);
  site.cluster.kill('b');
  await site.addReplica('c');
  await site.untilVoters('acw');
  await assertSurvives(t, site, 'a');
});

t.test('witness: a dead machine is removed with its consent, and then replaced', async (t) => {
  const site = await start(t);
  site.cluster.kill('b');
  await remove(site, 'b');
  await site.untilVoters('a');
  await site.addReplica('c');
  await site.untilVoters('acw');
  await assertSurvives(t, site, 'a');
});

t.test('witness: while it is dead, no replica can be removed, but it can', async (t) => {
  const site = await start(t);
  site.cluster.kill('w');
  await t.rejects(remove(site, 'b'), /only 1 of the remaining 2 voters can be reached/);
  await remove(site, 'w');
  await site.untilVoters('a');
  const { consensus } = site.cluster.member('a');
  await t.rejects(site.run(consensus.addMember('w', 'witness')), /ids are never reused/);
  await site.addWitness('x');
  await site.untilVoters('abx');
  await assertSurvives(t, site, 'a');
});

t.test('witness: the leader is removed, and the last replica is not', async (t) => {
  const site = await start(t);
  await remove(site, 'a');
  await site.untilVoters('b');
  const { consensus } = site.cluster.member('b');
  await t.rejects(site.run(consensus.removeMember('b')), /no other replica is up to date/);
  await assertSurvives(t, site, 'w');
});

t.test('witness: a member cannot change its kind', async (t) => {
  const site = await start(t);
  const { consensus } = site.cluster.member('b');
  await t.rejects(site.run(consensus.addMember('w')), /w is a witness: remove it/);
  await t.rejects(site.run(consensus.addMember('a', 'witness')), /a is a replica: remove it/);
});
