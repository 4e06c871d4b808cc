import t from 'tap';
import { chainTimers, systemClock, TIMEOUT_MS_MAX } from '../../src/lib/clock.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const DAY_MS = 86_400_000;

/** A clock whose timers fire at once when their delay is too long, like those of Node.js. */
function shortSighted(clock: VirtualClock): VirtualClock['after'] {
  return (delayMs, action) => clock.after(delayMs > TIMEOUT_MS_MAX ? 1 : delayMs, action);
}

t.test('clock: a timer beyond the limit of setTimeout fires when it is due', async (t) => {
  for (const days of [0, 1, 24, 25, 30, 100, 3650]) {
    const clock = new VirtualClock();
    let fired = 0;
    chainTimers(days * DAY_MS, () => fired++, shortSighted(clock));
    clock.advance(days * DAY_MS - 1);
    t.equal(fired, 0, `${days} days are not over`);
    clock.advance(1);
    t.equal(fired, 1, `${days} days are over`);
    clock.advance(10 * days * DAY_MS);
    t.equal(fired, 1, 'once is enough');
  }
});

t.test('clock: a long timer can be cancelled in each of its parts', async (t) => {
  for (const afterDays of [0, 26, 60]) {
    const clock = new VirtualClock();
    const timer = chainTimers(100 * DAY_MS, () => t.fail('cancelled'), shortSighted(clock));
    clock.advance(afterDays * DAY_MS);
    timer.cancel();
    clock.advance(200 * DAY_MS);
    t.equal(clock.msToNext(), undefined);
  }
});

t.test('clock: on the system clock 30 days are later than 20 ms', async (t) => {
  const order: string[] = [];
  const long = systemClock.after(30 * DAY_MS, () => order.push('30 days'));
  const keepsAlive = setInterval(() => {}, 1_000);
  await new Promise<void>((resolve) => void systemClock.after(20, resolve));
  clearInterval(keepsAlive);
  long.cancel();
  t.strictSame(order, []);
});
