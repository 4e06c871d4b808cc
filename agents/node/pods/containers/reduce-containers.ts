/** Applies the results of container effects, probes and adoption to the record. Pure. */

import { unreachable } from '../../../../src/lib/invariant.ts';
import type { LinuxContainerUser, Pod } from '../../../common/kinds.ts';
import { namesContainer } from '../common/container-statuses.ts';
import { containerSpec, graceSecondsOf } from '../common/pod-spec.ts';
import type { ContainerLimits } from '../ports.ts';
import type {
  ContainerExit,
  ContainerMessage,
  ContainerRecord,
  ProbeUpdate,
  RunningPhase,
} from '../state/containers.ts';
import { countFailedPull } from './backoffs.ts';
import { type ContainersStep, initDone, updateContainer } from './container-state.ts';
import { adoptedLimits, RESIZE_RETRY_MS } from './resize.ts';
import { awaitTurn, isRestartingAll, RESTARTING_ALL } from './restart-all.ts';
import { claimEarlyExit } from './runtime-events.ts';
import { beginStop, forgetOutdatedPreStops } from './termination.ts';

/** The latest run of a container, as found in the runtime after a restart of the agent. */
export type AdoptedContainer = Run & {
  readonly name: string;
  readonly limits: ContainerLimits;
  /** Undefined while it runs. */
  readonly exit: ContainerExit | undefined;
  /** The exit of the run before. */
  readonly last: ContainerExit | undefined;
  /** See `restart-all.ts`. Default 0. */
  readonly round?: number;
};

type Run = {
  readonly id: string;
  readonly startedAtMs: number;
  readonly restartCount: number;
  readonly imageId: string;
  readonly hash: string;
  /** Default false. */
  readonly hasRecursiveMounts?: boolean;
  readonly user?: LinuxContainerUser | undefined;
  /** The run has a postStart hook that has not passed yet. Default false. */
  readonly isPostStartDue?: boolean;
  /** The pod's status in the API already names the run. Default false. */
  readonly wasReported?: boolean;
};

type Message<Kind> = Extract<ContainerMessage, { kind: Kind }>;

const CREATE_RETRY_MS = 10_000;
const STOP_RETRY_MS = 2_000;
/** Bounds `earlyExits`: failed starts leave entries there that no later start claims. */
const EARLY_EXITS_MAX = 64;

/** Applies a message about one container. A result for an earlier run is ignored. */
export function reduceContainers(step: ContainersStep, message: ContainerMessage): void {
  const container = step.record.containers.get(message.name);
  if (container === undefined) return;
  const { name, phase } = container;
  switch (message.kind) {
    case 'start-finished':
      if (phase.kind === 'starting') onStartFinished(step, container, message);
      break;
    case 'resize-finished':
      if (phase.kind === 'running' && phase.id === message.id) onResizeFinished(step, message);
      break;
    case 'post-start-finished':
      if (phase.kind !== 'running' || phase.id !== message.id) break;
      onPostStartFinished(step, phase, message);
      break;
    case 'pre-stop-finished':
      if (phase.kind !== 'running' || phase.id !== message.id) break;
      updateContainer(step, name, { phase: { ...phase, preStop: 'done' } });
      forgetOutdatedPreStops(step);
      break;
    case 'stop-failed':
      onStopFailed(step, container, message);
      break;
    case 'container-exited':
      onExited(step, container, message.exit);
      break;
    case 'probe-updated':
      onProbeUpdated(step, name, message.update);
      break;
    default:
      unreachable(message);
  }
}

