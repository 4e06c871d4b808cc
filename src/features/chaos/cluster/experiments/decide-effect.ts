/** Whether what the nodes have observed proves that a fault did what it says. Pure. */

import type { Counters } from '../../kinds/injection.ts';
import type { ChaosStatus } from '../../kinds/status.ts';

export type Observations = {
  /** The kind of the experiment. */
  readonly kind: string;
  readonly counters: Counters;
  readonly selected: number;
  /** The number of targets that have failed, or were never hit. */
  readonly missed: number;
  /** True once enough time has passed that missing counters indicate a missing effect. */
  readonly isDue: boolean;
};

export type EffectVerdict = {
  readonly effect: NonNullable<ChaosStatus['effect']>;
  /** A sentence for the status. */
  readonly reason?: string;
};

/**
 * Counters that only show that something was exposed to the fault, not that it was disturbed. Each
 * maps to the explanation that is given if no other counter is above zero.
 */
const EXPOSURES = new Map([
  ['packetsShaped', 'no packet was seen to wait, so lower the rate or send more'],
  ['packetsMatched', 'no packet was seen to change'],
  ['diskWritesSeen', 'the writes stayed below the limit, so lower iops or write more'],
  ['nodesCordoned', 'no pod was evicted'],
]);

/** `Proven` requires a counted disturbance, and that every target was hit. */
export function decideEffect(observations: Observations): EffectVerdict {
  const { counters, isDue } = observations;
  const counted = Object.keys(counters).filter((name) => (counters[name] ?? 0) > 0);
  const hasDisturbed = counted.some((name) => !EXPOSURES.has(name));
  const doubt = doubtOf(observations);
  if (hasDisturbed && doubt === undefined) return { effect: 'Proven' };
  if (!isDue && !counters['peersReached']) return { effect: 'Pending' };
  if (hasDisturbed) return { effect: 'Inconclusive', reason: `Not proven: ${doubt}.` };
  const lack = EXPOSURES.get(counted[0] ?? '') ?? 'nothing was counted';
  return { effect: 'NoEffect', reason: `No effect: ${lack}.` };
}

function doubtOf({ kind, counters, selected, missed }: Observations): string | undefined {
  if (missed > 0) return `the fault has missed ${missed} of ${selected} targets`;
  const { packetsDropped, peersReached = 0, nodesIsolated = 0 } = counters;
  const isPartition = kind === 'NodeChaos' && packetsDropped !== undefined;
  if (!isPartition) return undefined;
  if (peersReached > 0) return 'a target still reached a node or witness across the partition';
  if (nodesIsolated >= selected) return undefined;
  return `${nodesIsolated} of ${selected} targets were seen isolated, which takes about 4 s and release 0.5.0`;
}
