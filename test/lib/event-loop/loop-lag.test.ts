import { setImmediate as nextTurn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { LoopLag } from '../../../src/lib/event-loop/loop-lag.ts';
import { Instruments } from '../../../src/lib/instruments.ts';

function setUp(t: Test) {
  const time = { busyMs: 0 };
  t.capture(performance, 'now', () => time.busyMs + performance.nodeTiming.idleTime);
  const instruments = new Instruments();
  const lag = new LoopLag(instruments);
  t.teardown(() => lag.stop());
  /** Whole milliseconds, by the part of the name that differs. */
  const scrape = () =>
    Object.fromEntries(
      [...instruments.read()].map(({ metric, samples }) => [
        metric.name.replace(/^nodejs_eventloop_lag_|_?seconds$/g, '') || 'latest',
        Math.round((samples[0]?.value ?? Number.NaN) * 1000),
      ]),
    );
  return { time, lag, scrape };
}

t.test('loop lag: a scrape has the beats since the last one', async (t) => {
  const { lag, scrape } = setUp(t);
  for (const lateMs of [-0.4, 10, 10, 40, 10]) lag.record(lateMs);
  const first = { latest: 10, min: 0, max: 40, mean: 14, stddev: 14, p50: 10, p90: 40, p99: 40 };
  t.strictSame(scrape(), first);
  const same = { latest: 10, min: 10, max: 10, mean: 10, stddev: 0, p50: 10, p90: 10, p99: 10 };
  t.strictSame(scrape(), same, 'without a new beat, the latest counts');
});

t.test('loop lag: a long turn between two beats is the maximum', async (t) => {
  const { time, scrape } = setUp(t);
  for (const turnMs of [20, 30, 5]) {
    time.busyMs += turnMs;
    await nextTurn();
  }
  t.match(scrape(), { max: 30, p99: 0 });
  t.equal(scrape()['max'], 0);
});
