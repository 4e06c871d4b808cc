/**
 * The state machine of the pod as a whole: when it terminates, why, and by which deadline. Pure.
 *
 *     active -> stopping -> finished (<-> deleting) -> gone
 */

import { unreachable } from '../../../../src/lib/invariant.ts';
import type { Pod } from '../../../common/kinds.ts';
import { graceSecondsOf } from '../common/pod-spec.ts';
import { isStatic } from '../common/static-pods.ts';
import type { ContainersStep } from '../containers/container-state.ts';
import { hasCompleted } from '../containers/sync-containers.ts';
import { capStopDeadlines, markContainersTerminated } from '../containers/termination.ts';
import { EVICTED } from '../eviction/messages.ts';
import type {
  EvictionOrder,
  LifecycleAction,
  LifecycleMessage,
  StopCause,
  StopOrder,
  Termination,
} from '../state/pod.ts';
import { terminalPhase } from '../state/record.ts';
import type { Step } from '../state/step.ts';
import { phaseOf } from '../status/pod-status.ts';

type LifecycleStep = ContainersStep & Step<'lifecycle' | 'disruption' | 'frozen', LifecycleAction>;

/** A force-deleted pod gets at most this grace period. */
const FORCE_DELETE_GRACE_MS = 2_000;

/** How often a pod with a deadline checks whether the node's clock is still in doubt. */
const DOUBT_CHECK_MS = 2000;

/** Starts terminating an active pod if it has a reason to. True if so. */
export function maybeStopPod(step: LifecycleStep): boolean {
  const termination = terminationOf(step);
  if (termination) stopPod(step, { ...termination, deadlineMs: graceDeadlineMs(step) });
  return termination !== undefined;
}

/** Makes the status final, once containers, sandbox and volumes are gone. */
export function finishPod(step: LifecycleStep, { deadlineMs: _, ...termination }: StopOrder): void {
  if (!termination.rejected) markContainersTerminated(step);
  step.update({ lifecycle: { ...termination, kind: 'finished' } });
  step.emit({ kind: 'finish-pod', phase: phaseOf(step.record) });
}

/**
 * A finished pod stays on the node, with its logs, until it is deleted. Then its API object is
 * removed, and after that its containers and files.
 */
export function syncFinishedPod(step: LifecycleStep, cause: StopCause): void {
  if (cause === 'vanished') {
    step.update({ lifecycle: { kind: 'gone' } });
    step.emit({ kind: 'clean-up' });
  } else if (step.record.pod.metadata.deletionTimestamp) {
    step.update({ lifecycle: { kind: 'deleting' } });
    step.emit({ kind: 'delete-object' });
  }
}

/** Applies an order from outside to terminate the pod. */
export function reduceLifecycle(step: LifecycleStep, message: LifecycleMessage): void {
  switch (message.kind) {
    case 'rejected':
      stopPod(step, {
        cause: 'failed',
        deadlineMs: step.nowMs,
        rejected: true,
        ...message.rejection,
      });
      break;
    case 'evicted':
      onEvicted(step, message.order);
      break;
    case 'pod-vanished':
      onVanished(step, Math.min(graceDeadlineMs(step), step.nowMs + FORCE_DELETE_GRACE_MS));
      break;
    case 'manifest-removed':
      onVanished(step, graceDeadlineMs(step));
      break;
    default:
      unreachable(message);
  }
}

/** Follows a new version of the Pod: a second deletion may shorten the grace period. */
export function onPodUpdated(step: LifecycleStep): void {
  const { pod, lifecycle } = step.record;
  if (lifecycle.kind === 'active') step.emit({ kind: 'save-checkpoint' });
  else if (pod.metadata.deletionTimestamp) shortenGrace(step, graceDeadlineMs(step));
}

