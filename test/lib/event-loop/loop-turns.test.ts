import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { observeTurns } from '../../../src/lib/event-loop/loop-turns.ts';
import { Registry } from '../../../src/lib/metrics.ts';

t.test('loop turns: each turn counts by itself, with its CPU time', async (t) => {
  const metrics = new Registry();
  let user = 5_000_000;
  let nowMs = performance.now();
  t.capture(process, 'threadCpuUsage', () => ({ user, system: 0 }));
  t.capture(performance, 'now', () => nowMs);
  observeTurns(metrics, 'consensus');
  for (const cpuMs of [0, 8, 8, 30, 2, 8]) {
    user += cpuMs * 1000;
    nowMs += 500;
    await nextTurn();
  }
  const text = [...metrics.own.text()].join('');
  t.match(text, 'longest_turn_cpu_seconds{loop="consensus"} 0.03\n');
  t.match(text, 'turn_cpu_seconds_bucket{loop="consensus",le="0.02"} 3\n');
  t.match(text, 'turn_cpu_seconds_count{loop="consensus"} 4\n');
});
