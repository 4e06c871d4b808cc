/** The states, actions and messages of a pod's containers. The rules are in `containers/`. */

import type { LinuxContainerUser, PodSpec } from '../../../common/kinds.ts';
import type { ContainerRole } from '../common/pod-spec.ts';
import type { ContainerLimits } from '../ports.ts';

/** The delay before the next restart or pull, and when it was set. */
export type Backoff = { readonly delayMs: number; readonly setAtMs: number };

/** By key, in the order in which they were set. See `containers/backoffs.ts`. */
export type Backoffs = ReadonlyMap<string, Backoff>;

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
  /** The image pull, the creation or the start is in progress. */
  | { readonly kind: 'starting' }
  | {
      readonly kind: 'running';
      readonly id: string;
      readonly startedAtMs: number;
      /** The postStart hook and the startup probe have passed, as far as the container has them. */
      readonly started: boolean;
      readonly ready: boolean;
      /** Set until the postStart hook has passed. Until then the status shows no running container. */
      readonly postStart?: 'due' | 'in-progress';
      /**
       * An earlier agent was stopping the container, and so reported it although its postStart hook
       * had not passed. Hiding the container again would lower its restartCount. Default false.
       */
      readonly wasReported?: boolean;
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
  /** The container was stopped because of its `resizePolicy`. */
  | { readonly kind: 'restarting' }
  | {
      readonly kind: 'failed';
      readonly limits: ContainerLimits;
      readonly message: string;
      readonly notBeforeMs: number;
    };

/** A resize whose final limits have not been applied to the pod's cgroup yet. */
export type PodResize = {
  /** The pod-level resources that the cgroup has. */
  readonly actual: PodSpec['resources'];
} & (
  | { readonly kind: 'allocated' }
  /** `failure`: the error of the previous attempt, if any. */
  | { readonly kind: 'applying'; readonly spec: PodSpec; readonly failure: string | undefined }
  | { readonly kind: 'failed'; readonly failure: string; readonly notBeforeMs: number }
);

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
  /**
   * True if the runtime made the latest run's mounts recursively read-only, where the spec asks for
   * that. Default false.
   */
  readonly hasRecursiveMounts?: boolean;
  /** The user that the latest run was started as; undefined if unknown. */
  readonly user?: LinuxContainerUser | undefined;
  /** By `crashKeyOf` each version of the spec that was restarted. Default none. */
  readonly crashBackoffs?: Backoffs;
  /** The image of an image volume, if the last start failed because that image was unavailable. */
  readonly volumeImage?: string | undefined;
};

export type RunningPhase = Extract<ContainerPhase, { kind: 'running' }>;

export type StopReason =
  | 'pod-terminating'
  | 'sandbox-lost'
  | 'volume-lost'
  | 'restart-all'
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
  /** Gives the pod's cgroup the limits of the pod's spec. */
  | { readonly kind: 'resize-pod' }
  | (RunRef & { readonly kind: 'post-start'; readonly restartCount: number })
  /** Runs the preStop hook of a sidecar that is stopped later. */
  | (RunRef & { readonly kind: 'pre-stop'; readonly graceMs: number })
  | (RunRef & StopOptions & { readonly kind: 'stop-container' })
  | (RunRef & { readonly kind: 'kill-container' })
  /**
   * Reads the exit of a run. `stopped`: the agent stopped the container, so an exit by SIGKILL is
   * no sign of an OOM kill.
   */
  | (RunRef & { readonly kind: 'inspect-exit'; readonly stopped: boolean })
  | { readonly kind: 'unpause-container'; readonly id: string }
  | { readonly kind: 'remove-container'; readonly id: string };

export type StartOutcome =
  | {
      readonly kind: 'running';
      readonly id: string;
      readonly startedAtMs: number;
      readonly imageId: string;
      readonly hash: string;
      /** Default false. */
      readonly hasRecursiveMounts?: boolean;
      readonly user?: LinuxContainerUser | undefined;
    }
  /** Not started; retried later, with this waiting reason. */
  | {
      readonly kind: 'waits';
      readonly volumeImage?: string;
      readonly reason: string;
      readonly message: string;
    }
  | {
      readonly kind: 'pull-failed';
      readonly image: string;
      readonly volumeImage?: string;
      readonly message: string;
    }
  /** The sandbox died; the attempt does not count as a restart. */
  | { readonly kind: 'sandbox-lost' }
  /** Created, but its process could not be run. */
  | { readonly kind: 'exited'; readonly exit: ContainerExit; readonly imageId: string };

/** `interrupted`: the hook was ended by the pod's termination or by a shutdown of the node. */
export type PostStartResult = 'passed' | 'failed' | 'interrupted';

export type ProbeKind = 'startup' | 'liveness' | 'readiness';

export type CheckResult = {
  /** `error`: the probe could not be run, which says nothing about the container. */
  readonly kind: 'success' | 'failure' | 'error';
  readonly message: string;
  /** A success that records a ProbeWarning event. Default false. */
  readonly warns?: boolean;
};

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
  | (RunRef & { readonly kind: 'post-start-finished'; readonly result: PostStartResult })
  | (RunRef & { readonly kind: 'pre-stop-finished' })
  | (RunRef & { readonly kind: 'stop-failed'; readonly failure: string })
  | { readonly kind: 'container-exited'; readonly name: string; readonly exit: ContainerExit }
  | { readonly kind: 'probe-updated'; readonly name: string; readonly update: ProbeUpdate };
