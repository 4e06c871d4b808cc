/**
 * Plans the stop of a node's pods: their order, their time limits, and which of them fail. Pure.
 */

import { findCondition } from '../../../../src/resources/common/conditions.ts';
import { isNodeReady, NODE_SHUTTING_DOWN } from '../../../common/host-state.ts';
import type { Node, Pod } from '../../../common/kinds.ts';
import { controllerOf } from '../../../common/owners.ts';
import { graceSecondsOf } from '../common/pod-spec.ts';
import { isStatic } from '../common/static-pods.ts';
import { SYSTEM_CRITICAL_PRIORITY } from '../eviction/rank.ts';

/** `ends`: the pod fails. `stays`: its containers stop, and restart here after the boot. */
export type Fate = 'ends' | 'stays';

/** The time limits for stopping one group of pods. */
export type Allowance = {
  /** The cap on the grace period of each pod. */
  readonly graceSecondsMax: number;
  /** When the next group begins, even if pods are left. */
  readonly waitMs: number;
};

/** Planned for each group after its grace period: SIGKILL, and the removal of sandboxes and volumes. */
const TEARDOWN_MS = 3_000;
/** How long a slow teardown is waited for, if there is time. */
const TEARDOWN_MS_MAX = 20_000;

/** One group for each priority, the lowest first. A static pod counts as critical. */
export function groupByPriority(pods: readonly Pod[]): Pod[][] {
  const groups = Map.groupBy(pods, (pod) => {
    const { priority = 0 } = pod.spec;
    return isStatic(pod) ? Math.max(priority, SYSTEM_CRITICAL_PRIORITY) : priority;
  });
  return [...groups].sort(([a], [b]) => a - b).map(([, group]) => group);
}

/**
 * The share of `leftMs` for `group`: whatever the `later` groups do not need for their grace
 * periods and teardown, but at least half. Time that `group` does not use goes to the later groups.
 */
export function allowanceOf(
  group: readonly Pod[],
  later: readonly (readonly Pod[])[],
  leftMs: number,
): Allowance {
  const askedMs = later.reduce((sum, pods) => sum + longestGraceMs(pods) + TEARDOWN_MS, 0);
  const shareMs = Math.max(0, leftMs - askedMs, leftMs / 2);
  return {
    graceSecondsMax: Math.max(0, Math.floor((shareMs - TEARDOWN_MS) / 1000)),
    waitMs: Math.min(shareMs, longestGraceMs(group) + TEARDOWN_MS_MAX),
  };
}

/**
 * Decides whether a pod fails or restarts in place. `canMove` is true if the API accepts writes and
 * another node could run a replacement.
 */
export function fateOf(pod: Pod, { canMove }: { readonly canMove: boolean }): Fate {
  const { restartPolicy = 'Always' } = pod.spec;
  if (isStatic(pod)) return 'stays';
  if (restartPolicy === 'Never') return 'ends';
  const controller = controllerOf(pod);
  if (controller === undefined || controller.kind === 'DaemonSet') return 'stays';
  // An OnFailure pod fails even if it cannot move, because its Job must not mistake exit code 0
  // after SIGTERM for success.
  return canMove || restartPolicy === 'OnFailure' ? 'ends' : 'stays';
}

/** True if the cluster has learned of the node's shutdown. */
export function showsShutdown(node: Node | undefined): boolean {
  const ready = findCondition(node, 'Ready');
  return ready?.message === NODE_SHUTTING_DOWN;
}

/** True if the node is Ready and not cordoned. */
export function takesPods(node: Node): boolean {
  return isNodeReady(node) && node.spec.unschedulable !== true;
}

function longestGraceMs(pods: readonly Pod[]): number {
  return 1000 * pods.reduce((longest, pod) => Math.max(longest, graceSecondsOf(pod)), 0);
}
