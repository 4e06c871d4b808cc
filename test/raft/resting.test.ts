import t from 'tap';
import type { Message } from '../../raft/types.ts';
import { bootstrapDisk, bytes, Cluster } from './support/cluster.ts';

const VOTERS = ['a', 'b', 'c'];
const REST = 100;

/** Leader `a`, which sends a heartbeat at every tick, and the learner `d` at rest. */
function rested() {
  const cluster = new Cluster([]);
  for (const id of [...VOTERS, 'd']) cluster.add(id, bootstrapDisk(VOTERS, { learners: ['d'] }));
  const leader = cluster.elect('a').node;
  leader.restLearners(REST);
  cluster.tick(3);
  /** Counts the heartbeats to `node` in `ticks` ticks; `lose` drops messages meanwhile. */
  const heartbeats = (node: string, ticks: number, lose = (_: Message) => false) => {
    let count = 0;
    cluster.lose = (message) => {
      if (message.type === 'heartbeat' && message.to === node) count++;
      return lose(message);
    };
    cluster.tick(ticks);
    cluster.heal();
    return count;
  };
  const isActive = () => leader.status().progress.find(({ node }) => node === 'd')?.recentlyActive;
  return { cluster, leader, learner: cluster.get('d'), heartbeats, isActive };
}

t.test('resting: an idle learner gets few heartbeats and counts as active', async (t) => {
  const { heartbeats, isActive } = rested();
  t.equal(heartbeats('d', 3 * (REST + 1)), 3);
  t.equal(heartbeats('b', 50), 50, 'a voter gets every one');
  t.equal(isActive(), true);
});

t.test('resting: a learner that missed an entry or its commit index gets it at once', async (t) => {
  for (const lost of ['everything', 'the commit index']) {
    const { cluster, leader, learner, heartbeats } = rested();
    cluster.lose = (message) => {
      const hasEntries = message.type === 'append' && message.entries.length > 0;
      return message.to === 'd' && (lost === 'everything' || !hasEntries);
    };
    leader.propose([bytes('x')]);
    cluster.tick(3);
    t.strictSame(learner.data, []);
    cluster.heal();
    cluster.tick(1);
    t.strictSame(learner.data, ['x'], lost);
    cluster.tick(1);
    t.equal(heartbeats('d', 50), 0, 'and rests again');
  }
});

t.test('resting: a learner whose connection broke learns of its leader again', async (t) => {
  const { cluster, leader, learner } = rested();
  learner.restart();
  leader.reportUnreachable('d');
  cluster.tick(1);
  t.equal(learner.node.status().leader, 'a');
});

t.test('resting: a learner that does not answer stops resting, and is inactive', async (t) => {
  const { heartbeats, isActive } = rested();
  const dead = ({ to }: Message) => to === 'd';
  heartbeats('d', REST, dead);
  t.equal(heartbeats('d', 30, dead), 30);
  t.equal(isActive(), false);
});

t.test('resting: a promoted learner gets every heartbeat', async (t) => {
  const { cluster, leader, heartbeats } = rested();
  leader.proposeConfChange({ steps: [{ kind: 'add-voter', node: 'd' }], context: bytes('') });
  cluster.settle();
  t.equal(heartbeats('d', 50), 50);
});
