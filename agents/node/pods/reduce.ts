/**
 * The whole policy of a pod as one pure function. `reduce` applies a message to the part it concerns
 * and then syncs the pod. This file only composes: the rules are in `lifecycle/`, `shutdown/`,
 * `volumes/`, `sandbox/` and `containers/`.
 */

import { invariant, unreachable } from '../../../src/lib/invariant.ts';
import { isClockSet } from '../../../src/lib/unset-clock.ts';
import { sameResources } from '../../../src/resources/core/pod/resize.ts';
import type { Pod } from '../../common/kinds.ts';
import type { RestartBackoffOptions } from './common/settings.ts';
import { addContainers, shiftContainerTimes } from './containers/container-state.ts';
import { adoptResize, onPodResized, onResizeAllocated } from './containers/pod-resize.ts';
import { adoptContainers, reduceContainers } from './containers/reduce-containers.ts';
import {
  isListedRunning,
  onContainerDied,
  onContainerPaused,
  onContainersRelisted,
} from './containers/runtime-events.ts';
import {
  onContainerSourcesChanged,
  onContainerSpecsChanged,
  resetInitContainers,
  skipStartBackoff,
  syncContainers,
} from './containers/sync-containers.ts';
import { killHoldersOfLostVolumes, tearDownContainers } from './containers/termination.ts';
import type { AdoptedPod } from './lifecycle/adopt.ts';
import {
  adoptTerminalPhase,
  finishPod,
  maybeStopPod,
  onPodUpdated,
  reduceLifecycle,
  shiftLifecycleTimes,
  shortenGrace,
  syncFinishedPod,
} from './lifecycle/lifecycle-state.ts';
import type { ContainerEvent } from './ports.ts';
import {
  ensureSandbox,
  onSandboxLost,
  reduceSandbox,
  shiftSandboxTimes,
  skipSandboxBackoff,
  tearDownSandbox,
} from './sandbox/sandbox-state.ts';
import { reduceShutdown, shiftShutdownTimes, syncShutdown } from './shutdown/shutdown-state.ts';
import type { PodAction, RecordMessage } from './state/protocol.ts';
import type { PodRecord } from './state/record.ts';
import { type PodStep, runStep } from './state/step.ts';
import {
  ensureVolumes,
  onVolumeSourcesChanged,
  reduceVolumes,
  shiftVolumeTimes,
  tearDownVolumes,
} from './volumes/volumes-state.ts';

declare class Reduced {
  /** A spread drops this member, so `{ ...record, sandbox }` is no `ReducedRecord`. */
  protected readonly reduced: true;
}

/** A record returned by this module. `reduce` accepts no other, so nothing else can change it. */
export type ReducedRecord = PodRecord & Reduced;

export type Reduction = {
  readonly record: ReducedRecord;
  /** To be performed in order. The record already marks them as in progress, so none repeats. */
  readonly actions: readonly PodAction[];
  /** The wall time of the next backoff or deadline, at which a `sync` message is due. */
  readonly wakeAtMs: number | undefined;
};

/** More sync passes after one message would mean that the rules do not converge. */
const PASSES_MAX = 32;

/** Applies `message` at wall time `nowMs`, then syncs until nothing more can be started. */
export function reduce(record: ReducedRecord, message: RecordMessage, nowMs: number): Reduction {
  let result = runStep(record, nowMs, (step) => apply(step, message));
  const actions = [...result.actions];
  for (let pass = 0; ; pass++) {
    invariant(pass < PASSES_MAX, 'pod sync converges', { pod: record.pod.metadata.name });
    result = runStep(result.record, nowMs, syncPod);
    if (result.actions.length === 0) break;
    actions.push(...result.actions);
  }
  return { record: result.record as ReducedRecord, actions, wakeAtMs: result.wakeAtMs };
}

