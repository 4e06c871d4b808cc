import t from 'tap';
import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';

t.test('slices: the event loop runs as soon as a slice has used up its time', async (t) => {
  let nowMs = 0;
  const turns: number[] = [];
  const clock = {
    monotonicMs: () => nowMs,
    soon(action: () => void) {
      turns.push(nowMs);
      setImmediate(action);
    },
  };
  function* steps(): Generator<void, string> {
    for (; nowMs < 10; nowMs++) yield;
    return 'done';
  }
  t.equal(await runYielding(steps(), clock), 'done');
  t.strictSame(turns, [4, 8]);
});
