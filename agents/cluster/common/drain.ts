/** The evictions of a drain. */

import { ApiError, isConflict, isNotFound } from '../../../src/client/errors.ts';
import { keyOf } from '../../../src/client/keys.ts';
import type { Client } from '../../../src/client/types.ts';
import { MIRROR_ANNOTATION } from '../../../src/resources/core/pod/validation/pod-annotations.ts';
import { mayEvictUnready, needsBudget } from '../../../src/resources/policy/evictable.ts';
import type { Node, Pod, PodDisruptionBudget } from '../../common/kinds.ts';
import { rebootNoteOf } from '../../common/node-maintenance.ts';
import { TAINT_UNSCHEDULABLE, tolerates } from '../../common/taints.ts';
import { deleteIfPresent } from '../../common/writes.ts';
import { podsOn } from './pod-index.ts';
import { isPodFinished } from './pods.ts';
import { addSelectorIndex, selecting } from './selector-index.ts';

const CORDON = { key: TAINT_UNSCHEDULABLE, effect: 'NoSchedule' };
const DRAINED = {
  reason: 'EvictionByEvictionAPI',
  message: 'Drain: evicting regardless of disruption budgets',
} as const;

/**
 * True if a drain evicts the pod, as with `kubectl drain --ignore-daemonsets`; also true for a pod
 * that is terminating. A pod without a controller stays, because nothing would recreate it.
 */
export function leavesInDrain(pod: Pod): boolean {
  const { ownerReferences = [], annotations = {} } = pod.metadata;
  const owner = ownerReferences.find(({ controller }) => controller);
  const isStatic = annotations[MIRROR_ANNOTATION] !== undefined;
  return !isPodFinished(pod) && !isStatic && owner !== undefined && owner.kind !== 'DaemonSet';
}

/**
 * The pods to evict before a node reboots. A replacement pod that tolerates the cordon and was
 * created after the drain began is left alone; otherwise the drain would never end.
 */
export function podsToDrain(client: Pick<Client, 'informer'>, node: Node): Pod[] {
  const since = rebootNoteOf(node)?.since ?? '';
  const cameBack = ({ metadata, spec }: Pod) =>
    (metadata.creationTimestamp ?? '') >= since &&
    (spec.tolerations ?? []).some((toleration) => tolerates(toleration, CORDON));
  return [...podsOn(client.informer('Pod'), node.metadata.name)].filter(
    (pod) => leavesInDrain(pod) && !cameBack(pod),
  );
}

/**
 * The PodDisruptionBudgets that block the eviction of any of `pods`. If several budgets select a
 * pod, all are returned, because the API refuses to evict such a pod.
 */
export function blockingBudgets(
  client: Pick<Client, 'informer'>,
  pods: readonly Pod[],
): PodDisruptionBudget[] {
  const blocking = pods.filter(needsBudget).flatMap((pod) => {
    const informer = client.informer('PodDisruptionBudget');
    addSelectorIndex(informer);
    const budgets = selecting(informer, pod);
    if (budgets.length > 1) return budgets;
    return budgets.filter((one) => !one.status?.disruptionsAllowed && !mayEvictUnready(one, pod));
  });
  return [...new Map(blocking.map((budget) => [keyOf(budget), budget])).values()];
}

/**
 * Evicts a pod. Returns true on success, false if the pod was already gone, or the error with which
 * the API refused (status 429 for a disruption budget).
 */
export async function maybeEvict(
  client: Client,
  pod: Pod,
  { ignoresBudgets = false } = {},
): Promise<boolean | ApiError> {
  const { namespace, name, uid = '' } = pod.metadata;
  try {
    if (ignoresBudgets) return await deleteIfPresent(client, 'Pod', pod, { disruption: DRAINED });
    await client.evict({ namespace, name }, uid);
    return true;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return isNotFound(error) || isConflict(error) ? false : error;
  }
}
