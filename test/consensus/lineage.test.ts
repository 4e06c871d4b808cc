import t from 'tap';
import { bootstrapConfState } from '../../raft/config-change.ts';
import { asIndex, asTerm, type Entry, type Message, type RaftStatus } from '../../raft/types.ts';
import { ForkGuard } from '../../src/consensus/lineage/fork-guard.ts';
import {
  EPOCHS_MAX,
  extend,
  findFork,
  type Lineage,
  lineageOf,
} from '../../src/consensus/lineage/lineage.ts';
import { decodeLineage, encodeLineage } from '../../src/consensus/message-codec.ts';
import { silentLogger as logger } from '../../src/lib/logger.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const at = (index: number, term: number) => ({ index: asIndex(index), term: asTerm(term) });
/** A word for each entry: its term, and a letter for the leader's nonce. */
const entriesOf = (log: string): Entry[] =>
  log.split(' ').map((word, before) => ({
    ...at(before + 1, Number.parseInt(word, 10)),
    kind: 'empty',
    data: Buffer.from(word.replace(/\d+/, '').repeat(4)),
  }));
const of = (log: string): Lineage => entriesOf(log).reduce(extend, lineageOf(at(0, 0)));

t.test('lineage: two logs have a fork unless one can be the beginning of the other', async (t) => {
  const long = Array.from({ length: 2 * EPOCHS_MAX }, (_, term) => term + 1).join(' ');
  const cases: [string, Lineage, Lineage, number | undefined][] = [
    ['one lags', of('1a 1'), of('1a 1 1 2b'), undefined],
    ['one is empty', lineageOf(at(0, 0)), of('1a'), undefined],
    ['one has a snapshot without epochs', lineageOf(at(3, 2)), of('1a 2b 2 2 3a'), undefined],
    ['one has dropped its old epochs', of(long), of('1 2 3'), undefined],
    ['a term began too early', of('1a 1 1'), of('1a 1 2b'), 3],
    ['each has a term of its own', of('1a 2a'), of('1a 3b 3'), 2],
    ['a term had two leaders', of('1a 2a 2'), of('1a 2b 2'), 2],
    ['a later entry has an earlier term', of('1a 3a'), lineageOf(at(9, 2)), 9],
  ];
  for (const [name, one, other, fork] of cases) {
    t.strictSame([findFork(one, other), findFork(other, one)], [fork, fork], name);
  }
  const report = { ...of(long), soleVoter: 'a' };
  t.strictSame(decodeLineage(encodeLineage(report)), report);
  t.equal(decodeLineage(encodeLineage(report).subarray(0, 9)), undefined);
});

/** Member a of a, b and the witness w, with three committed entries and one that is not. */
function member(leader?: string) {
  const clock = new VirtualClock();
  const confState = bootstrapConfState(['a', 'b', 'w']);
  const fatal: unknown[] = [];
  const status = () => ({ id: 'a', term: 2, lastIndex: 4, leader, confState }) as RaftStatus;
  const guard = new ForkGuard(
    {
      clock,
      logger,
      status,
      isWitness: (peer) => peer === 'w',
      onFork() {},
      onFatal: (error) => fatal.push(error.code),
    },
    {
      snapshot: { ...at(0, 0), confState },
      entries: entriesOf('1a 2a 2 2'),
      hardState: { term: asTerm(2), vote: undefined, commit: asIndex(3) },
    },
  );
  const admits = (from: string, body: object) =>
    guard.admits({ from, to: 'a', term: 3, ...body } as Message);
  return { guard, clock, fatal, admits, confState };
}

t.test(
  'lineage: a member ends only for a replica that keeps leading another history',
  async (t) => {
    const ends = ({ from = 'b', log = '1a 3b', leader = '', beats = 60, everyMs = 100 }) => {
      const { guard, clock, fatal, admits } = member(leader || undefined);
      guard.reported(from, of(log));
      for (let left = beats; left > 0; left--) {
        admits(from, { type: 'heartbeat' });
        clock.advance(everyMs);
      }
      return fatal.includes('rolled-back');
    };
    t.ok(ends({}));
    t.notOk(ends({ log: '1a 2a 2 3b' }), 'only an uncommitted entry differs');
    t.notOk(ends({ from: 'w' }), 'a witness leads');
    t.notOk(ends({ leader: 'a' }), 'its own history has a leader');
    t.notOk(ends({ everyMs: 1 }), 'the other leader has stepped down');
    t.notOk(ends({ beats: 3, everyMs: 60_000 }), 'the other leader was paused');
  },
);

t.test(
  'lineage: appends and snapshots of another history are refused without a report',
  async (t) => {
    const append = (log: string, term = 3) =>
      member().admits('b', {
        type: 'append',
        term,
        prevIndex: 1,
        prevTerm: 1,
        entries: entriesOf(log).slice(1),
      });
    t.ok(append('1a 2a 2 3b'));
    t.notOk(append('1a 2a 3b'));
    t.ok(append('1a 1', 1), 'a deposed leader may have other entries');
    const { guard, confState } = member();
    const snapshot = (log: string) => ({ ...at(9, 3), confState, epochs: of(log).epochs });
    t.ok(guard.admitsSnapshot('b', snapshot('1a 2a 2 3b')));
    t.notOk(guard.admitsSnapshot('b', snapshot('1a 2a 3b')));
  },
);

t.test('lineage: a member that is known to lack committed entries takes no vote', async (t) => {
  const takesVote = (peer: string, log: string) => {
    const { guard, admits } = member();
    guard.reported(peer, of(log));
    return admits('w', { type: 'vote-response', reject: false });
  };
  t.notOk(takesVote('b', '1a 2a 2 2 2'));
  t.ok(takesVote('b', '1a 2a 2 2'));
  t.ok(takesVote('b', '1a 3b 3 3 3'), 'those of another history do not count');
});
