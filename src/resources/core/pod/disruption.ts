/**
 * The pod condition DisruptionTarget. Jobs and batch operators use it to distinguish a pod that the
 * cluster removed from a pod whose program failed. Pure.
 */

import { isConditionTrue } from '../../common/conditions.ts';
import type { Pod } from '../../generated/kinds.ts';

/** Why the control plane deletes a pod. The reasons are upstream's: programs match them. */
export type PodDisruption = {
  readonly reason:
    | 'EvictionByEvictionAPI'
    | 'PreemptionByScheduler'
    | 'DeletionByTaintManager'
    | 'DeletionByDeviceTaintManager'
    | 'DeletionByPodGC';
  readonly message: string;
};

/** For a pod whose node is gone. */
export const NODE_GONE: PodDisruption = {
  reason: 'DeletionByPodGC',
  message: 'PodGC: node no longer exists',
};

const TYPE = 'DisruptionTarget';
/** The reasons for which Kubernetes sets no observedGeneration in the condition. */
const WITHOUT_GENERATION: ReadonlySet<PodDisruption['reason']> = new Set([
  'EvictionByEvictionAPI',
  'DeletionByDeviceTaintManager',
]);

/**
 * Returns a copy of the pod with the condition DisruptionTarget. A pod that already has the
 * condition keeps its first reason. A pod that has already ended is returned unchanged, because the
 * disruption did not cause its end.
 */
export function withDisruption(pod: Pod, disruption: PodDisruption, nowIso: string): Pod {
  const { phase, conditions = [] } = pod.status ?? {};
  if (phase === 'Succeeded' || phase === 'Failed' || isConditionTrue(pod, TYPE)) return pod;
  const { generation } = pod.metadata;
  const isObserved = generation !== undefined && !WITHOUT_GENERATION.has(disruption.reason);
  const condition = {
    type: TYPE,
    status: 'True',
    ...disruption,
    ...(isObserved ? { observedGeneration: generation } : {}),
    lastTransitionTime: nowIso,
  };
  const others = conditions.filter(({ type }) => type !== TYPE);
  return { ...pod, status: { ...pod.status, conditions: [...others, condition] } };
}
