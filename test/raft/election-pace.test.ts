/**
 * Duration of elections: pre-vote retries, precedence among candidates, election timeouts adapted
 * by the driver.
 */

import t from 'tap';
import { Cluster } from './support/cluster.ts';
import { Solo } from './support/solo.ts';

const upToDate = { lastIndex: 1, lastTerm: 1 };

t.test(
  'election: a candidate refused because of a lease retries within half a timeout',
  async (t) => {
    const solo = new Solo({ electionTicks: 10, heartbeatTicks: 2, random: () => 0.99 });
    t.equal(solo.tick(19).length, 2, 'the follower waits almost twice the shortest timeout');
    t.same(solo.tick(6), [], 'a moment in which answers may come');
    t.match(solo.tick(1), [
      { type: 'pre-vote', to: 'b', term: 2 },
      { type: 'pre-vote', to: 'c', term: 2 },
    ]);
    t.equal(solo.status.term, 1, 'asking costs no term');
  },
);

t.test('election: a silent leader is replaced before the longest timeout', async (t) => {
  for (let seed = 1; seed <= 50; seed++) {
    const cluster = new Cluster(['a', 'b', 'c'], { seed, electionTicks: 10, heartbeatTicks: 2 });
    cluster.elect('a');
    cluster.tick(6);
    cluster.isolate('a');
    let ticks = 0;
    for (; ticks < 100 && cluster.leader?.id === 'a'; ticks++) cluster.tick(1, ['b', 'c']);
    t.ok(ticks <= 21, `seed ${seed}: ${ticks} ticks`);
  }
});

t.test('election: of two simultaneous pre-candidates the lower id takes precedence', async (t) => {
  const asks = { type: 'pre-vote', term: 2, ...upToDate } as const;
  const poll = () => {
    const solo = new Solo({ heartbeatTicks: 2, electionTicks: 10 });
    solo.node.campaign();
    solo.drain();
    return solo;
  };
  t.match(poll().step({ ...asks, from: 'b' }), [{ type: 'pre-vote-response', reject: true }]);
  t.match(
    poll().step({ ...asks, from: 'b', lastIndex: 2 }),
    [{ reject: false }],
    'a longer log goes before any name',
  );
  const waiting = poll();
  waiting.tick(2);
  t.match(
    waiting.step({ ...asks, from: 'b' }),
    [{ reject: false }],
    'whose poll leads nowhere holds up nobody',
  );
  const idle = new Solo();
  t.match(idle.step({ ...asks, from: 'b' }), [{ reject: false }], 'who does not ask grants');
});

t.test(
  'election: voters that lose their leader at the same moment do not split the vote',
  async (t) => {
    const cluster = new Cluster(['a', 'b', 'c', 'd', 'e']);
    cluster.elect('e');
    cluster.isolate('e');
    for (const id of ['a', 'b', 'c', 'd']) cluster.get(id).node.forgetLeader();
    for (const id of ['d', 'c', 'b', 'a']) cluster.get(id).node.campaign();
    cluster.settle();
    t.equal(cluster.get('a').node.status().role, 'leader', 'in the first round, without a tick');
  },
);

t.test('election: timeouts and leases follow what the driver measures', async (t) => {
  const solo = new Solo({ electionTicks: 10 });
  solo.node.adaptElectionTicks(30);
  solo.step({ type: 'heartbeat', term: 1 });
  t.same(solo.tick(29), []);
  t.same(solo.step({ type: 'pre-vote', term: 2, ...upToDate }), [], 'the lease is as long');
  t.equal(solo.tick(1).length, 2);
  const back = new Solo({ electionTicks: 10 });
  back.node.adaptElectionTicks(30);
  back.node.adaptElectionTicks(3);
  t.same(back.tick(9), [], 'never shorter than the option');
  t.equal(back.tick(1).length, 2);
});

t.test('election: a longer election timeout delays check-quorum as well', async (t) => {
  const solo = new Solo({ electionTicks: 10 });
  solo.node.adaptElectionTicks(25);
  solo.lead();
  solo.tick(49);
  t.equal(solo.status.role, 'leader');
  solo.tick(1);
  t.equal(solo.status.role, 'follower');
});