/** The first record of a pod. `adopted`: its containers in the runtime; default none. */
export function initialRecord(
  pod: Pod,
  {
    restartBackoff,
    runtime = 'docker',
    adopted,
    isClockInDoubt = false,
  }: {
    readonly restartBackoff: RestartBackoffOptions;
    readonly runtime?: PodRecord['runtime'];
    readonly adopted?: AdoptedPod | undefined;
    readonly isClockInDoubt?: boolean;
  },
  nowMs: number,
): ReducedRecord {
  const startTime = pod.status?.startTime;
  // A static pod has no startTime, so fall back to the creation time of its sandbox.
  const stampMs = startTime ? Date.parse(startTime) : (adopted?.sandbox?.createdAtMs ?? nowMs);
  const empty: PodRecord = {
    pod,
    startedAtMs: isClockInDoubt ? stampMs : plausibleStartMs(stampMs, nowMs),
    ...(isClockInDoubt && { clockDoubt: { isStartLocal: !startTime } }),
    restartBackoff,
    runtime,
    lifecycle: { kind: 'active' },
    frozen: false,
    volumes: { kind: 'absent', notBeforeMs: 0 },
    mountFailures: 0,
    sandbox: adopted?.sandbox?.state ?? { kind: 'absent', attempt: 0, notBeforeMs: 0 },
    sandboxFailures: 0,
    containers: new Map(),
    initialized: false,
    earlyExits: [],
  };
  const { record } = runStep(empty, nowMs, (step) => {
    addContainers(step);
    if (adopted) adoptContainers(step, adopted.containers);
    adoptResize(step);
    adoptTerminalPhase(step, { hasContainers: adopted !== undefined });
  });
  return record as ReducedRecord;
}

/** One sync pass. Each stage returns true when it is complete, and only then does the next run. */
export function syncPod(step: PodStep): void {
  const { lifecycle, sandbox, shutdown } = step.record;
  const holdsNoLostVolume = killHoldersOfLostVolumes(step);
  switch (lifecycle.kind) {
    case 'active':
      if (maybeStopPod(step)) return;
      if (shutdown) {
        syncShutdown(step, shutdown);
        return;
      }
      if (!holdsNoLostVolume || !ensureVolumes(step)) return;
      // Containers that outlived their sandbox have no network.
      if (sandbox.kind === 'lost' && !tearDownContainers(step, 'sandbox-lost', step.nowMs)) return;
      if (!ensureSandbox(step)) return;
      syncContainers(step);
      return;
    case 'stopping':
      if (!tearDownContainers(step, 'pod-terminating', lifecycle.deadlineMs)) return;
      if (!tearDownSandbox(step)) return;
      if (!tearDownVolumes(step)) return;
      finishPod(step, lifecycle);
      return;
    case 'finished':
      syncFinishedPod(step, lifecycle.cause);
      return;
    case 'deleting':
    case 'gone':
      return;
    default:
      unreachable(lifecycle);
  }
}

