/** Decides how containers are stopped: order, grace periods, preStop hooks and SIGKILL. Pure. */

import { containerSpec } from '../common/pod-spec.ts';
import type { ContainerRecord, StopOptions } from '../state/containers.ts';
import {
  type ContainersStep,
  initDone,
  isAlive,
  unknownExit,
  updateContainer,
} from './container-state.ts';

/** The agent sends SIGKILL itself if a container outlives its grace period by this long. */
const KILL_MARGIN_MS = 2_000;
/** The kubelet's minimumGracePeriodInSeconds: sidecars get it even after the pod's deadline. */
const GRACE_MS_MIN = 2_000;

/**
 * Stops all containers by `deadlineMs`: first the regular ones in parallel, then the sidecars one by
 * one in reverse order (KEP 753). True when none is left.
 */
export function tearDownContainers(
  step: ContainersStep,
  reason: 'pod-terminating' | 'sandbox-lost',
  deadlineMs: number,
): boolean {
  const graceMs = Math.max(GRACE_MS_MIN, deadlineMs - step.nowMs);
  const alive = [...step.record.containers.values()].filter(isAlive);
  // Sidecars stop after the regular containers, but the start of a container can hang for a minute.
  // After the deadline, the sidecars no longer wait for such a start.
  const awaited = alive.filter(({ phase }) => phase.kind !== 'starting' || !step.isDue(deadlineMs));
  const regular = awaited.filter(({ role }) => role !== 'sidecar');
  const next = regular.length > 0 ? regular : awaited.slice(-1);
  for (const container of next) {
    const { name, phase } = container;
    killIfOverdue(step, container);
    if (phase.kind !== 'running' || !step.isDue(phase.retryStopAtMs ?? 0)) continue;
    if (phase.preStop === 'in-progress' && !step.isDue(deadlineMs)) continue;
    beginStop(step, name, {
      graceMs: phase.retryStopAtMs === undefined ? graceMs : 0,
      reason,
      ...(phase.preStop && { preStopped: true }),
    });
  }
  for (const container of alive) {
    if (reason === 'pod-terminating' && !next.includes(container))
      beginPreStop(step, container, graceMs);
  }
  return alive.length === 0;
}

/** Kills the containers that mount a lost volume, without hooks or grace. True when none is left. */
export function killHoldersOfLostVolumes(step: ContainersStep): boolean {
  const { pod, containers, lostVolumes } = step.record;
  if (lostVolumes === undefined) return true;
  const holds = ({ name }: ContainerRecord) =>
    containerSpec(pod, name)?.volumeMounts?.some((mount) => lostVolumes.includes(mount.name));
  return killAtOnce(step, [...containers.values()].filter(isAlive).filter(holds), 'volume-lost');
}

/**
 * Kills the `alive` containers without hooks or grace. A container that is still starting is killed
 * by a later call, once it runs. Returns true if `alive` is empty.
 */
export function killAtOnce(
  step: ContainersStep,
  alive: readonly ContainerRecord[],
  why: 'volume-lost' | 'restart-all',
): boolean {
  for (const container of alive) {
    const { name, phase } = container;
    if (phase.kind === 'running' && step.isDue(phase.retryStopAtMs ?? 0)) {
      const reason = phase.retryStopAtMs === undefined ? why : 'retry';
      beginStop(step, name, { graceMs: 0, reason });
    } else if (phase.kind === 'stopping' && phase.deadlineMs > step.nowMs) kill(step, container);
    else killIfOverdue(step, container);
  }
  return alive.length === 0;
}

/** Stops the container if it is running. */
export function beginStop(step: ContainersStep, name: string, options: StopOptions): void {
  const phase = step.record.containers.get(name)?.phase;
  if (phase?.kind !== 'running') return;
  const { id, startedAtMs, ready } = phase;
  const deadlineMs = step.nowMs + options.graceMs;
  updateContainer(step, name, {
    phase: { kind: 'stopping', id, startedAtMs, ready, deadlineMs, killed: false },
  });
  step.emit({ kind: 'stop-container', name, id, ...options });
}

/** Sends SIGKILL, once, to a stopping container that has outlived its grace period. */
export function killIfOverdue(step: ContainersStep, container: ContainerRecord): void {
  const { phase } = container;
  if (phase.kind !== 'stopping' || phase.killed) return;
  if (step.isDue(phase.deadlineMs + KILL_MARGIN_MS)) kill(step, container);
}

function kill(step: ContainersStep, { name, phase }: ContainerRecord): void {
  if (phase.kind !== 'stopping' || phase.killed) return;
  updateContainer(step, name, { phase: { ...phase, killed: true } });
  step.emit({ kind: 'kill-container', name, id: phase.id });
}

/** Caps the grace period of every stopping container at `deadlineMs`. */
export function capStopDeadlines(step: ContainersStep, deadlineMs: number): void {
  for (const { name, phase } of step.record.containers.values()) {
    if (phase.kind !== 'stopping' || phase.deadlineMs <= deadlineMs) continue;
    updateContainer(step, name, { phase: { ...phase, deadlineMs } });
  }
}

/**
 * Marks the containers of a finished pod as terminated, like the kubelet's TerminatePod. Those that
 * initialization never reached stay waiting.
 */
export function markContainersTerminated(step: ContainersStep): void {
  const { record } = step;
  const all = [...record.containers.values()];
  const inits = all.filter(({ role }) => role === 'init' || role === 'sidecar');
  const latest = inits.findLastIndex(({ everCreated }) => everCreated);
  const reached =
    record.initialized || initDone(record) ? all : inits.slice(0, Math.max(latest, 0) + 1);
  for (const { name, phase, last } of reached) {
    if (phase.kind === 'exited') continue;
    updateContainer(step, name, { phase: { kind: 'exited', exit: last ?? unknownExit('', 0, 0) } });
  }
}

/**
 * If a shutdown of the node is cancelled, a sidecar may go on running after its preStop hook. The
 * hook must then run again when the pod does terminate.
 */
export function forgetOutdatedPreStops(step: ContainersStep): void {
  const { lifecycle, shutdown, containers } = step.record;
  if (lifecycle.kind !== 'active' || shutdown?.kind === 'stopping') return;
  for (const { name, phase } of containers.values()) {
    if (phase.kind !== 'running') continue;
    const { preStop, ...rest } = phase;
    if (preStop === 'done') updateContainer(step, name, { phase: rest });
  }
}

/** The preStop hook of a sidecar starts with those of the regular containers. */
function beginPreStop(
  step: ContainersStep,
  { name, phase }: ContainerRecord,
  graceMs: number,
): void {
  if (phase.kind !== 'running' || phase.preStop !== undefined) return;
  if (containerSpec(step.record.pod, name)?.lifecycle?.preStop === undefined) return;
  updateContainer(step, name, { phase: { ...phase, preStop: 'in-progress' } });
  step.emit({ kind: 'pre-stop', name, id: phase.id, graceMs });
}
