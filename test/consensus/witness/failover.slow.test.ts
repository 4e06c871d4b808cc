/** Two replicas and a witness under each loss, on virtual time with the product's default timing. */

import t from 'tap';
import { WitnessSite } from '../../support/witness-site.ts';

const ROUNDS = 3;

/** Silences a machine, as a power cut does. */
function cutOff({ cluster }: WitnessSite, name: string): void {
  cluster.network.cut([name], cluster.network.names());
}

for (const { roundTripMs, limitMs } of [
  { roundTripMs: 0, limitMs: 1_500 },
  { roundTripMs: 200, limitMs: 3_000 },
  { roundTripMs: 300, limitMs: 4_000 },
]) {
  t.test(`witness at ${roundTripMs} ms: a survivor that is behind writes again`, async (t) => {
    const site = await WitnessSite.start(t, { roundTripMs });
    const times: number[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      const [leader, survivor] = await site.pair();
      const { term } = leader.consensus.status();
      site.cluster.network.cut([leader.name], [survivor.name]);
      const { key } = await site.write(leader);
      cutOff(site, leader.name);
      t.equal(survivor.state.get(key), undefined, 'only the leader and the witness have it');
      times.push((await site.write(survivor)).ms);
      t.ok(survivor.state.get(key), 'the acknowledged write is there');
      t.equal(survivor.consensus.status().term, term + 2, "after one term of the witness'");
      site.cluster.network.heal();
      await site.pass(3_000 + 9 * round);
    }
    t.ok(Math.max(...times) <= limitMs, `${times.join(' ')} ms`);
  });

  t.test(`witness at ${roundTripMs} ms: a survivor with the whole log wins itself`, async (t) => {
    const site = await WitnessSite.start(t, { roundTripMs });
    const times: number[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      const [leader, survivor] = await site.pair();
      const { term } = leader.consensus.status();
      cutOff(site, leader.name);
      times.push((await site.write(survivor)).ms);
      await site.run(survivor.consensus.readBarrier());
      await site.pass(5_000);
      t.equal(survivor.consensus.status().term, term + 1, 'one election, and it stays the leader');
      site.cluster.network.heal();
      await site.pass(5_000 + 9 * round);
    }
    t.ok(Math.max(...times) <= 900 + 5 * roundTripMs, `${times.join(' ')} ms`);
  });

  t.test(`witness at ${roundTripMs} ms: a fast campaign waits for its vote`, async (t) => {
    const site = await WitnessSite.start(t, { roundTripMs });
    for (let round = 0; round < 2 * ROUNDS; round++) {
      const [leader, survivor] = await site.pair();
      const { term } = leader.consensus.status();
      site.cluster.kill(leader.name);
      await site.write(survivor);
      t.equal(survivor.consensus.status().term, term + 1, 'one election');
      await site.run(site.cluster.start(leader.name));
      await site.pass(3_000);
    }
  });
}

t.test('witness: the replicas write and read without waiting for it', async (t) => {
  const site = await WitnessSite.start(t, { roundTripMs: 300 });
  const [leader, follower] = await site.pair();
  t.strictSame(leader.consensus.status().confState.voters, ['a', 'b', 'w']);
  // The witness answers the reads of this time, and must not be asked for later ones.
  site.cluster.kill(follower.name);
  await site.run(leader.consensus.readBarrier());
  const back = await site.run(site.cluster.start(follower.name));
  await site.pass(2_000);
  for (const member of [leader, back]) {
    const startMs = site.clock.monotonicMs();
    await site.write(member);
    await site.run(member.consensus.readBarrier());
    t.ok(site.clock.monotonicMs() - startMs < 50, `on ${member.name}`);
  }
  site.cluster.kill('w');
  t.ok((await site.write(back)).ms < 50, 'and without it');
});

t.test('witness: while it leads, a replica shows no leader', async (t) => {
  const site = await WitnessSite.start(t, { roundTripMs: 200 });
  const [leader, survivor] = await site.pair();
  site.cluster.network.cut([leader.name], [survivor.name]);
  await site.write(leader);
  site.cluster.kill(leader.name);
  await site.until(() => site.cluster.witness().status().role === 'leader');
  const shown = new Set<string | undefined>();
  await site.until(() => {
    shown.add(survivor.consensus.status().leader);
    return survivor.leadership.length > 0;
  });
  t.strictSame(shown, new Set([undefined, survivor.name]));
});

t.test('witness: leadership is never transferred to it', async (t) => {
  const site = await WitnessSite.start(t);
  const [leader, follower] = await site.pair();
  await t.rejects(site.run(leader.consensus.transferLeadership('w')), /w is a witness/);
  site.cluster.kill(follower.name);
  await site.write(leader);
  await site.pass(1_000);
  await t.rejects(site.run(leader.consensus.transferLeadership()), /no other voter/);
});

for (const roundTripMs of [0, 300]) {
  t.test(`witness at ${roundTripMs} ms: a cut between the replicas moves nothing`, async (t) => {
    const site = await WitnessSite.start(t, { roundTripMs });
    const [leader, follower] = await site.pair();
    const { network } = site.cluster;
    const { term } = leader.consensus.status();
    network.cut([leader.name], [follower.name]);
    await site.pass(5_000);
    for (let round = 0; round < 5; round++) {
      // A lost packet: longer than an election timeout.
      network.link(leader.name, 'w').state = 'silent';
      await site.pass(600);
      network.heal();
      network.cut([leader.name], [follower.name]);
      await site.pass(2_000);
      if (round > 1) await site.write(leader);
    }
    t.match(leader.consensus.status(), { role: 'leader', term });
    t.equal(follower.consensus.status().leader, undefined);
  });
}

t.test('witness: an idle site sends it a heartbeat every 30 s, and it stays quiet', async (t) => {
  const site = await WitnessSite.start(t, { roundTripMs: 300 });
  const { network } = site.cluster;
  const { term } = site.cluster.witness().status();
  const carry = network.carry.bind(network);
  let frames = 0;
  network.carry = (from, to, action) => {
    if (from === 'w' || to === 'w') frames++;
    carry(from, to, action);
  };
  await site.pass(95_000);
  t.equal(frames, 6);
  t.match(site.cluster.witness().status(), { role: 'follower', term, leader: 'a' });
});
