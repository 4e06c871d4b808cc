import t from 'tap';
import { asIndex, asTerm, type Entry } from '../../../raft/types.ts';
import type { Outcome } from '../../../src/consensus/proposals/attempt.ts';
import { Placements } from '../../../src/consensus/proposals/placements.ts';

const entry = (index: number, term: number): Entry => ({
  index: asIndex(index),
  term: asTerm(term),
  kind: 'data',
  data: Buffer.of(1),
});

function setUp() {
  const placements = new Placements(asIndex(10));
  /** Places a proposal, and returns the list that collects its outcomes. */
  const place = (index: number, term: number, endMs = 1000): Outcome[] => {
    const outcomes: Outcome[] = [];
    placements.add(entry(index, term), { endMs, settle: (outcome) => outcomes.push(outcome) });
    return outcomes;
  };
  return { placements, place };
}

const kinds = (outcomes: readonly Outcome[]) => outcomes.map(({ kind }) => kind);

t.test(
  'placements: a proposal gets the result of its index only if the term matches',
  async (t) => {
    const { placements, place } = setUp();
    const [own, overwritten] = [place(11, 2), place(12, 2)];
    placements.applied(entry(11, 2), 'mine');
    placements.applied(entry(12, 3), 'of another proposal');
    t.strictSame(own, [{ kind: 'applied', index: 11, result: 'mine' }]);
    t.strictSame(kinds(overwritten), ['refused']);
    t.equal(placements.size, 0);
  },
);

t.test('placements: an index that this member will not apply any more is unknown', async (t) => {
  const { placements, place } = setUp();
  placements.applied(entry(11, 2), 'gone');
  t.strictSame(kinds(place(11, 2)), ['unknown'], 'the entry came before its index');
  const [covered, later] = [place(20, 2), place(21, 2)];
  placements.installed(asIndex(20));
  t.strictSame(kinds(covered), ['unknown'], 'a snapshot covers the entry');
  t.strictSame(later, []);
  t.strictSame(kinds(place(15, 2)), ['unknown'], 'the snapshot came before the index');
});

t.test('placements: an index that is given twice leaves the first proposal unknown', async (t) => {
  const { placements, place } = setUp();
  const [first, second] = [place(11, 2), place(11, 4)];
  placements.applied(entry(11, 2), 'the first one won');
  t.strictSame([kinds(first), kinds(second)], [['unknown'], ['refused']]);
});

t.test('placements: each proposal ends at its own deadline', async (t) => {
  const { placements, place } = setUp();
  const [patient, hasty] = [place(11, 2, 5000), place(12, 2, 100)];
  placements.sweep(100);
  t.strictSame([kinds(patient), kinds(hasty)], [[], ['unknown']]);
});
