/** Two machines and a witness: each is killed and cut in turn, under all checks of a chaos run. */

import t from 'tap';
import { LOOP_HANG_CPU_MS } from '../../src/lab/access.ts';
import type { FaultKind } from '../../src/lab/chaos/fault-kinds.ts';
import { runChaos } from '../../src/lab/chaos/run.ts';
import type { Step } from '../../src/lab/chaos/schedule.ts';
import { describeVerdict, LAWS, type Law } from '../../src/lab/chaos/verdict.ts';
import { labDown } from '../../src/lab/index.ts';
import { secondOpinion } from '../support/second-opinion.ts';
import { claimLab } from './support/claim.ts';
import { endOnSignal } from './support/interruption.ts';
import { SKEIN } from './support/program.ts';

const NAME = 'e2e-wchaos';
/** Ends a run that hangs. */
const MINUTES_MAX = 10;
/** Longer than an election, so that the other two acknowledge writes alone. */
const LAST_MS = 3000;
const [NODE1, NODE2, WITNESS] = [0, 1, 2];

/** The last of a row is the other host's index among those that are not the victim. */
const FAULTS: readonly (readonly [FaultKind, number, number?])[] = [
  ['power-cut', NODE1],
  ['power-cut', NODE2],
  ['power-cut', WITNESS],
  ['isolate', NODE1],
  ['isolate', NODE2],
  ['isolate', WITNESS],
  ['cut', NODE1, 0],
  ['kill-leader', NODE1],
];
const schedule = FAULTS.map(
  ([kind, victim, other = 0], at): Step => ({
    number: at + 1,
    faults: [{ kind, victim, other, amount: 0 }],
    lastMs: LAST_MS,
    quietMs: 500,
  }),
);

t.setTimeout(0);
await claimLab(NAME);
const end = () => labDown(NAME, () => {});
endOnSignal(end);
t.teardown(end);

t.test('witness: the loss of any one of the three loses no acknowledged write', async (t) => {
  const { verdict, clients, kept } = await runChaos({
    seed: 1,
    schedule,
    minutes: MINUTES_MAX,
    loopCpuMsMax: LOOP_HANG_CPU_MS,
    program: SKEIN,
    nodes: 2,
    witness: true,
    name: NAME,
    keepBelow: '/var/tmp/skein-chaos',
    report: (line) => t.comment(line),
  });
  for (const line of describeVerdict(verdict)) t.comment(line);
  if (kept !== undefined) t.comment(`logs, data, history and journal are in ${kept}`);
  for (const [law, what] of Object.entries(LAWS) as [Law, string][]) {
    t.strictSame(verdict.violations[law], [], `no ${what}`);
  }
  t.not(secondOpinion(clients.history).kind, 'violation', 'a search for an order finds one too');
  t.equal(verdict.steps.length, FAULTS.length);
  t.ok(verdict.terms >= 3, 'each machine has taken over from the other');
  t.ok(verdict.operations.writes > 500, 'the laws were tried on writes');
});
