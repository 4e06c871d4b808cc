/** Chooses the finished pods to delete when the cluster has more than its threshold. Pure. */

import { endsStep, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import type { Pod } from '../../common/kinds.ts';

/** What the choice keeps of a pod, so that thousands of parsed pods are not held in memory. */
export type FinishedPod = Pick<Pod, 'metadata'> & {
  /** Pods are deleted in the ascending order of this text. */
  readonly rank: string;
  /** True if the pod has been deleted already, and only a finalizer keeps it. */
  readonly isDeleted: boolean;
};

/**
 * Returns the pods to delete so that `threshold` of the `finished` pods remain. The order is that
 * of Kubernetes: evicted pods first, then by creation time, then by name. A deleted pod that a
 * finalizer keeps counts and takes its place in the order, but is not returned.
 */
export function* surplusPods(finished: Iterable<Pod>, threshold: number): Steps<FinishedPod[]> {
  const pods: FinishedPod[] = [];
  for (const pod of finished) {
    pods.push(summarize(pod));
    yield;
  }
  const sorted = yield* sortByRank(pods);
  return sorted.slice(0, Math.max(0, pods.length - threshold)).filter((pod) => !pod.isDeleted);
}

function summarize({ metadata, status }: Pod): FinishedPod {
  const { namespace = '', name, uid = '', creationTimestamp = '' } = metadata;
  const isEvicted = status?.phase === 'Failed' && status.reason === 'Evicted';
  return {
    metadata: { namespace, name, uid },
    rank: `${isEvicted ? 0 : 1} ${creationTimestamp} ${name}`,
    isDeleted: metadata.deletionGracePeriodSeconds === 0,
  };
}

/** A merge sort, because `Array.sort` would hold the event loop for the whole list. */
function* sortByRank(pods: readonly FinishedPod[]): Steps<readonly FinishedPod[]> {
  if (pods.length < 2) return pods;
  const left = yield* sortByRank(pods.slice(0, pods.length >> 1));
  const right = yield* sortByRank(pods.slice(pods.length >> 1));
  const merged: FinishedPod[] = [];
  let taken = 0;
  for (const pod of left) {
    for (let other = right[taken]; other && other.rank < pod.rank; other = right[++taken]) {
      merged.push(other);
    }
    merged.push(pod);
    if (endsStep()) yield;
  }
  return merged.concat(right.slice(taken));
}
