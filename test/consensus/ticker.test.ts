import t from 'tap';
import { Ticker } from '../../src/consensus/clocks.ts';
import type { Clock } from '../../src/lib/clock.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

/** A clock whose timers wait while the process is paused, and fire once when it continues. */
function pausable(): { clock: Clock; run(ms: number): void; pause(ms: number): void } {
  const inner = new VirtualClock();
  let pausedMs = 0;
  const clock: Clock = {
    nowMs: () => inner.nowMs() + pausedMs,
    monotonicMs: () => inner.monotonicMs() + pausedMs,
    after: (delayMs, action) => inner.after(delayMs, action),
    soon: (action) => inner.soon(action),
  };
  return {
    clock,
    run: (ms) => inner.advance(ms),
    pause: (ms) => {
      pausedMs += ms;
    },
  };
}

function tickerOn(clock: Clock, lenient = true) {
  const seen = { ticks: 0, stalls: 0 };
  const ticker = new Ticker(
    clock,
    (count) => {
      seen.ticks += count;
    },
    () => lenient,
    { tickMs: 50, onStall: () => seen.stalls++ },
  );
  ticker.start();
  return { ticker, seen };
}

t.test('ticker: ticks once per period until stopped', async (t) => {
  const { clock, run } = pausable();
  const { ticker, seen } = tickerOn(clock);
  run(500);
  t.equal(seen.ticks, 10);
  ticker.stop();
  run(500);
  t.equal(seen.ticks, 10);
});

t.test('ticker: missed ticks are skipped, however many', async (t) => {
  const { clock, run, pause } = pausable();
  const { seen } = tickerOn(clock);
  run(500);
  pause(60_000);
  run(50);
  t.strictSame(
    seen,
    { ticks: 10, stalls: 1 },
    'the late tick is left out: first read, then evaluate',
  );
  run(50);
  t.strictSame(seen, { ticks: 11, stalls: 1 });
});

t.test('ticker: a leader ticks also when late', async (t) => {
  const { clock, run, pause } = pausable();
  const { seen } = tickerOn(clock, false);
  pause(60_000);
  run(50);
  t.equal(seen.ticks, 1);
});

t.test('ticker: a process that is always late still ticks', async (t) => {
  const { clock, run, pause } = pausable();
  const { seen } = tickerOn(clock);
  for (let round = 0; round < 20; round++) {
    pause(500);
    run(50);
  }
  t.strictSame(seen, { ticks: 10, stalls: 20 });
});

t.test('ticker: every tick reports its delay', async (t) => {
  const { clock, run, pause } = pausable();
  const late: number[] = [];
  const ticker = new Ticker(
    clock,
    () => {},
    () => true,
    { tickMs: 50, onLate: (lateMs) => void late.push(lateMs) },
  );
  ticker.start();
  run(100);
  pause(30);
  run(50);
  ticker.stop();
  t.strictSame(late, [0, 0, 30]);
});

t.test('ticker: deferred ticks are taken together, when the last of them is due', async (t) => {
  const { clock, run } = pausable();
  const { ticker, seen } = tickerOn(clock);
  ticker.defer(10);
  run(499);
  t.equal(seen.ticks, 0);
  run(1);
  t.equal(seen.ticks, 10);
  ticker.defer(10);
  run(120);
  ticker.defer(1);
  run(30);
  t.equal(seen.ticks, 13, 'work that arrives meanwhile gets the next tick on time');
});

t.test('ticker: no tick from before an input is taken after it, also after a stall', async (t) => {
  for (const stallMs of [0, 60, 220, 5000]) {
    const { clock, run, pause } = pausable();
    const { ticker, seen } = tickerOn(clock, false);
    ticker.defer(4);
    run(120);
    pause(stallMs);
    ticker.catchUp();
    const before = seen.ticks;
    t.equal(before, stallMs === 0 ? 2 : 3);
    ticker.defer(4);
    run(150);
    t.equal(seen.ticks, before, `a lease promise of four ticks holds (stall: ${stallMs} ms)`);
    run(50);
    t.equal(seen.ticks, before + 4);
  }
});

t.test('ticker: a follower that defers at every heartbeat sets few timers', async (t) => {
  const { clock, run } = pausable();
  let timers = 0;
  const after: typeof clock.after = (delayMs, action) => {
    timers++;
    return clock.after(delayMs, action);
  };
  const { ticker, seen } = tickerOn({ ...clock, after });
  for (let heartbeat = 0; heartbeat < 30; heartbeat++) {
    ticker.defer(7);
    run(100);
    ticker.catchUp();
  }
  t.equal(seen.ticks, 60);
  t.ok(timers <= 12, `${timers} timers`);
  ticker.defer(7);
  run(349);
  t.equal(seen.ticks, 60);
  run(1);
  t.equal(seen.ticks, 67, 'without a heartbeat the ticks are on time');
});
