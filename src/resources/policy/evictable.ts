/** Decides which pods can be evicted without using up a PodDisruptionBudget's disruptions. Pure. */

import { isConditionTrue } from '../common/conditions.ts';
import type { Pod, PodDisruptionBudget } from '../generated/kinds.ts';

/** A pod that is pending, has terminated, or is being deleted needs no budget. */
export function needsBudget(pod: Pod): boolean {
  if (pod.metadata.deletionTimestamp !== undefined) return false;
  const phase = pod.status?.phase ?? 'Pending';
  return phase !== 'Succeeded' && phase !== 'Failed' && phase !== 'Pending';
}

/**
 * True for an unready pod that may be evicted without counting as a disruption: if enough other
 * pods are healthy, or if `unhealthyPodEvictionPolicy` is AlwaysAllow.
 */
export function mayEvictUnready({ spec, status }: PodDisruptionBudget, pod: Pod): boolean {
  if (isConditionTrue(pod, 'Ready')) return false;
  if (spec?.unhealthyPodEvictionPolicy === 'AlwaysAllow') return true;
  const { currentHealthy = 0, desiredHealthy = 0 } = status ?? {};
  return desiredHealthy > 0 && currentHealthy >= desiredHealthy;
}