/** Takes over containers that the runtime already has, without restarting any. */
export function adoptContainers(step: ContainersStep, found: readonly AdoptedContainer[]): void {
  const { containerStatuses = [], initContainerStatuses = [] } = step.record.pod.status ?? {};
  const statuses = [...containerStatuses, ...initContainerStatuses];
  for (const run of found) {
    const { name, id, last, exit, restartCount, imageId, hash, hasRecursiveMounts = false } = run;
    if (last) updateContainer(step, name, { last });
    if (exit) {
      updateContainer(step, name, {
        restartCount,
        imageId,
        hash,
        hasRecursiveMounts,
        user: run.user,
      });
      setExited(step, name, exit);
      continue;
    }
    const status = statuses.find((one) => namesContainer(one, id));
    updateContainer(step, name, { limits: adoptedLimits(step.record.pod, run, status) });
    // A container is ready only after its hook has passed, so the marker of a ready one is stale.
    const isPostStartDue = run.isPostStartDue === true && !status?.ready;
    setRunning(step, name, { ...run, isPostStartDue, wasReported: status !== undefined });
    // Keep the probe results from the pod's status until the probes run again: adoption must not
    // make a pod unready.
    if (status === undefined || isPostStartDue) continue;
    const { started = false } = status;
    // A container that was frozen by a fault (held down) is reported as not ready. Without a
    // readiness probe nothing would make it ready again, so treat it as ready once started.
    const isUnprobed = containerSpec(step.record.pod, name)?.readinessProbe === undefined;
    setProbed(step, name, { started, ready: status.ready || (started && isUnprobed) });
  }
  adoptRound(step, found);
  const mainCreated = [...step.record.containers.values()].some(
    ({ role, phase }) => role === 'main' && phase.kind !== 'waiting',
  );
  step.update({ initialized: mainCreated || initDone(step.record) });
}

/**
 * Restores the RestartAllContainers round (see `restart-all.ts`). The current round is the highest
 * of any container. A container that exited in an earlier round has yet to start in it.
 */
function adoptRound(step: ContainersStep, found: readonly AdoptedContainer[]): void {
  const count = Math.max(0, ...found.map(({ round = 0 }) => round));
  if (count === 0) return;
  step.update({ round: { count, hasRun: true } });
  for (const { name, exit, round = 0 } of found) {
    const container = step.record.containers.get(name);
    if (container === undefined || container.role === 'ephemeral') continue;
    if (exit && round < count) awaitTurn(step, container, 0);
  }
}

function onStartFinished(
  step: ContainersStep,
  { name, role }: ContainerRecord,
  { outcome, restartCount }: Message<'start-finished'>,
): void {
  const { nowMs } = step;
  const wait = (reason: string, message: string, retryMs: number) =>
    updateContainer(step, name, {
      phase: { kind: 'waiting', reason, message, sinceMs: nowMs, notBeforeMs: nowMs + retryMs },
    });
  if (outcome.kind !== 'running' && step.record.earlyExits.length > EARLY_EXITS_MAX) {
    step.update({ earlyExits: [] });
  }
  const { round } = step.record;
  const isCreated = outcome.kind === 'running' || outcome.kind === 'exited';
  if (round && isCreated && role !== 'ephemeral')
    step.update({ round: { ...round, hasRun: true } });
  switch (outcome.kind) {
    case 'running': {
      const hook = containerSpec(step.record.pod, name)?.lifecycle?.postStart;
      setRunning(step, name, { ...outcome, restartCount, isPostStartDue: hook !== undefined });
      claimEarlyExit(step, { name, id: outcome.id });
      break;
    }
    case 'cancelled':
    case 'sandbox-lost':
      wait('ContainerCreating', '', 0);
      break;
    case 'pull-failed': {
      const { image, volumeImage, message } = outcome;
      const retryMs = countFailedPull(step, image) - nowMs;
      // The container may have got another image during the pull.
      const isWanted = image === (volumeImage ?? containerSpec(step.record.pod, name)?.image);
      wait('ErrImagePull', message, isWanted ? retryMs : 0);
      updateContainer(step, name, { volumeImage });
      break;
    }
    case 'waits':
      wait(outcome.reason, outcome.message, CREATE_RETRY_MS);
      updateContainer(step, name, { volumeImage: outcome.volumeImage });
      break;
    case 'exited':
      updateContainer(step, name, { restartCount, imageId: outcome.imageId });
      setExited(step, name, outcome.exit);
      break;
    default:
      unreachable(outcome);
  }
}

function onPostStartFinished(
  step: ContainersStep,
  { postStart, ...phase }: RunningPhase,
  { name, result }: Message<'post-start-finished'>,
): void {
  // After a stop that has failed, the container is running again, but only until the next stop.
  if (postStart === undefined) return;
  const { pod } = step.record;
  switch (result) {
    case 'passed':
      updateContainer(step, name, { phase: { ...phase, ...unprobed(pod, name) } });
      break;
    case 'failed':
      beginStop(step, name, { graceMs: graceSecondsOf(pod) * 1000, reason: 'post-start' });
      break;
    case 'interrupted':
      // A terminating pod runs no hook that is due, but a pod whose shutdown is cancelled does.
      updateContainer(step, name, { phase: { ...phase, postStart: 'due' } });
      break;
    default:
      unreachable(result);
  }
}

