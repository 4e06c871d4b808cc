/**
 * Ten steps of random faults in a lab, with all checks. `scripts/chaos` runs longer; SKEIN_SEED
 * repeats the faults of a run.
 */

import t from 'tap';
import { LOOP_HANG_CPU_MS } from '../../src/lab/access.ts';
import { runChaos } from '../../src/lab/chaos/run.ts';
import { describeVerdict, LAWS, type Law } from '../../src/lab/chaos/verdict.ts';
import { labDown } from '../../src/lab/index.ts';
import { secondOpinion } from '../support/second-opinion.ts';
import { claimLab } from './support/claim.ts';
import { endOnSignal } from './support/interruption.ts';
import { SKEIN } from './support/program.ts';

const NAME = 'e2e-chaos';
const STEPS = 10;
/** Ends a run that hangs. */
const MINUTES_MAX = 10;
const seed = Number(process.env['SKEIN_SEED'] ?? Date.now() % 1_000_000);

t.setTimeout(0);
await claimLab(NAME);
const end = () => labDown(NAME, () => {});
endOnSignal(end);
t.teardown(end);

t.test('chaos: ten steps of random faults break no promise', async (t) => {
  const { verdict, clients, kept } = await runChaos({
    seed,
    steps: STEPS,
    minutes: MINUTES_MAX,
    loopCpuMsMax: LOOP_HANG_CPU_MS,
    program: SKEIN,
    nodes: 3,
    name: NAME,
    keepBelow: '/var/tmp/skein-chaos',
    report: (line) => t.comment(line),
  });
  for (const line of describeVerdict(verdict)) t.comment(line);
  if (kept !== undefined) t.comment(`logs, data, history and journal are in ${kept}`);
  for (const [law, what] of Object.entries(LAWS) as [Law, string][]) {
    t.strictSame(verdict.violations[law], [], `no ${what}; seed ${seed}`);
  }
  const { kind } = secondOpinion(clients.history);
  t.not(kind, 'violation', `a search for an order finds one as well (${kind})`);
  t.equal(verdict.steps.length, STEPS);
  t.ok(verdict.operations.writes > 500, 'the laws were tried on writes');
  t.ok(verdict.operations.reads > 500, 'and on reads');
  t.ok(verdict.operations.watches > 5, 'and the watch moved');
});
