/**
 * The states, actions and messages of a pod's containers. Pure.
 *
 *     waiting <-> starting -> running -> (stopping ->) exited -> starting, or waiting in backoff
 */

import { type AnyContainer, type ContainerRole, containersOf, hashOf } from '../common/pod-spec.ts';
import type { ContainerLimits } from '../common/resources.ts';
import type { Step } from '../common/step.ts';
import type { PodRecord } from '../record.ts';
import type { RestartBackoff } from './restart-policy.ts';
import type { StartOutcome } from './start-container.ts';

/** The terminated state of a run. Times in milliseconds since the epoch, 0 if unknown. */
export type ContainerExit = {
  readonly containerId: string;
  readonly exitCode: number;
  /** Completed, Error, OOMKilled, ContainerCannotRun, ContainerStatusUnknown, ... */
  readonly reason: string;
  readonly message?: string;
  readonly startedAtMs: number;
  readonly finishedAtMs: number;
};

export type ContainerPhase =
  /** May be started from `notBeforeMs` on. */
  | {
      readonly kind: 'waiting';
      readonly reason: string;
      readonly message?: string;
      readonly sinceMs: number;
      readonly notBeforeMs: number;
    }
  /** The image pull, create, start or postStart hook is in progress. */
  | { readonly kind: 'starting' }
  | {
      readonly kind: 'running';
      readonly id: string;
      readonly startedAtMs: number;
      /** The startup probe has passed, or there is none. */
      readonly started: boolean;
      readonly ready: boolean;
      /** The time to retry a failed stop. */
      readonly retryStopAtMs?: number;
      /** A sidecar runs its preStop hook when the pod starts terminating, but is stopped last. */
      readonly preStop?: 'in-progress' | 'done';
    }
  | {
      readonly kind: 'stopping';
      readonly id: string;
      readonly startedAtMs: number;
      readonly ready: boolean;
      /** When SIGKILL is due. */
      readonly deadlineMs: number;
      /** True once the agent itself sent SIGKILL after the deadline. */
      readonly killed: boolean;
    }
  | { readonly kind: 'exited'; readonly exit: ContainerExit };

/** An in-place resize that is in progress, or that failed and will be retried. */
export type Resize =
  | { readonly kind: 'in-progress' }
  | {
      readonly kind: 'failed';
      readonly limits: ContainerLimits;
      readonly message: string;
      readonly notBeforeMs: number;
    };

export type ContainerRecord = {
  readonly name: string;
  readonly role: ContainerRole;
  readonly phase: ContainerPhase;
  /** The restartCount of the current or latest run. */
  readonly restartCount: number;
  /** True once any run was created: the next one counts as a restart. */
  readonly everCreated: boolean;
  /** For lastState.terminated. */
  readonly last?: ContainerExit;
  readonly imageId: string;
  /** `hashOf` the spec that the current run was created from. */
  readonly hash: string;
  /** The actual limits of the current run; undefined if unknown. */
  readonly limits?: ContainerLimits;
  readonly resize?: Resize | undefined;
  readonly backoff?: RestartBackoff;
  /** Consecutive failed pulls. */
  readonly pullFailures: number;
};

export type RunningPhase = Extract<ContainerPhase, { kind: 'running' }>;

export type StopReason =
  | 'pod-terminating'
  | 'sandbox-lost'
  | 'definition-changed'
  | 'resized'
  | 'retry'
  | 'liveness'
  | 'startup'
  | 'post-start';

/** One run of a container: its name in the pod spec and its id in the runtime. */
export type RunRef = { readonly name: string; readonly id: string };

export type StopOptions = {
  readonly graceMs: number;
  readonly reason: StopReason;
  /** The preStop hook has already run. Default false. */
  readonly preStopped?: boolean;
};

export type ContainerAction =
  | { readonly kind: 'start-container'; readonly name: string; readonly restartCount: number }
  /** Reports CrashLoopBackOff. */
  | { readonly kind: 'back-off'; readonly name: string }
  /** Reports ImagePullBackOff. */
  | { readonly kind: 'image-back-off'; readonly name: string }
  | (RunRef & { readonly kind: 'resize-container'; readonly limits: ContainerLimits })
  /** Runs the preStop hook of a sidecar that is stopped later. */
  | (RunRef & { readonly kind: 'pre-stop'; readonly graceMs: number })
  | (RunRef & StopOptions & { readonly kind: 'stop-container' })
  | (RunRef & { readonly kind: 'kill-container' })
  /** Reads the exit of a run. `stopped`: the agent stopped it, so SIGKILL suggests no OOM kill. */
  | (RunRef & { readonly kind: 'inspect-exit'; readonly stopped: boolean })
  | { readonly kind: 'unpause-container'; readonly id: string }
  | { readonly kind: 'remove-container'; readonly id: string };

/** A probe crossed its successThreshold or failureThreshold. */
export type ProbeUpdate =
  | { readonly kind: 'started' }
  | { readonly kind: 'ready'; readonly ready: boolean }
  | {
      readonly kind: 'unhealthy';
      readonly probe: 'startup' | 'liveness';
      readonly graceSeconds: number | undefined;
    };

export type ContainerMessage =
  | {
      readonly kind: 'start-finished';
      readonly name: string;
      readonly restartCount: number;
      readonly outcome: StartOutcome | { readonly kind: 'cancelled' };
    }
  | (RunRef & {
      readonly kind: 'resize-finished';
      readonly limits: ContainerLimits;
      readonly failure?: string;
    })
  | (RunRef & { readonly kind: 'pre-stop-finished' })
  | (RunRef & { readonly kind: 'stop-failed'; readonly failure: string })
  | { readonly kind: 'container-exited'; readonly name: string; readonly exit: ContainerExit }
  | { readonly kind: 'probe-updated'; readonly name: string; readonly update: ProbeUpdate };

export type ContainersStep = Step<'containers' | 'initialized' | 'earlyExits', ContainerAction>;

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
  for (const { name, phase, resize, backoff } of step.record.containers.values()) {
    updateContainer(step, name, {
      phase: shiftPhase(phase, byMs),
      ...(resize?.kind === 'failed' && {
        resize: { ...resize, notBeforeMs: resize.notBeforeMs + byMs },
      }),
      ...(backoff && { backoff: { ...backoff, setAtMs: backoff.setAtMs + byMs } }),
    });
  }
}

/** True if the container has started and passes its readiness probe. */
export function isReady({ phase }: ContainerRecord): boolean {
  if (phase.kind === 'running') return phase.started && phase.ready;
  return phase.kind === 'stopping' && phase.ready;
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
    pullFailures: 0,
  };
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
