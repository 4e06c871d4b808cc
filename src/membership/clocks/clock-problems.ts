/** Tells the operator which clock is wrong. Pure. */

import type { Reading, TimeDecision } from './decide-time.ts';

/** A smaller difference is corrected, but not reported: clocks without a time service drift. */
const REPORTED_MS_MIN = 30_000;
const REMEDY = 'check its time service with timedatectl';

const UNITS = [
  ['days', 86_400_000],
  ['hours', 3_600_000],
  ['minutes', 60_000],
] as const;

const CAVEATS = {
  majority: '',
  tie: ' (no majority of clocks confirms that time, so check the other machines too)',
  alone: ' (no other machine answers; if the clock is right, restart Skein)',
};

/** The problem of this machine, whose clock is `aheadMs` ahead of the cluster's time. */
export function ownProblem(aheadMs: number, { basis }: TimeDecision): string | undefined {
  if (Math.abs(aheadMs) < REPORTED_MS_MIN) return undefined;
  const effect = "Skein uses the cluster's time, but the machine's pods see the wrong time";
  return `the machine's clock is ${difference(aheadMs)}${CAVEATS[basis]}; ${effect}`;
}

type Other = Reading & { readonly node: string; readonly isWitness?: boolean };

/** The wrong clocks of witnesses and of nodes of release 0.5.0, which report nothing themselves. */
export function othersProblem(
  others: readonly Other[],
  { timeMs, basis }: TimeDecision,
): string | undefined {
  const wrong = others
    .filter(({ isWitness, isSynchronized }) => isWitness || isSynchronized === undefined)
    .filter(({ machineMs }) => Math.abs(machineMs - timeMs) >= REPORTED_MS_MIN)
    .map(({ node, isWitness, machineMs }) => {
      const name = isWitness ? `the witness ${node}` : node;
      return `the clock of ${name} is ${difference(machineMs - timeMs)}`;
    });
  if (wrong.length === 0 || basis === 'alone') return undefined;
  return `${wrong.join(', and ')}${CAVEATS[basis]}; ${REMEDY}`;
}

/** Rounded to one unit, so that the error of a measurement does not change the message. */
function difference(aheadMs: number): string {
  const sizeMs = Math.abs(aheadMs);
  const [unit, unitMs] = UNITS.find(([, ms]) => sizeMs >= 1.75 * ms) ?? ['seconds', 1000];
  const side = aheadMs > 0 ? 'ahead of' : 'behind';
  return `${Math.round(sizeMs / unitMs)} ${unit} ${side} the cluster's time`;
}
