/**
 * The state machine of a pod while its machine shuts down. Pure.
 *
 *     (none) -> announced -> stopping, and back to (none) if the shutdown is cancelled
 */

import { unreachable } from '../../../../src/lib/invariant.ts';
import { type ContainersStep, isAlive } from '../containers/container-state.ts';
import {
  capStopDeadlines,
  forgetOutdatedPreStops,
  tearDownContainers,
} from '../containers/termination.ts';
import type { Shutdown, ShutdownAction, ShutdownMessage } from '../state/pod.ts';
import type { PodRecord } from '../state/record.ts';
import type { Step } from '../state/step.ts';

type ShutdownStep = ContainersStep & Step<'shutdown', ShutdownAction>;

/** Applies a step of the node's shutdown. */
export function reduceShutdown(step: ShutdownStep, message: ShutdownMessage): void {
  switch (message.kind) {
    case 'shutdown-announced':
      if (step.record.shutdown !== undefined) break;
      step.update({ shutdown: { kind: 'announced' } });
      step.emit({ kind: 'cancel-starts' });
      break;
    case 'shutdown-due': {
      const deadlineMs = step.nowMs + message.graceSeconds * 1000;
      step.update({ shutdown: { kind: 'stopping', deadlineMs } });
      // A container may be stopping already, after a failed probe.
      capStopDeadlines(step, deadlineMs);
      break;
    }
    case 'shutdown-cancelled':
      step.update({ shutdown: undefined });
      forgetOutdatedPreStops(step);
      break;
    default:
      unreachable(message);
  }
}

/** Takes the place of an active pod's sync: starts nothing, and stops the containers when due. */
export function syncShutdown(step: ShutdownStep, shutdown: Shutdown): void {
  if (shutdown.kind !== 'stopping') return;
  tearDownContainers(step, 'pod-terminating', shutdown.deadlineMs);
}

/** Moves the deadline along with a step of the wall clock. */
export function shiftShutdownTimes(step: ShutdownStep, byMs: number): void {
  const { shutdown } = step.record;
  if (shutdown?.kind !== 'stopping') return;
  step.update({ shutdown: { ...shutdown, deadlineMs: shutdown.deadlineMs + byMs } });
}

/** True for a pod that has stopped its containers for the shutdown, and will restart them. */
export function isStoppedInPlace({ lifecycle, shutdown, containers }: PodRecord): boolean {
  const isDue = lifecycle.kind === 'active' && shutdown?.kind === 'stopping';
  return isDue && !containers.values().some(isAlive);
}
