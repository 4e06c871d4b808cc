import t from 'tap';
import {
  type FileTurns,
  pastLimit,
  stallsTable,
} from '../../../../scripts/benchmarks/api/stalls.ts';

const turns = [
  { what: 'past the goal', longestMs: 150 },
  { what: 'a list', longestMs: 210 },
  { what: 'a snapshot', longestMs: 30, limitMs: 20 },
  { what: 'proposals', longestMs: 200, limitMs: 4000 },
];
const measured: FileTurns[] = [{ file: 'a.test.ts', peerMs: 30, turns }];

t.test('bench stalls: a turn fails past its own limit, or past twice the goal', async (t) => {
  t.strictSame(pastLimit(measured), [
    'a list: 210 ms, past 200 ms',
    'a snapshot: 30 ms, past 20 ms',
  ]);
});

t.test('bench stalls: the longest turn is shown beside the goal and the peer', async (t) => {
  const [, , ...rows] = stallsTable(measured, 1).split('\n');
  t.strictSame(
    rows.map((row) => row.replaceAll(/ +/g, ' ')),
    ['| a list | 210 ms | 100 ms (200) | 7.0 times 30 ms |'],
  );
});
