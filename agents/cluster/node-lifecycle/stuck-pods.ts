/**
 * Decides which pods leave a failed node ahead of their toleration. A pod of which no container has
 * started serves nobody and has no state to lose, so waiting for its node gains nothing. Pure.
 */

import { isNodeReady } from '../../common/host-state.ts';
import type { Job, Node, Pod, Taint } from '../../common/kinds.ts';
import { impairmentOf } from '../../common/node-health.ts';
import { controllerOf } from '../../common/owners.ts';
import { TAINT_NOT_READY, TAINT_UNREACHABLE, toleratedSeconds } from '../../common/taints.ts';
import { deadlineStartMs } from '../../common/times.ts';

export type StuckOptions = {
  readonly nowMs: number;
  readonly defaultTolerationSeconds: number;
  /** The time that Skein on the node still has to return from an orderly stop. */
  readonly restartGraceMs: number;
  /** Returns a Job of the pod's namespace. */
  readonly jobOf: (name: string) => Job | undefined;
};

/** The wait on an impaired node, whose fault a probe has confirmed. */
const IMPAIRED_MS = 4_000;
/** The wait on a silent node. It is longer than a restart of Skein after a crash. */
const SILENT_MS = 15_000;
/** These controllers create a replacement as soon as a pod is terminating. */
const REPLACING_KINDS = ['ReplicaSet', 'ReplicationController'];
const BACKOFF_LIMIT = 6;

/**
 * Returns the milliseconds until `pod` is deleted as stuck in its start; Infinity if it is not. The
 * caller leaves out pods that must end before their replacement runs.
 */
export function stuckPodLeavesInMs(pod: Pod, node: Node, options: StuckOptions): number {
  const failure = failureOf(node);
  if (failure === undefined || hasStarted(pod) || !isReplaced(pod, options.jobOf)) return Infinity;
  const evicting: Taint = { key: failure.key, effect: 'NoExecute' };
  // Admission gives every pod the default toleration. A longer one is the wish of the pod's author.
  const byDefault = options.defaultTolerationSeconds;
  if ((toleratedSeconds(pod, evicting, byDefault) ?? Infinity) > byDefault) return Infinity;
  // A pod that was created after the taint names this node or tolerates the taint, and so would its
  // replacement. Deleting it would start an endless loop.
  const createdMs = Date.parse(pod.metadata.creationTimestamp ?? '');
  if (!(createdMs <= Date.parse(failure.timeAdded ?? ''))) return Infinity;
  const waitMs = impairmentOf(node) ? IMPAIRED_MS : SILENT_MS;
  const dueMs = deadlineStartMs(node, failure.timeAdded, options.nowMs) + waitMs;
  return Math.max(0, dueMs - options.nowMs, options.restartGraceMs);
}

/**
 * The taint that keeps new pods off a failed node, if pods may leave it. A node that is not Ready
 * needs its NoExecute taint for that, which it does not get while too many nodes have failed.
 */
function failureOf(node: Node): Taint | undefined {
  const taints = (node.spec.taints ?? []).filter(
    ({ key }) => key === TAINT_NOT_READY || key === TAINT_UNREACHABLE,
  );
  const mayLeave = isNodeReady(node) || taints.some(({ effect }) => effect === 'NoExecute');
  return mayLeave ? taints.find(({ effect }) => effect === 'NoSchedule') : undefined;
}

function hasStarted({ status = {} }: Pod): boolean {
  const containers = [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])];
  return (
    (status.phase ?? 'Pending') !== 'Pending' ||
    containers.some(({ state, lastState }) => !state?.waiting || lastState?.terminated)
  );
}

/** True if deleting the pod makes its controller create another, at no other cost. */
function isReplaced(pod: Pod, jobOf: StuckOptions['jobOf']): boolean {
  const owner = controllerOf(pod);
  if (owner === undefined || pod.metadata.deletionTimestamp !== undefined) return false;
  if (owner.kind !== 'Job') return REPLACING_KINDS.includes(owner.kind);
  // A Job counts a deleted pod as failed, so it must be able to lose all its active pods. A Job
  // with finer rules for failures is left alone.
  const { spec, status = {} } = jobOf(owner.name) ?? {};
  if (spec === undefined || spec.podFailurePolicy || spec.backoffLimitPerIndex !== undefined)
    return false;
  const atRisk = (status.failed ?? 0) + Math.max(1, status.active ?? 0);
  return atRisk <= (spec.backoffLimit ?? BACKOFF_LIMIT);
}