/** A pod that is already terminal when its actor starts is only torn down; its status stays. */
export function adoptTerminalPhase(
  step: LifecycleStep,
  { hasContainers }: { readonly hasContainers: boolean },
): void {
  const { pod } = step.record;
  if (pod.status?.phase !== 'Succeeded' && pod.status?.phase !== 'Failed') return;
  step.update({
    lifecycle: { kind: 'stopping', deadlineMs: 0, ...reportedTermination(pod) },
    // A static pod may have to report its containers' exits to a new mirror pod.
    frozen: !(hasContainers && isStatic(pod)),
  });
}

/** Moves the termination deadline along with a step of the wall clock. */
export function shiftLifecycleTimes(step: LifecycleStep, byMs: number): void {
  const { lifecycle } = step.record;
  if (lifecycle.kind !== 'stopping') return;
  step.update({ lifecycle: { ...lifecycle, deadlineMs: lifecycle.deadlineMs + byMs } });
}

function terminationOf(step: LifecycleStep): Termination | undefined {
  const { pod } = step.record;
  if (pod.metadata.deletionTimestamp) return { cause: 'deleted' };
  // Another component, such as the pod garbage collector, set a terminal phase.
  if (terminalPhase(pod)) return reportedTermination(pod);
  if (isPastDeadline(step)) {
    const message = 'Pod was active on the node longer than the specified deadline';
    return { cause: 'failed', reason: 'DeadlineExceeded', message };
  }
  return hasCompleted(step.record) ? { cause: 'completed' } : undefined;
}

function isPastDeadline(step: LifecycleStep): boolean {
  const { pod, startedAtMs, clockDoubt } = step.record;
  const seconds = pod.spec.activeDeadlineSeconds;
  if (seconds === undefined) return false;
  // A time in the future is never due, but wakes the pod, which then sees whether the doubt is
  // over.
  return step.isDue(
    clockDoubt ? step.nowMs + DOUBT_CHECK_MS : startedAtMs + Number(seconds) * 1000,
  );
}

function reportedTermination({ status }: Pod): Termination {
  const { phase, reason, message } = status ?? {};
  return {
    cause: phase === 'Failed' ? 'failed' : 'completed',
    ...(reason ? { reason } : {}),
    ...(message ? { message } : {}),
  };
}

function stopPod(step: LifecycleStep, order: StopOrder): void {
  step.update({ lifecycle: { kind: 'stopping', ...order } });
  step.emit({ kind: 'stop-pod', ...order });
}

function onEvicted(step: LifecycleStep, order: EvictionOrder): void {
  const { reason = EVICTED, message, graceSeconds } = order;
  const deadlineMs = step.nowMs + graceSeconds * 1000;
  if (step.record.lifecycle.kind !== 'active') {
    shortenGrace(step, deadlineMs);
    return;
  }
  const disruption = order.disruption === true ? message : order.disruption;
  if (disruption) step.update({ disruption });
  stopPod(step, { cause: 'failed', deadlineMs, reason, message });
}

function onVanished(step: LifecycleStep, deadlineMs: number): void {
  const { lifecycle } = step.record;
  switch (lifecycle.kind) {
    case 'active':
      stopPod(step, { cause: 'vanished', deadlineMs });
      break;
    case 'stopping':
    case 'finished':
      step.update({ lifecycle: { ...lifecycle, cause: 'vanished' } });
      shortenGrace(step, deadlineMs);
      break;
    case 'deleting':
      step.update({ lifecycle: { kind: 'finished', cause: 'vanished' } });
      break;
    case 'gone':
      break;
    default:
      unreachable(lifecycle);
  }
}

/** The grace period of a stopping pod can shrink, but never grow. */
export function shortenGrace(step: LifecycleStep, latestMs: number): void {
  const { lifecycle } = step.record;
  if (lifecycle.kind !== 'stopping') return;
  const deadlineMs = Math.min(lifecycle.deadlineMs, latestMs);
  step.update({ lifecycle: { ...lifecycle, deadlineMs } });
  capStopDeadlines(step, deadlineMs);
}

function graceDeadlineMs({ record, nowMs }: LifecycleStep): number {
  return nowMs + graceSecondsOf(record.pod) * 1000;
}
