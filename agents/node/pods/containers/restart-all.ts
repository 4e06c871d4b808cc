/**
 * The action RestartAllContainers (KEP 5532): kills a pod's containers and runs them again in
 * order, in the same sandbox. Pure.
 * Each such restart begins a numbered _round_, and containers are labelled with their round. So a
 * restarted agent can tell from the runtime alone how far the restart has come. If a container of
 * the latest round exited with a code that matches a rule, a restart is still due. A container of
 * an earlier round has yet to start.
 */

import { containerSpec } from '../common/pod-spec.ts';
import type { ContainerExit, ContainerRecord } from '../state/containers.ts';
import type { PodRecord } from '../state/record.ts';
import { crashBackoffOf, setCrashBackoff } from './backoffs.ts';
import { type ContainersStep, isAlive, updateContainer } from './container-state.ts';
import { actionOn, decideRestart, waitInBackoff } from './restart-policy.ts';
import { killAtOnce } from './termination.ts';

export const RESTART_ALL = 'RestartAllContainers';
/**
 * The waiting reason of containers that have yet to start again, and the termination reason of
 * those that the restart killed.
 */
export const RESTARTING_ALL = 'RestartingAllContainers';

type Trigger = { readonly container: ContainerRecord; readonly exit: ContainerExit };

/**
 * The earliest exit that matches a RestartAllContainers rule. It remains the trigger until all
 * containers have exited and the next round begins.
 */
export function triggerOf({ pod, containers }: PodRecord): Trigger | undefined {
  let first: Trigger | undefined;
  for (const container of containers.values()) {
    const { name, phase, resize } = container;
    if (phase.kind !== 'exited' || resize?.kind === 'restarting') continue;
    const { exit } = phase;
    if (actionOn(containerSpec(pod, name), exit.exitCode) !== RESTART_ALL) continue;
    if (first === undefined || exit.finishedAtMs < first.exit.finishedAtMs)
      first = { container, exit };
  }
  return first;
}

/** True from the exit that triggers a restart of all containers until the first one runs again. */
export function isRestartingAll(record: PodRecord): boolean {
  if (record.lifecycle.kind !== 'active') return false;
  return record.round?.hasRun === false || triggerOf(record) !== undefined;
}

/** Kills all containers if a rule asks for it, then begins a round. True unless some are still alive. */
export function syncRestartAll(step: ContainersStep): boolean {
  const trigger = triggerOf(step.record);
  if (trigger === undefined) return true;
  const all = [...step.record.containers.values()].filter(({ role }) => role !== 'ephemeral');
  if (!killAtOnce(step, all.filter(isAlive), 'restart-all')) return false;
  const { record, nowMs } = step;
  const { container, exit } = trigger;
  // The back-off of the container that triggered the restart delays all containers.
  const next = decideRestart(
    exit,
    crashBackoffOf(record, container.name),
    nowMs,
    record.restartBackoff,
  );
  for (const one of all) awaitTurn(step, one, next.kind === 'wait' ? next.untilMs : 0);
  if (next.kind === 'wait') waitInBackoff(step, container.name, { ...next, exit });
  else setCrashBackoff(step, container.name, next.backoff);
  step.update({
    round: { count: (record.round?.count ?? 0) + 1, hasRun: false },
    initialized: false,
  });
  return true;
}

/** Makes a container that is not alive wait for its start in the next round. */
export function awaitTurn(
  step: ContainersStep,
  { name, phase, everCreated }: ContainerRecord,
  notBeforeMs: number,
): void {
  const waiting =
    phase.kind === 'waiting' && !everCreated
      ? { ...phase, notBeforeMs: Math.max(phase.notBeforeMs, notBeforeMs) }
      : ({ kind: 'waiting', reason: RESTARTING_ALL, sinceMs: step.nowMs, notBeforeMs } as const);
  updateContainer(step, name, {
    phase: waiting,
    ...(phase.kind === 'exited' && { last: phase.exit }),
  });
}
