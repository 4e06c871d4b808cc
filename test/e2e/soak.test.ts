/**
 * A hundred pods that are created and deleted leave nothing behind. `scripts/soak` does the same
 * with two thousand; SKEIN_SEED repeats the pods of a run.
 */

import t from 'tap';
import { runSoak } from '../../scripts/benchmarks/soak/soak.ts';
import { labDown } from '../../src/lab/index.ts';
import { claimLab } from './support/claim.ts';
import { endOnSignal } from './support/interruption.ts';

const NAME = 'e2e-soak';
const PODS = 100;
const seed = Number(process.env['SKEIN_SEED'] ?? Date.now() % 1_000_000);

t.setTimeout(0);
await claimLab(NAME);
const end = () => labDown(NAME, () => {});
endOnSignal(end);
t.teardown(end);

t.test('soak: a hundred pods leave nothing behind', async (t) => {
  const { pods, figures, stuck } = await runSoak({
    name: NAME,
    pods: PODS,
    minutes: Number.POSITIVE_INFINITY,
    seed,
    report: (line) => t.comment(line),
  });
  for (const { what, before, after, leaked } of figures) {
    t.notOk(leaked, `${what}: ${before} before, ${after} after; seed ${seed}`);
  }
  t.same(stuck, [], 'every pod came up and went');
  t.equal(pods, PODS);
});
