import t from 'tap';
import { asTerm, type RaftStatus } from '../../raft/types.ts';
import { ElectionCauses } from '../../src/consensus/election-causes.ts';
import { Cluster } from '../raft/support/cluster.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

/** The member `a`, whose connection to the leader `c` of term 1 broke, and which won term 2. */
function winner() {
  const causes = new ElectionCauses(new VirtualClock());
  let status = new Cluster(['a', 'b', 'c']).elect('a').node.status();
  const become = (role: RaftStatus['role'], term: number, leader?: string) => {
    const was = status;
    status = { ...was, role, term: asTerm(term), leader };
    causes.observe(was, status, undefined);
  };
  const gain = () => causes.annotate({ kind: 'gained', term: status.term });
  become('follower', 1, 'c');
  causes.leaderDisconnected();
  become('follower', 1);
  become('leader', 2, 'a');
  return { become, gain };
}

t.test('election causes: a leader that is elected again has returned', async (t) => {
  const { become, gain } = winner();
  t.match(gain(), { term: 2, election: { cause: 'connection', previous: 'c' } });
  become('follower', 3);
  become('leader', 4, 'a');
  t.match(gain(), { term: 4, election: { cause: 'return', previous: 'a' } });
});

t.test('election causes: a winner that is deposed before it has led keeps the cause', async (t) => {
  const { become, gain } = winner();
  become('follower', 3);
  become('leader', 4, 'a');
  t.match(gain(), { term: 4, election: { cause: 'connection', previous: 'c' } });
});
