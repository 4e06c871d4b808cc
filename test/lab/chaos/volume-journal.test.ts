import t from 'tap';
import {
  longestPauseMs,
  lostWrites,
  parseNote,
  unfencedWrites,
} from '../../e2e/replicated-volumes/journal.ts';

const FAIL_OVER = [
  'began node1 old 0 1.00',
  'acknowledged node1 old 1 1.10',
  'began node2 new 0 8.00',
  'failed node2 new 1 8.05',
  'acknowledged node2 new 2 8.10',
];
const notes = (...more: string[]) => [...FAIL_OVER, ...more].map(parseNote);

t.test('volume journal: only an acknowledged write can be lost', async (t) => {
  t.same(lostWrites(notes(), 'old 1\nnew 2\n'), []);
  t.match(lostWrites(notes(), 'old 11\nnew 2\n'), [{ record: 'old 1' }]);
});

t.test('volume journal: the old writer may only note the write that was in flight', async (t) => {
  const inFlight = 'acknowledged node1 old 2 9.00';
  t.same(unfencedWrites(notes(inFlight, 'failed node1 old 3 9.10')), []);
  t.match(unfencedWrites(notes(inFlight, 'acknowledged node1 old 3 9.10')), [{ record: 'old 3' }]);
});

t.test('volume journal: a pause ends with an acknowledged write', async (t) => {
  t.equal(longestPauseMs(notes()), 7000);
});
