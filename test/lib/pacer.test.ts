import t from 'tap';
import { Pacer } from '../../src/lib/pacer.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

t.test('pacer: a single request runs at once, and many run once after each rest', async (t) => {
  const clock = new VirtualClock();
  const startMs = clock.monotonicMs();
  const runs: number[] = [];
  const work = () => runs.push(clock.monotonicMs() - startMs);
  const pacer = new Pacer(clock, () => 100, work);
  for (let ms = 0; ms < 150; ms += 10) {
    pacer.request();
    await clock.advance(10);
  }
  await clock.advance(850);
  pacer.request();
  t.strictSame(runs, [0, 100, 200, 1000]);
  pacer.request();
  pacer.cancel();
  await clock.advance(1000);
  t.equal(runs.length, 4);
});
