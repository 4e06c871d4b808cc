/**
 * What the agent knows of one pod: the desired object and the observed sandbox, volumes and
 * containers, each as one tagged union. Values are never modified; transitions answer a new record.
 */

import { type AnyContainer, type ContainerRole, containersOf, hashOf } from './common/pod-spec.ts';
import type { ContainerLimits } from './common/resources.ts';
import type { Pod } from './kinds.ts';
import { isStatic } from './static/identity.ts';

/** How a container's run ended. Times in milliseconds since the epoch, 0 when unknown. */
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
  /** Nothing is under way; may be started from `notBeforeMs` on. */
  | {
      readonly kind: 'waiting';
      readonly reason: string;
      readonly message?: string;
      readonly sinceMs: number;
      readonly notBeforeMs: number;
    }
  /** Image, create, start and the postStart hook are under way. */
  | { readonly kind: 'starting' }
  | {
      readonly kind: 'running';
      readonly id: string;
      readonly startedAtMs: number;
      /** The startup probe has passed, or there is none. */
      readonly started: boolean;
      readonly ready: boolean;
      /** Set when an attempt to stop it failed: when to try again. */
      readonly retryStopAtMs?: number;
      /** A sidecar's preStop hook runs as soon as its pod ends, its process only after the others have ended. */
      readonly preStop?: 'under-way' | 'done';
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

/** Crash-loop delay: how long from the last exit, and when it was set. */
export type RestartBackoff = { readonly delayMs: number; readonly setAtMs: number };

/** A change of limits that is under way, or was refused and is tried again. */
export type Resize =
  | { readonly kind: 'under-way' }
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
  /** Runs so far minus one: the restartCount of the current or latest run. */
  readonly restartCount: number;
  /** True once any run was created: the next one counts as a restart. */
  readonly everCreated: boolean;
  /** The latest ended run before the current phase. */
  readonly last?: ContainerExit;
  readonly imageId: string;
  /** Hash of the definition that the current run was made from. */
  readonly hash: string;
  /** What the current run may use; undefined while that is not known. */
  readonly limits?: ContainerLimits;
  readonly resize?: Resize | undefined;
  readonly backoff?: RestartBackoff;
  /** Failed pulls in a row. */
  readonly pullFailures: number;
};

export type Sandbox =
  | { readonly kind: 'absent'; readonly attempt: number; readonly notBeforeMs: number }
  | { readonly kind: 'creating'; readonly attempt: number }
  | {
      readonly kind: 'ready';
      readonly id: string;
      readonly attempt: number;
      readonly ips: readonly string[];
    }
  /** Its process ended: it must be taken down and made anew. */
  | {
      readonly kind: 'lost';
      readonly id: string;
      readonly attempt: number;
      readonly ips: readonly string[];
      readonly notBeforeMs: number;
    }
  | {
      readonly kind: 'removing';
      readonly id: string;
      readonly attempt: number;
      readonly ips: readonly string[];
      readonly final: boolean;
    }
  | { readonly kind: 'removed'; readonly ips: readonly string[] };

export type Volumes =
  | { readonly kind: 'absent'; readonly notBeforeMs: number }
  /** `changed`: something that the pod refers to changed meanwhile, so that what fails now may succeed at once. */
  | { readonly kind: 'mounting'; readonly changed?: boolean }
  | { readonly kind: 'ready' }
  | { readonly kind: 'releasing' }
  | { readonly kind: 'released' };

/**
 * deleted: the object has a deletionTimestamp. vanished: the object is gone. completed: every
 * container ended for good. failed: the agent ends the pod, with a reason for its status.
 */
export type StopCause = 'deleted' | 'vanished' | 'completed' | 'failed';

export type Lifecycle =
  | { readonly kind: 'active' }
  | {
      readonly kind: 'stopping';
      readonly cause: StopCause;
      readonly deadlineMs: number;
      readonly reason?: string;
      readonly message?: string;
      /** True for a pod that this node never took on. */
      readonly rejected?: boolean;
    }
  /** Nothing runs, nothing is mounted; the status is final. */
  | {
      readonly kind: 'finished';
      readonly cause: StopCause;
      readonly reason?: string;
      readonly message?: string;
      readonly rejected?: boolean;
    }
  /** The object is being deleted from the API. */
  | { readonly kind: 'deleting' }
  | { readonly kind: 'gone' };

export type PodRecord = {
  readonly pod: Pod;
  readonly lifecycle: Lifecycle;
  readonly volumes: Volumes;
  readonly sandbox: Sandbox;
  readonly containers: ReadonlyMap<string, ContainerRecord>;
  /** When this node took the pod on. */
  readonly startedAtMs: number;
  /** Init containers have all ended well in the present sandbox. */
  readonly initialized: boolean;
  /** Why the node evicted the pod, if it was for the node's need. */
  readonly disruption?: string;
  /** The API showed a terminal phase before we ever ran it: its status is not ours to rewrite. */
  readonly frozen: boolean;
};

/** A record of a pod that nothing was done for yet. */
export function newRecord(pod: Pod, nowMs: number): PodRecord {
  const startTime = pod.status?.startTime;
  const record: PodRecord = {
    pod,
    lifecycle: { kind: 'active' },
    volumes: { kind: 'absent', notBeforeMs: 0 },
    sandbox: { kind: 'absent', attempt: 0, notBeforeMs: 0 },
    containers: new Map(),
    // It may have been written by a clock that was ahead.
    startedAtMs: startTime ? Math.min(Date.parse(startTime), nowMs) : nowMs,
    initialized: false,
    frozen: false,
  };
  return withPod(record, pod, nowMs);
}

/** The record with a newer version of the object; containers that the spec gained are added. */
export function withPod(record: PodRecord, pod: Pod, nowMs: number): PodRecord {
  const containers = new Map(record.containers);
  for (const { spec, role } of containersOf(pod)) {
    if (!containers.has(spec.name)) containers.set(spec.name, newContainer(spec, role, nowMs));
  }
  return { ...record, pod, containers };
}

/** The record with some fields of one container replaced; unknown names change nothing. */
export function withContainer(
  record: PodRecord,
  name: string,
  change: Partial<ContainerRecord>,
): PodRecord {
  const old = record.containers.get(name);
  if (old === undefined) return record;
  const containers = new Map(record.containers);
  containers.set(name, { ...old, ...change });
  return { ...record, containers };
}

/** The phase from which no pod comes back, if the API shows the pod in one; what it shows for a static pod does not bind it. */
export function terminalPhase(pod: Pod): 'Succeeded' | 'Failed' | undefined {
  const phase = pod.status?.phase;
  return (phase === 'Succeeded' || phase === 'Failed') && !isStatic(pod) ? phase : undefined;
}

/** True while the container serves: running, started, and ready by its probe. */
export function isReady({ phase }: ContainerRecord): boolean {
  if (phase.kind === 'running') return phase.started && phase.ready;
  return phase.kind === 'stopping' && phase.ready;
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
