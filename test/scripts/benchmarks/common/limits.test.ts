import t from 'tap';
import { limitRow } from '../../../../scripts/benchmarks/common/limits.ts';
import { cellsOf } from '../../../../scripts/benchmarks/common/report.ts';

t.test('bench: a time stands beside its limit, and one past it is marked as missed', async (t) => {
  const limit = { medianMs: 150, worstMs: 3000 };
  const cells = (...timesMs: number[]) => cellsOf(limitRow('a kill', timesMs, limit));
  const goal = 'limit: median 150 ms, worst 3000 ms';
  t.strictSame(cells(3000, 90, 150), ['a kill', 'median 150 ms, worst 3000 ms of 3', goal]);
  t.equal(cells(90, 151, 200)[2], `${goal} (MISSED)`, 'the median');
  t.equal(cells(90, 100, 3001)[2], `${goal} (MISSED)`, 'the worst');
  t.equal(cells()[2], `${goal} (MISSED)`, 'nothing was measured');
  t.strictSame(limitRow('a join', [4000.2], { worstMs: 5000 }), {
    what: 'a join',
    measured: '4000 ms',
    goal: 'limit: worst 5000 ms',
    isMissed: false,
  });
});
