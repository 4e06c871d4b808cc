/** What the condition of a DeviceTaintRule says. Pure. */

import type { Condition } from '../../common/kinds.ts';

/** What a rule affects, or would with the effect NoExecute. */
export type RuleCounts = {
  readonly allocatedDevices: number;
  /** Pods that do not tolerate the taint indefinitely, and are not being deleted yet. */
  readonly pods: number;
  readonly namespaces: number;
  readonly evicted: number;
};

export const EVICTION_CONDITION = 'EvictionInProgress';

/** The condition of a rule with this effect. */
export function conditionOf(
  effect: string,
  { allocatedDevices, pods, namespaces, evicted }: RuleCounts,
): Omit<Condition, 'lastTransitionTime'> {
  const type = EVICTION_CONDITION;
  const affected = `${count(pods, 'pod')} in ${count(namespaces, 'namespace')}`;
  if (effect !== 'NoExecute') {
    const selected = `${count(allocatedDevices, 'allocated device')} selected.`;
    const message = `${selected} With the effect NoExecute, ${affected} would be evicted. This is counted once for each change of the spec.`;
    return {
      type,
      status: 'False',
      reason: effect === 'None' ? 'NoEffect' : 'OtherEffect',
      message,
    };
  }
  const done = `${count(evicted, 'pod')} evicted since the controller started.`;
  if (pods === 0) {
    return {
      type,
      status: 'False',
      reason: evicted > 0 ? 'Completed' : 'NotStarted',
      message: done,
    };
  }
  const message = `${affected} to be evicted. ${done}`;
  return { type, status: 'True', reason: 'PodsPendingEviction', message };
}

const count = (number: number, noun: string) => `${number} ${noun}${number === 1 ? '' : 's'}`;
