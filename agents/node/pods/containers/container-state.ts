/**
 * The states, actions and messages of a pod's containers. Pure.
 *
 *     waiting <-> starting -> running -> (stopping ->) exited -> starting, or waiting in backoff
 */

import { type AnyContainer, type ContainerRole, containersOf, hashOf } from '../common/pod-spec.ts';
import type {
  Backoffs,
  ContainerAction,
  ContainerExit,
  ContainerPhase,
  ContainerRecord,
} from '../state/containers.ts';
import type { PodRecord } from '../state/record.ts';
import type { Step } from '../state/step.ts';

export type ContainersStep = Step<
  'containers' | 'initialized' | 'earlyExits' | 'podResize' | 'round' | 'pullBackoffs',
  ContainerAction
>;

/** Adds a record for each container of the spec that has none, such as a new ephemeral one. */
export function addContainers(step: ContainersStep): void {
  const containers = new Map(step.record.containers);
  for (const { spec, role } of containersOf(step.record.pod)) {
    if (!containers.has(spec.name)) containers.set(spec.name, newContainer(spec, role, step.nowMs));
  }
  step.update({ containers });
}

/** Replaces fields of one container; an unknown name changes nothing. */
export function updateContainer(
  step: ContainersStep,
  name: string,
  change: Partial<ContainerRecord>,
): void {
  const { containers } = step.record;
  const old = containers.get(name);
  if (old) step.update({ containers: new Map(containers).set(name, { ...old, ...change }) });
}

/** Moves backoffs and deadlines along with a step of the wall clock. Past events keep their time. */
export function shiftContainerTimes(step: ContainersStep, byMs: number): void {
  const { podResize, pullBackoffs } = step.record;
  if (pullBackoffs) step.update({ pullBackoffs: shiftBackoffs(pullBackoffs, byMs) });
  if (podResize?.kind === 'failed') {
    step.update({ podResize: { ...podResize, notBeforeMs: podResize.notBeforeMs + byMs } });
  }
  for (const { name, phase, resize, crashBackoffs } of step.record.containers.values()) {
    updateContainer(step, name, {
      phase: shiftPhase(phase, byMs),
      ...(resize?.kind === 'failed' && {
        resize: { ...resize, notBeforeMs: resize.notBeforeMs + byMs },
      }),
      ...(crashBackoffs && { crashBackoffs: shiftBackoffs(crashBackoffs, byMs) }),
    });
  }
}

/** True if the container has started and passes its readiness probe. */
export function isReady({ phase }: ContainerRecord): boolean {
  if (phase.kind === 'running') return phase.started && phase.ready;
  return phase.kind === 'stopping' && phase.ready;
}

/**
 * The container as users see it. In Kubernetes a container is not running until its postStart hook
 * has passed, so until then it is shown as it was during its start.
 */
export function asReported(container: ContainerRecord): ContainerRecord {
  const { phase, restartCount } = container;
  if (phase.kind !== 'running' || phase.postStart === undefined || phase.wasReported) {
    return container;
  }
  return {
    ...container,
    phase: { kind: 'starting' },
    everCreated: restartCount > 0,
    restartCount: Math.max(0, restartCount - 1),
  };
}

/** True from the start of a container until its exit. */
export function isAlive({ phase }: ContainerRecord): boolean {
  return phase.kind !== 'waiting' && phase.kind !== 'exited';
}

/** True for an init container that has not succeeded and for a sidecar that has not started. */
export function blocksInitialization({ role, phase }: ContainerRecord): boolean {
  if (role === 'init') return phase.kind !== 'exited' || phase.exit.exitCode !== 0;
  return role === 'sidecar' && !(phase.kind === 'running' && phase.started);
}

/** True when every init container has succeeded and every sidecar has started. */
export function initDone({ containers }: PodRecord): boolean {
  return ![...containers.values()].some(blocksInitialization);
}

/** The exit that the kubelet reports for a container which the runtime does not know. */
export function unknownExit(
  containerId: string,
  startedAtMs: number,
  finishedAtMs: number,
): ContainerExit {
  return {
    containerId,
    exitCode: 137,
    reason: 'ContainerStatusUnknown',
    message: 'The container could not be located when the pod was terminated',
    startedAtMs,
    finishedAtMs,
  };
}

function newContainer(spec: AnyContainer, role: ContainerRole, nowMs: number): ContainerRecord {
  return {
    name: spec.name,
    role,
    phase: { kind: 'waiting', reason: 'ContainerCreating', sinceMs: nowMs, notBeforeMs: 0 },
    restartCount: 0,
    everCreated: false,
    imageId: '',
    hash: hashOf(spec),
  };
}

function shiftBackoffs(backoffs: Backoffs, byMs: number): Backoffs {
  return new Map([...backoffs].map(([key, one]) => [key, { ...one, setAtMs: one.setAtMs + byMs }]));
}

function shiftPhase(phase: ContainerPhase, byMs: number): ContainerPhase {
  switch (phase.kind) {
    case 'waiting':
      return {
        ...phase,
        sinceMs: phase.sinceMs + byMs,
        notBeforeMs: phase.notBeforeMs + byMs,
      };
    case 'running':
      return phase.retryStopAtMs === undefined
        ? phase
        : { ...phase, retryStopAtMs: phase.retryStopAtMs + byMs };
    case 'stopping':
      return { ...phase, deadlineMs: phase.deadlineMs + byMs };
    default:
      return phase;
  }
}
