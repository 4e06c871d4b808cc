/**
 * The parts of upstream's ranking of surplus pods that ReplicaSets and Jobs share. A rank is a list
 * of numbers, and the lower rank is deleted first, element by element. Pure.
 */

import type { ContainerStatus, Pod } from '../../common/kinds.ts';
import { isPodReady } from './pods.ts';

const PHASES: Readonly<Record<string, number>> = { Pending: 0, Unknown: 1, Running: 2 };

/** Unscheduled pods go first, then pending ones, then unready ones. */
export function progressRank(pod: Pod): number[] {
  const phase = PHASES[pod.status?.phase ?? 'Pending'] ?? 0;
  return [pod.spec.nodeName ? 1 : 0, phase, isPodReady(pod) ? 1 : 0];
}

/** Pods with more container restarts go first. Restarts of sidecars break a tie. */
export function restartRank({ spec, status }: Pod): number[] {
  const isSidecar = ({ name }: ContainerStatus) =>
    spec.initContainers?.some((one) => one.name === name && one.restartPolicy === 'Always');
  return [status?.containerStatuses, status?.initContainerStatuses?.filter(isSidecar)].map(
    (statuses = []) => -Math.max(0, ...statuses.map(({ restartCount }) => restartCount)),
  );
}

export function compareRanks(a: readonly number[], b: readonly number[]): number {
  for (let index = 0; index < a.length; index++) {
    const difference = (a[index] ?? 0) - (b[index] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}
