/**
 * Pods for controllers: predicates (counted, ready, available, finished), and pods from a template.
 * Pure.
 */

import { findCondition } from '../../../src/resources/common/conditions.ts';
import type { KubeObject, OwnerReference } from '../../../src/resources/types.ts';
import type { Pod, PodTemplateSpec } from '../../common/kinds.ts';
import { sinceMs } from '../../common/times.ts';

/** Label with the name of the revision, on pods and revisions. */
export const REVISION_LABEL = 'controller-revision-hash';

/** True when the pod's Ready condition is True. */
export function isPodReady(pod: Pod): boolean {
  return findCondition(pod, 'Ready')?.status === 'True';
}

/** A node reports a new pod as not ready within this time. */
const FIRST_REPORT_MS = 60_000;

/**
 * True for a pod that is or was ready: its Ready condition has changed since the node first
 * reported it.
 */
export function hasBeenReady(pod: Pod): boolean {
  const ready = findCondition(pod, 'Ready');
  if (ready?.status === 'True') return true;
  const { startTime = '' } = pod.status ?? {};
  const lostMs = Date.parse(ready?.lastTransitionTime ?? '');
  // The node's first report gives Ready and Initialized the same time, so a later Ready time means
  // that the pod was ready in between. A restarted pod is initialized again, which hides that
  // difference; its Ready time is then recognized by being long after startTime.
  const initialized = findCondition(pod, 'Initialized')?.lastTransitionTime;
  return (
    lostMs > Date.parse(initialized ?? startTime) ||
    lostMs > Date.parse(startTime) + FIRST_REPORT_MS
  );
}

/** True once the pod has run to its end, whatever the outcome. */
export function isPodFinished(pod: Pod): boolean {
  const phase = pod.status?.phase;
  return phase === 'Succeeded' || phase === 'Failed';
}

/** When a pod's conditions last changed. For a finished pod, this is roughly when it ended. */
export function lastTransitionOf({ status }: Pod): string | undefined {
  return status?.conditions
    ?.map((one) => one.lastTransitionTime ?? '')
    .sort()
    .at(-1);
}

/** True for a pod that counts towards replicas: neither finished nor being deleted. */
export function isPodActive(pod: Pod): boolean {
  return !isPodFinished(pod) && pod.metadata.deletionTimestamp === undefined;
}

/**
 * Milliseconds until a ready pod has been ready for `minReadySeconds`: 0 when it is available now,
 * undefined when it is not ready. `nowMs` is wall time, because the transition is stamped with it.
 */
export function msUntilAvailable(
  pod: Pod,
  minReadySeconds: number,
  nowMs: number,
): number | undefined {
  const ready = findCondition(pod, 'Ready');
  if (ready?.status !== 'True') return undefined;
  if (minReadySeconds === 0) return 0;
  const readyMs = sinceMs(pod, ready.lastTransitionTime, nowMs);
  if (Number.isNaN(readyMs)) return minReadySeconds * 1000;
  return Math.max(0, readyMs + minReadySeconds * 1000 - nowMs);
}

/** A pod of `template` in the owner's namespace; the API gives it a name that starts with the owner's. */
export function podFromTemplate(
  owner: KubeObject,
  template: PodTemplateSpec,
  reference: OwnerReference,
): Pod {
  const { labels, annotations, finalizers } = template.metadata ?? {};
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name: '',
      generateName: `${owner.metadata.name}-`,
      namespace: owner.metadata.namespace ?? '',
      ...(labels === undefined ? {} : { labels: { ...labels } }),
      ...(annotations === undefined ? {} : { annotations: { ...annotations } }),
      ...(finalizers === undefined ? {} : { finalizers: [...finalizers] }),
      ownerReferences: [reference],
    },
    spec: structuredClone(template.spec),
  };
}