function apply(step: PodStep, message: RecordMessage): void {
  const { pod, sandbox } = step.record;
  switch (message.kind) {
    case 'sync':
      break;
    case 'pod-changed':
      step.update({ pod: message.pod, resizePending: message.resizePending });
      if (!sameResources(pod.spec, message.pod.spec)) {
        onResizeAllocated(step, pod.spec);
        onVolumeSourcesChanged(step);
      }
      onContainerSpecsChanged(step, pod);
      addContainers(step);
      onPodUpdated(step);
      if (downwardMetadata(pod) !== downwardMetadata(message.pod)) onObjectsChanged(step);
      break;
    case 'pod-resized':
      onPodResized(step, message.failure);
      break;
    case 'mirror-seen':
      step.update({ pod: { ...pod, status: message.mirror?.status } });
      break;
    case 'objects-changed':
      onObjectsChanged(step, message.images);
      break;
    case 'container-event':
      onRuntimeEvent(step, message.event);
      break;
    case 'relisted':
      if (message.reconnected) onRuntimeReconnected(step);
      if (sandbox.kind === 'ready' && !isListedRunning(message.containers, sandbox.id)) {
        // The list may be older than the sandbox, which can become ready while the list is on its
        // way. So inspect the sandbox before treating it as lost.
        step.emit({ kind: 'inspect-sandbox', id: sandbox.id });
      }
      onContainersRelisted(step, message.containers);
      break;
    case 'clock-trusted':
      step.update({
        startedAtMs: plausibleStartMs(step.record.startedAtMs, step.nowMs),
        clockDoubt: undefined,
      });
      break;
    case 'clock-stepped':
      onClockStepped(step, message.byMs);
      break;
    case 'held-down':
      step.update({ isHeldDown: message.isHeldDown });
      break;
    case 'rejected':
    case 'evicted':
    case 'pod-vanished':
    case 'manifest-removed':
      reduceLifecycle(step, message);
      break;
    case 'shutdown-announced':
    case 'shutdown-cancelled':
      reduceShutdown(step, message);
      break;
    case 'shutdown-due':
      reduceShutdown(step, message);
      shortenGrace(step, step.nowMs + message.graceSeconds * 1000);
      break;
    case 'volume-mounted':
    case 'volume-lost':
    case 'volumes-set-up':
    case 'volumes-refresh-due':
    case 'volumes-released':
      reduceVolumes(step, message);
      break;
    case 'sandbox-created':
    case 'sandbox-create-failed':
    case 'sandbox-exited':
    case 'sandbox-remove-failed':
      reduceSandbox(step, message);
      break;
    case 'sandbox-removed':
      reduceSandbox(step, message);
      if (sandbox.kind === 'removing' && !sandbox.final) resetInitContainers(step);
      break;
    case 'start-finished':
      reduceContainers(step, message);
      if (message.outcome.kind === 'sandbox-lost') onSandboxLost(step);
      break;
    default:
      reduceContainers(step, message);
  }
}

function onObjectsChanged(step: PodStep, images: readonly string[] = []): void {
  onVolumeSourcesChanged(step);
  onContainerSourcesChanged(step, images);
}

function onRuntimeEvent(step: PodStep, { kind, id }: ContainerEvent): void {
  const { sandbox } = step.record;
  if (kind === 'started') return;
  if (kind === 'paused') onContainerPaused(step, id);
  else if (sandbox.kind === 'ready' && sandbox.id === id) onSandboxLost(step);
  else onContainerDied(step, id);
}

function onRuntimeReconnected(step: PodStep): void {
  skipSandboxBackoff(step);
  skipStartBackoff(step, (reason) => reason === 'CreateContainerError');
}

/** Returns `stampMs`, or the present if the clock that wrote the stamp was ahead or not set. */
function plausibleStartMs(stampMs: number, nowMs: number): number {
  const isWrong = stampMs > nowMs || (isClockSet(nowMs) && !isClockSet(stampMs));
  return isWrong ? nowMs : stampMs;
}

/**
 * Shifts the record's timers after a jump of the wall clock. The record holds wall time, like the
 * runtime and the API, so without the shift a jump would change the length of every wait.
 */
function onClockStepped(step: PodStep, byMs: number): void {
  // Keep `startedAtMs` if the clock was already set when the pod started, unless that time is now
  // in the future. The jump may come from a suspend, and suspended time counts toward the pod's
  // deadline.
  const { startedAtMs, clockDoubt } = step.record;
  if (clockDoubt !== undefined) {
    // A start that lies in the future after a step back is corrected when the doubt ends.
    if (clockDoubt.isStartLocal) step.update({ startedAtMs: startedAtMs + Math.max(0, byMs) });
  } else if (!isClockSet(startedAtMs) || startedAtMs > step.nowMs) {
    step.update({ startedAtMs: startedAtMs + byMs });
  }
  shiftLifecycleTimes(step, byMs);
  shiftShutdownTimes(step, byMs);
  shiftVolumeTimes(step, byMs);
  shiftSandboxTimes(step, byMs);
  shiftContainerTimes(step, byMs);
}

/** The mutable metadata that downwardAPI volumes and subPathExpr can read. */
function downwardMetadata({ metadata }: Pod): string {
  return JSON.stringify([metadata.labels, metadata.annotations]);
}
