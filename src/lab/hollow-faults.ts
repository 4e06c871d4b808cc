/** Faults of a lab's hollow workers, which are named as in `selectHollow`. */

import { callControl } from '../control/client.ts';
import { isAlive } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import type { StopRequest } from './hollow/protocol.ts';
import { hollowCutRuleset, hollowName, processOf, selectHollow } from './hollow-plan.ts';
import { applyRules } from './network.ts';
import { type LabSession, nameFlag, onLab } from './session.ts';
import type { HollowState } from './state.ts';

const STOP_DEADLINE_MS = 120_000;

/**
 * Stops the named workers as if their processes were killed. With `wholeHost`, their packets are
 * dropped first, as in a power cut.
 */
export function labHollowKill(
  name: string,
  words: readonly string[],
  { wholeHost = false } = {},
): Promise<void> {
  return onLab(name, async (lab) => {
    const { off, processes } = hollowOf(lab);
    const numbers = selectHollow(words, hollowOf(lab));
    if (wholeHost) await setHollowFaults(lab, { off: [...off, ...numbers] });
    const stops = [...Map.groupBy(numbers, processOf)].map(async ([process, own]) => {
      if (!(await isAlive(processes[process]))) return;
      const body: StopRequest = { names: own.map(hollowName) };
      const request = { path: '/stop', body, deadlineMs: STOP_DEADLINE_MS };
      await callControl(hollowSocket(lab, process), { method: 'POST', ...request });
    });
    await Promise.all(stops);
  });
}

/** Drops all packets from and to the named workers, which keep running. */
export function labHollowCut(name: string, words: readonly string[]): Promise<void> {
  return onLab(name, (lab) => {
    const hollow = hollowOf(lab);
    return setHollowFaults(lab, { cut: [...hollow.cut, ...selectHollow(words, hollow)] });
  });
}

/** Ends the cuts of the named workers. Killed workers stay down. */
export function labHollowHeal(name: string, words: readonly string[]): Promise<void> {
  return onLab(name, (lab) => {
    const hollow = hollowOf(lab);
    const healed = new Set(selectHollow(words, hollow));
    return setHollowFaults(lab, { cut: hollow.cut.filter((n) => !healed.has(n)) });
  });
}

/**
 * Replaces the lists of cut and powered-off workers that `change` has, in one nftables transaction.
 */
export async function setHollowFaults(
  lab: LabSession,
  change: Partial<Pick<HollowState, 'cut' | 'off'>>,
): Promise<void> {
  const { cut, off, ...rest } = { ...hollowOf(lab), ...change };
  await applyRules(lab.plan.hollowHost.netns, hollowCutRuleset([...new Set([...cut, ...off])]));
  await lab.save({ hollow: { ...rest, cut: [...new Set(cut)], off: [...new Set(off)] } });
}

/** Throws config-invalid if the lab has no hollow workers. */
export function hollowOf({ name, state }: LabSession): HollowState {
  if (state.hollow !== undefined) return state.hollow;
  throw new SkeinError(
    'config-invalid',
    `lab "${name}" has no hollow workers; add some with: skein lab hollow --nodes 100${nameFlag(name)}`,
  );
}

/** The path of the control socket of a process of hollow workers. */
export const hollowSocket = ({ plan }: LabSession, process: number): string =>
  `${plan.hollowHost.dir}/${process}.sock`;
