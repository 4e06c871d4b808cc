/** The leader's questions when hundreds of workers lose their sessions at once. */

import t from 'tap';
import { Presences } from '../../src/workers/leader/presences.ts';

t.test('presences: few questions are open at once, and a lost zone is lost in time', async (t) => {
  const presences = new Presences();
  const workers = Array.from({ length: 300 }, (_, at) => `w${at}`);
  for (const worker of workers) {
    presences.add(worker, 0);
    presences.attached(worker, 'home', { kind: 'running' });
    presences.detached(worker, 'home', 0, 0);
  }
  const lost = () => workers.filter((one) => presences.presenceOf(one)?.kind === 'lost').length;
  const open = new Map<string, number>();
  let openMax = 0;
  for (let nowMs = 0; nowMs <= 10_000; nowMs += 100) {
    for (const [worker, failsAtMs] of open) {
      if (failsAtMs <= nowMs && open.delete(worker)) presences.answered(worker, undefined, nowMs);
    }
    for (const worker of presences.step(nowMs).ask) open.set(worker, nowMs + 1500);
    openMax = Math.max(openMax, open.size);
    if (nowMs === 8000) t.ok(lost() < 100, 'those without a turn still have time to return');
  }
  t.equal(openMax, 16);
  t.equal(lost(), 300);
});
