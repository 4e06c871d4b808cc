/** Chooses the cluster's time from the clocks of several machines. Pure. */

import { isClockSet } from '../../lib/unset-clock.ts';

/** The clocks of one machine. All readings of one decision are of the same moment. */
export type Reading = {
  /** The machine's wall clock. */
  readonly machineMs: number;
  /** The time that Skein uses there. Absent while that time is in doubt, and from release 0.5.0. */
  readonly agreedMs?: number;
  /** Whether a time service synchronizes the machine's clock, according to the kernel. */
  readonly isSynchronized?: boolean;
  /** Present if fewer than two clocks showed the agreed time in the last round. */
  readonly isUnconfirmed?: true;
};

/**
 * - `vote`: a replica, a witness or a trusted worker.
 * - `tie-break`: an untrusted worker. It can support another machine's time, but propose none.
 * - `authority`: a worker's home, whose agreed time the worker takes.
 */
export type Say = 'vote' | 'tie-break' | 'authority';

export type Answer = Reading & { readonly say: Say; readonly isWitness?: boolean };

export type TimeDecision = {
  readonly timeMs: number;
  /**
   * - `majority`: most clocks show this time, or the worker's home says so.
   * - `tie`: as many clocks show another time, or the worker's home has no second clock's support.
   * - `alone`: no other clock could be compared.
   */
  readonly basis: 'majority' | 'tie' | 'alone';
};

/** Clocks that differ by no more than this agree. It is above the error of two measurements. */
export const TOLERANCE_MS = 2000;

/**
 * Returns the median of the clocks that are set. `keptMs` is the time to keep if no other clock
 * can be compared.
 */
export function decideTime(own: Reading, answers: readonly Answer[], keptMs: number): TimeDecision {
  const authority = answers.find(({ say }) => say === 'authority');
  if (authority?.agreedMs !== undefined && isClockSet(authority.agreedMs))
    return { timeMs: authority.agreedMs, basis: authority.isUnconfirmed ? 'tie' : 'majority' };
  const others = answers.filter(({ say }) => say === 'vote');
  const voters = [own, ...others];
  // A witness is not trusted with the cluster's credentials, so it must not make expired ones valid
  // by claiming another time. Its time in use counts only if no node has one.
  const ofNodes = timesInUse([own, ...others.filter(({ isWitness }) => !isWitness)]);
  const agreed = ofNodes.length > 0 ? ofNodes : timesInUse(voters);
  const clocks: Reading[] = voters.filter(({ machineMs }) => isClockSet(machineMs));
  const proposed = [...clocks.map(({ machineMs }) => machineMs), ...agreed];
  for (const { say, machineMs } of answers) {
    if (say !== 'tie-break' || !isClockSet(machineMs)) continue;
    const [nearest] = proposed.toSorted(
      (a, b) => Math.abs(a - machineMs) - Math.abs(b - machineMs),
    );
    if (nearest !== undefined) clocks.push({ machineMs: nearest });
  }
  clocks.sort((a, b) => a.machineMs - b.machineMs);
  const earlier = clocks[Math.floor((clocks.length - 1) / 2)];
  const later = clocks[Math.floor(clocks.length / 2)];
  const hasOthers = answers.some(({ say }) => say !== 'authority');
  if (earlier === undefined || later === undefined)
    return { timeMs: agreed[0] ?? own.machineMs, basis: 'alone' };
  if (!hasOthers) return { timeMs: isClockSet(keptMs) ? keptMs : own.machineMs, basis: 'alone' };
  const isTie = later.machineMs - earlier.machineMs > TOLERANCE_MS;
  return { timeMs: breakTie(earlier, later, agreed).machineMs, basis: isTie ? 'tie' : 'majority' };
}

function timesInUse(readings: readonly Reading[]): number[] {
  return readings.flatMap(({ agreedMs }) => agreedMs ?? []).filter(isClockSet);
}

/** True if at least two machines' clocks show `timeMs`. */
export function isConfirmed(timeMs: number, readings: readonly Reading[]): boolean {
  return (
    readings.filter(({ machineMs }) => Math.abs(machineMs - timeMs) <= TOLERANCE_MS).length > 1
  );
}

/**
 * Chooses one of the two middle clocks, by rules that give the same result on every machine. The
 * clock nearer to the time in use wins, because the other clock is the one that has stepped or has
 * just started. Next, a synchronized clock wins. Last, the earlier clock wins, because nothing
 * expires early by that clock.
 */
function breakTie(earlier: Reading, later: Reading, agreed: readonly number[]): Reading {
  const distanceMs = ({ machineMs }: Reading) =>
    agreed.reduce((sum, agreedMs) => sum + Math.abs(agreedMs - machineMs), 0);
  const advantageMs = distanceMs(earlier) - distanceMs(later);
  if (Math.abs(advantageMs) > TOLERANCE_MS) return advantageMs > 0 ? later : earlier;
  return later.isSynchronized && !earlier.isSynchronized ? later : earlier;
}

/**
 * Returns the correction of a machine's clock that is `behindMs` behind the cluster's time. Errors
 * of measurement leave the present correction unchanged, so that the time does not jitter.
 */
export function decideCorrection(behindMs: number, presentMs: number): number {
  if (Math.abs(behindMs) <= TOLERANCE_MS / 2) return 0;
  return Math.abs(behindMs - presentMs) <= TOLERANCE_MS ? presentMs : Math.round(behindMs);
}