function onResizeFinished(
  step: ContainersStep,
  { name, limits, failure }: Message<'resize-finished'>,
): void {
  if (failure === undefined) {
    updateContainer(step, name, { limits, resize: undefined });
    return;
  }
  const notBeforeMs = step.nowMs + RESIZE_RETRY_MS;
  updateContainer(step, name, {
    resize: { kind: 'failed', limits, message: failure, notBeforeMs },
  });
}

/** After a failed stop, the container counts as running but not ready until the retry. */
function onStopFailed(
  step: ContainersStep,
  { name, phase }: ContainerRecord,
  message: Message<'stop-failed'>,
): void {
  step.emit({ kind: 'log-warning', message: 'failed to stop container', facts: message });
  if (phase.kind !== 'stopping') return;
  const { id, startedAtMs } = phase;
  const retryStopAtMs = step.nowMs + STOP_RETRY_MS;
  updateContainer(step, name, {
    phase: { kind: 'running', id, startedAtMs, started: true, ready: false, retryStopAtMs },
  });
}

function onExited(
  step: ContainersStep,
  { name, role, phase, last }: ContainerRecord,
  exit: ContainerExit,
): void {
  if (!('id' in phase) || phase.id !== exit.containerId) return;
  // One dead container is kept for `kubectl logs --previous`.
  const older = last?.containerId;
  if (older && older !== exit.containerId) step.emit({ kind: 'remove-container', id: older });
  const isForAll =
    phase.kind === 'stopping' && role !== 'ephemeral' && isRestartingAll(step.record);
  setExited(step, name, isForAll ? { ...exit, reason: RESTARTING_ALL } : exit);
}

function onProbeUpdated(step: ContainersStep, name: string, update: ProbeUpdate): void {
  const { pod } = step.record;
  switch (update.kind) {
    case 'started': {
      const hasReadinessProbe = containerSpec(pod, name)?.readinessProbe !== undefined;
      setProbed(step, name, hasReadinessProbe ? { started: true } : { started: true, ready: true });
      break;
    }
    case 'ready':
      setProbed(step, name, { ready: update.ready });
      break;
    case 'unhealthy': {
      const graceMs = (update.graceSeconds ?? graceSecondsOf(pod)) * 1000;
      beginStop(step, name, { graceMs, reason: update.probe });
      break;
    }
    default:
      unreachable(update);
  }
}

function setRunning(step: ContainersStep, name: string, run: Run): void {
  const { id, startedAtMs, restartCount, imageId, hash, hasRecursiveMounts = false } = run;
  const { isPostStartDue, wasReported = false } = run;
  const progress = isPostStartDue
    ? ({ postStart: 'due', wasReported, started: false, ready: false } as const)
    : unprobed(step.record.pod, name);
  updateContainer(step, name, {
    phase: { kind: 'running', id, startedAtMs, ...progress },
    restartCount,
    imageId,
    hash,
    hasRecursiveMounts,
    user: run.user,
    everCreated: true,
  });
}

/** The state of a running container before any of its probes has passed. */
function unprobed(pod: Pod, name: string): Pick<RunningPhase, 'started' | 'ready'> {
  const spec = containerSpec(pod, name);
  const started = spec?.startupProbe === undefined;
  return { started, ready: started && spec?.readinessProbe === undefined };
}

function setExited(step: ContainersStep, name: string, exit: ContainerExit): void {
  updateContainer(step, name, { phase: { kind: 'exited', exit }, everCreated: true });
  if (initDone(step.record)) step.update({ initialized: true });
}

function setProbed(
  step: ContainersStep,
  name: string,
  change: { readonly started?: boolean; readonly ready?: boolean },
): void {
  const phase = step.record.containers.get(name)?.phase;
  if (phase?.kind === 'running') updateContainer(step, name, { phase: { ...phase, ...change } });
  if (phase?.kind === 'stopping' && change.ready !== undefined) {
    updateContainer(step, name, { phase: { ...phase, ready: change.ready } });
  }
  if (initDone(step.record)) step.update({ initialized: true });
}
