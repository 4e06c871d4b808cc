/** The log of a witness: its compaction, its restart, and a disk or a link that cannot keep up. */

import t, { type Test } from 'tap';
import type { TestMember } from '../../support/consensus-cluster.ts';
import { put } from '../../support/store-values.ts';
import { WitnessSite } from '../../support/witness-site.ts';

const SNAPSHOTS = { snapshotEntries: 50, trailingEntries: 10 };
const LARGE = { text: 'x'.repeat(100_000) };

const start = (t: Test, roundTripMs = 0) =>
  WitnessSite.start(t, { roundTripMs, consensus: { snapshots: SNAPSHOTS } });

const entriesOn = (site: WitnessSite, name: string): number =>
  site.disk(name).records.filter(({ type }) => type === 'entry').length;

const caughtUp = (site: WitnessSite, leader: TestMember): Promise<void> =>
  site.until(() => site.cluster.witness().status().applied === leader.consensus.status().commit);

const keysOf = ({ state }: TestMember): number => {
  const listed = state.list('/test/');
  return listed.kind === 'listed' ? listed.items.length : 0;
};

t.test("witness: it compacts its log with the leader's snapshots", async (t) => {
  const site = await WitnessSite.start(t, { roundTripMs: 20 });
  // The leader keeps its default limits, and so has no snapshot of its own accord.
  site.cluster.kill('w');
  await site.startWitness('w', { snapshots: SNAPSHOTS });
  const leader = await site.leader();
  for (let round = 0; round < 10; round++) {
    await site.writeMany(leader, 30);
    await site.pass(200);
    t.ok(entriesOn(site, 'w') <= 60, `${entriesOn(site, 'w')} entries`);
  }
  t.ok(entriesOn(site, 'a') > 300);
});

for (const roundTripMs of [0, 300]) {
  t.test(
    `witness at ${roundTripMs} ms: restarted, it restores a survivor far behind`,
    async (t) => {
      const site = await start(t, roundTripMs);
      const [leader, survivor] = await site.pair();
      site.cluster.kill(survivor.name);
      // More than a mebibyte, from which on a transfer begins with a question.
      await site.writeMany(leader, 12, LARGE);
      await site.writeMany(leader, 60);
      const behind = survivor.consensus.status().applied;
      await site.until(() => (site.disk('w').snapshot?.meta.index ?? 0) > behind + 20);
      await site.writeMany(leader, 3);
      site.cluster.kill(leader.name);
      site.cluster.kill('w');
      await site.startWitness('w');
      const back = await site.run(site.cluster.start(survivor.name));
      await site.write(await site.leader());
      t.equal(keysOf(back), 12 + 60 + 3 + 1);
      t.ok((site.disk(back.name).snapshot?.meta.index ?? 0) > behind, 'by a snapshot');
    },
  );
}

t.test('witness: with a stalled disk it delays no write, and then catches up', async (t) => {
  const site = await start(t);
  const [leader, follower] = await site.pair();
  const { promise, resolve } = Promise.withResolvers<void>();
  site.disk('w').beforeSync = () => promise;
  for (let round = 0; round < 20; round++) {
    t.ok((await site.write(leader)).ms < 50);
    await site.writeMany(leader, 10);
    await site.pass(500);
  }
  await t.rejects(site.run(leader.consensus.removeMember(follower.name)), /only 1 of the/);
  resolve();
  await caughtUp(site, leader);
  site.cluster.kill(leader.name);
  await site.write(follower);
  t.equal(keysOf(follower), 221);
});

t.test('witness: a failed write ends only itself, and it acknowledges nothing', async (t) => {
  const site = await start(t);
  const leader = await site.leader();
  const fatal: unknown[] = [];
  site.cluster.kill('w');
  await site.startWitness('w', { onFatal: (error) => fatal.push(error) });
  await site.pass(1_000);
  const before = leader.consensus.status().commit;
  site.disk('w').failNextAppend = true;
  await site.writeMany(leader, 5);
  await site.pass(1_000);
  t.match(fatal, [{ code: 'disk-failed' }]);
  t.equal(leader.consensus.status().progress.find(({ node }) => node === 'w')?.match, before);
  site.cluster.kill('w');
  site.disk('w').failNextAppend = false;
  await site.startWitness('w');
  await caughtUp(site, leader);
});

t.test('witness: without room for a snapshot it asks ever more rarely', async (t) => {
  const site = await start(t);
  const leader = await site.leader();
  const disk = site.disk('w');
  let offers = 0;
  disk.beforeSnapshot = () => {
    offers++;
    throw new Error('ENOSPC: no space left on device');
  };
  await site.writeMany(leader, 70);
  await site.pass(60_000);
  t.ok(offers >= 2 && offers <= 6, `${offers} transfers in a minute`);
  t.equal(site.cluster.witness().status().applied, leader.consensus.status().commit);
  disk.beforeSnapshot = () => {};
  await site.until(() => entriesOn(site, 'w') <= SNAPSHOTS.trailingEntries, 10);
});

t.test('witness: behind a slow link it neither slows the leader nor grows its log', async (t) => {
  const site = await start(t);
  const leader = await site.leader();
  site.cluster.kill('w');
  await site.writeMany(leader, 12, LARGE);
  await site.writeMany(leader, 100);
  await site.startWitness('w');
  // One frame of the snapshot in this time: the transfer outlasts all writes below.
  site.cluster.network.delay(leader.name, 'w', 800);
  const state = () => leader.consensus.status().progress.find(({ node }) => node === 'w')?.state;
  await site.until(() => state() === 'snapshot');
  const operations = [put('/test/things//busy', {})];
  let entriesMax = 0;
  let slowestMs = 0;
  for (let count = 0; count < 600; count++) {
    const startMs = site.clock.monotonicMs();
    await site.run(leader.store.transact({ checks: [], operations }));
    slowestMs = Math.max(slowestMs, site.clock.monotonicMs() - startMs);
    entriesMax = Math.max(entriesMax, entriesOn(site, leader.name));
  }
  t.equal(state(), 'snapshot', 'it is still being sent the first');
  t.ok(slowestMs < 50, `${slowestMs} ms`);
  t.ok(entriesMax <= 3 * SNAPSHOTS.snapshotEntries, `${entriesMax} entries`);
  await caughtUp(site, leader);
});
