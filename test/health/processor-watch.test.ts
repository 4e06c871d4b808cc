import t from 'tap';
import { watchProcessor } from '../../src/health/processor-watch.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

/** `run` passes `seconds` in which the main thread ran and waited for the given shares of the time. */
function bench() {
  const clock = new VirtualClock();
  const notes: (string | undefined)[] = [];
  let times = { wallMs: 5_000, cpuMs: 0, waitedMs: 0 };
  const evidence = { note: (_: string, detail: string | undefined) => void notes.push(detail) };
  const stop = watchProcessor({ clock, evidence, meter: { read: () => times } });
  const run = (seconds: number, ran: number, waited: number) => {
    times = { wallMs: 5_000, cpuMs: 5_000 * ran, waitedMs: 5_000 * waited };
    clock.advance(seconds * 1000);
  };
  return { clock, notes, run, stop };
}

t.test('processor: a thread with 3 % of a core is noted until it gets more', async (t) => {
  const { clock, notes, run, stop } = bench();
  run(10, 0.02, 0.9);
  t.match(notes, [/less than 5 % of a core/]);
  run(60, 0.005, 0.15);
  t.equal(notes.length, 1, 'with less work the quota is still too small');
  run(15, 0.02, 0.01);
  t.same(notes.slice(1), [undefined]);
  stop();
  t.equal(clock.msToNext(), undefined);
});

t.test('processor: load, idleness and a short starvation are no symptom', async (t) => {
  const { notes, run } = bench();
  run(1800, 0.1, 0.9);
  run(60, 0.001, 0.2);
  for (let round = 0; round < 10; round++) {
    run(5, 0.01, 0.99);
    run(5, 0.3, 0.3);
  }
  t.same(notes, []);
});
