/** A witness beside a leader that lives: its rest, reads, and cuts between the replicas. */

import t from 'tap';
import type { Message } from '../../raft/types.ts';
import { bytes } from './support/cluster.ts';
import { REST, Site, TIMEOUT } from './support/site.ts';

const betweenReplicas = ({ from, to }: Message) => from !== 'w' && to !== 'w';

/** The witness rests, and has heard nothing for several election timeouts. */
function rested(): Site {
  const site = new Site();
  site.tick(5 * TIMEOUT);
  return site;
}

const heartbeatsToWitness = (site: Site, action: () => void): number =>
  site.during('heartbeat', action).filter(({ to }) => to === 'w').length;
const terms = (site: Site) => [...site.members.values()].map(({ node }) => node.status().term);

t.test('witness: it rests while the replicas are a quorum, and does not campaign', async (t) => {
  const site = rested();
  t.equal(
    heartbeatsToWitness(site, () => site.tick(3 * (REST + 1))),
    3,
  );
  t.notOk(site.sent.some(({ type, from }) => type === 'pre-vote' && from === 'w'));
  site.kill('b');
  site.tick(2);
  t.equal(
    heartbeatsToWitness(site, () => site.tick(50)),
    50,
    'without them it gets every heartbeat',
  );
});

t.test('witness: a rest counts neither for a commit nor for a read', async (t) => {
  const site = rested();
  const leader = site.get('a');
  site.isolate('a');
  leader.node.readIndex(1);
  site.tick(1);
  leader.node.propose([bytes('x')]);
  site.tick(5 * TIMEOUT);
  t.same([leader.data, leader.reads], [[], []]);
});

t.test('witness: a read asks it only when the other replica is lost', async (t) => {
  const site = new Site();
  const leader = site.get('a');
  // The witness is the first to answer a round, which would make it the one to ask.
  site.isolate('b');
  site.tick(1);
  site.heal();
  const read = (id: number) => () => {
    leader.node.readIndex(id);
    site.settle();
  };
  t.equal(heartbeatsToWitness(site, read(1)), 0);
  site.kill('b');
  read(2)();
  site.tick(3);
  t.equal(heartbeatsToWitness(site, read(3)), 1);
  t.same(
    leader.reads.map(({ requestId }) => requestId),
    [1, 2, 3],
  );
});

t.test('witness: a cut between the replicas changes no term', async (t) => {
  const site = rested();
  const before = terms(site);
  site.lose = betweenReplicas;
  site.tick(10 * TIMEOUT);
  site.lose = ({ from }) => from === 'a';
  site.tick(TIMEOUT + 2);
  site.lose = betweenReplicas;
  site.tick(TIMEOUT);
  t.same(terms(site), before, "not even if the leader's link stalls for an election timeout");
  site.kill('a');
  t.ok(site.ticksUntilLeads('b') < 7 * TIMEOUT, 'a leader that dies then is replaced');
});

t.test('witness: a broken connection between the replicas ends its rest at once', async (t) => {
  const site = rested();
  const before = terms(site);
  site.lose = betweenReplicas;
  site.get('a').node.reportUnreachable('b');
  site.settle();
  // As the driver does, without waiting for a tick.
  site.get('b').node.forgetLeader();
  site.get('b').node.campaign();
  site.settle();
  t.same(terms(site), before);
});

t.test('witness: a leader bears a slow witness, and steps down without it', async (t) => {
  const site = rested();
  const { node } = site.get('a');
  site.kill('b');
  site.tick(2 * TIMEOUT);
  site.kill('b', 'w');
  site.tick(2 * TIMEOUT + 1);
  t.equal(node.status().role, 'leader');
  site.tick(2 * TIMEOUT);
  t.not(node.status().role, 'leader');
});

t.test('witness: a leader that is cut off steps down although the witness rested', async (t) => {
  for (let phase = 0; phase < TIMEOUT; phase++) {
    const site = rested();
    site.tick(phase);
    site.isolate('a');
    site.tick(4 * TIMEOUT + 2);
    t.not(site.get('a').node.status().role, 'leader');
  }
});
