/**
 * Decides which containers of an active pod to start, restart or resize: the kubelet's
 * computePodActions. Pure.
 */

import { unreachable } from '../../../../src/lib/invariant.ts';
import { canonicalName } from '../../../../src/resources/core/pod/image-name.ts';
import type { Pod } from '../../../common/kinds.ts';
import { containerSpec, containersOf, graceSecondsOf, hashOf } from '../common/pod-spec.ts';
import { limitsOf } from '../common/resources.ts';
import type {
  Backoff,
  ContainerExit,
  ContainerPhase,
  ContainerRecord,
  RunningPhase,
} from '../state/containers.ts';
import type { PodRecord } from '../state/record.ts';
import { crashBackoffOf, crashKeyOf, setCrashBackoff } from './backoffs.ts';
import { blocksInitialization, type ContainersStep, updateContainer } from './container-state.ts';
import { syncPodResize } from './pod-resize.ts';
import { syncLimits } from './resize.ts';
import { RESTARTING_ALL, syncRestartAll, triggerOf } from './restart-all.ts';
import { decideRestart, shouldRestart, waitInBackoff } from './restart-policy.ts';
import { beginStop, killIfOverdue } from './termination.ts';

type WaitingPhase = Extract<ContainerPhase, { kind: 'waiting' }>;

/** The status shows ErrImagePull for this long, then ImagePullBackOff. */
const PULL_ERROR_SHOWN_MS = 2_000;
const IMAGE_REASONS: readonly string[] = ['ErrImagePull', 'ImagePullBackOff', 'ErrImageNeverPull'];

/** Runs the init containers in order, then keeps all others running. Needs a ready sandbox. */
export function syncContainers(step: ContainersStep): void {
  if (!syncRestartAll(step)) return;
  if (step.record.initialized || syncInitContainers(step)) {
    for (const container of step.record.containers.values()) {
      if (container.role !== 'init') syncContainer(step, container);
    }
  }
  syncPodResize(step);
}

/** True when no main container will run again, or an init container has failed permanently. */
export function hasCompleted(record: PodRecord): boolean {
  if (triggerOf(record)) return false;
  let mains = 0;
  let over = true;
  for (const container of record.containers.values()) {
    const { phase, role } = container;
    const ended = phase.kind === 'exited' && !shouldRestart(record, container, phase.exit.exitCode);
    if (role === 'init' && ended && phase.exit.exitCode !== 0) return true;
    if (role === 'main') {
      mains++;
      over &&= ended;
    }
  }
  return over && mains > 0;
}

/** A new sandbox runs the init containers again. */
export function resetInitContainers(step: ContainersStep): void {
  for (const { name, role, phase } of step.record.containers.values()) {
    if (role !== 'init' || phase.kind !== 'exited' || phase.exit.exitCode !== 0) continue;
    updateContainer(step, name, {
      last: phase.exit,
      phase: { kind: 'waiting', reason: 'PodInitializing', sinceMs: step.nowMs, notBeforeMs: 0 },
    });
  }
  step.update({ initialized: false });
}

/** Retries the containers that lacked a ConfigMap, a Secret or one of `images`. */
export function onContainerSourcesChanged(step: ContainersStep, images: readonly string[]): void {
  const arrived = new Set(images.map(canonicalName));
  skipStartBackoff(step, (reason, name) => {
    if (reason === 'CreateContainerConfigError') return true;
    return IMAGE_REASONS.includes(reason) && arrived.has(canonicalName(imageOf(step, name)));
  });
}

/**
 * Adapts the wait of each container whose image or resources differ from those in `before`. A new
 * image is tried at once even if its pull has failed before, because the node may have it by now.
 */
export function onContainerSpecsChanged(step: ContainersStep, before: Pod): void {
  const oldSpecs = new Map(containersOf(before).map(({ spec }) => [spec.name, spec]));
  for (const { spec } of containersOf(step.record.pod)) {
    const { name } = spec;
    const { phase, last } = step.record.containers.get(name) ?? {};
    if (phase?.kind !== 'waiting') continue;
    const old = oldSpecs.get(name);
    if (phase.reason === 'CrashLoopBackOff') {
      if (last && crashKeyOf(old) !== crashKeyOf(spec)) redecideWait(step, name, { phase, last });
    } else if (old?.image !== spec.image && phase.reason !== RESTARTING_ALL) {
      updateContainer(step, name, { phase: { ...phase, notBeforeMs: 0 } });
    }
  }
}

/** Makes the waiting containers that match due now. */
export function skipStartBackoff(
  step: ContainersStep,
  matches: (reason: string, name: string) => boolean,
): void {
  for (const { name, phase } of step.record.containers.values()) {
    if (phase.kind !== 'waiting' || !matches(phase.reason, name)) continue;
    updateContainer(step, name, { phase: { ...phase, notBeforeMs: 0 } });
  }
}

/** Makes a container in CrashLoopBackOff wait as long as the backoff of its new spec says. */
function redecideWait(
  step: ContainersStep,
  name: string,
  { phase, last }: { readonly phase: WaitingPhase; readonly last: ContainerExit },
): void {
  const { record, nowMs } = step;
  const next = decideRestart(last, crashBackoffOf(record, name), nowMs, record.restartBackoff);
  if (next.kind === 'wait') waitInBackoff(step, name, { ...next, exit: last });
  else updateContainer(step, name, { phase: { ...phase, notBeforeMs: 0 } });
  if (record.round === undefined) return;
  // If this container's exit has restarted all containers, the others wait until the same time. A
  // container in CrashLoopBackOff waits for its own exit, although that may give the same time.
  const notBeforeMs = next.kind === 'wait' ? next.untilMs : 0;
  for (const { name: other, phase: its } of record.containers.values()) {
    if (its.kind !== 'waiting' || its.reason === 'CrashLoopBackOff') continue;
    if (its.notBeforeMs !== phase.notBeforeMs) continue;
    updateContainer(step, other, { phase: { ...its, notBeforeMs } });
  }
}

/** True when the main containers may start. */
function syncInitContainers(step: ContainersStep): boolean {
  for (const container of step.record.containers.values()) {
    const blocks = blocksInitialization(container);
    if (blocks || container.role === 'sidecar') syncContainer(step, container);
    if (blocks) return false;
  }
  return true;
}

function syncContainer(step: ContainersStep, container: ContainerRecord): void {
  const { phase } = container;
  switch (phase.kind) {
    case 'waiting':
      syncWaiting(step, container, phase);
      break;
    case 'starting':
      break;
    case 'running':
      syncRunning(step, container, phase);
      break;
    case 'stopping':
      killIfOverdue(step, container);
      break;
    case 'exited':
      syncExited(step, container, phase.exit);
      break;
    default:
      unreachable(phase);
  }
}

function syncWaiting(step: ContainersStep, container: ContainerRecord, phase: WaitingPhase): void {
  const { name, last } = container;
  if (step.isDue(phase.notBeforeMs)) {
    // Only a start out of CrashLoopBackOff doubles the delay for the next exit.
    const crash = phase.reason === 'CrashLoopBackOff' ? last : undefined;
    const backoff = crashBackoffOf(step.record, name);
    const next = crash && decideRestart(crash, backoff, step.nowMs, step.record.restartBackoff);
    start(step, container, next?.kind === 'start' ? next.backoff : undefined);
  } else if (phase.reason === 'ErrImagePull' && step.isDue(phase.sinceMs + PULL_ERROR_SHOWN_MS)) {
    const cause = phase.message ? `: ErrImagePull: ${phase.message}` : '';
    const message = `Back-off pulling image "${imageOf(step, name)}"${cause}`;
    updateContainer(step, name, {
      phase: { ...phase, reason: 'ImagePullBackOff', message, sinceMs: step.nowMs },
    });
    step.emit({ kind: 'image-back-off', name });
  }
}

function syncRunning(step: ContainersStep, container: ContainerRecord, phase: RunningPhase): void {
  const { name, role, hash, restartCount } = container;
  const { id, retryStopAtMs, postStart } = phase;
  if (retryStopAtMs !== undefined) {
    if (step.isDue(retryStopAtMs)) beginStop(step, name, { graceMs: 0, reason: 'retry' });
    return;
  }
  const spec = containerSpec(step.record.pod, name);
  if (role === 'ephemeral' || spec === undefined) return;
  const graceMs = graceSecondsOf(step.record.pod) * 1000;
  if (hashOf(spec) !== hash) {
    beginStop(step, name, { graceMs, reason: 'definition-changed' });
    return;
  }
  if (postStart === 'due') {
    updateContainer(step, name, { phase: { ...phase, postStart: 'in-progress' } });
    step.emit({ kind: 'post-start', name, id, restartCount });
  }
  syncLimits(step, container, { id, spec });
}

function syncExited(step: ContainersStep, container: ContainerRecord, exit: ContainerExit): void {
  const { record, nowMs } = step;
  if (!shouldRestart(record, container, exit.exitCode)) return;
  const backoff = crashBackoffOf(record, container.name);
  const next = decideRestart(exit, backoff, nowMs, record.restartBackoff);
  if (next.kind === 'start') start(step, container, next.backoff);
  else waitInBackoff(step, container.name, { ...next, exit });
}

function start(
  step: ContainersStep,
  container: ContainerRecord,
  backoff: Backoff | undefined,
): void {
  const { name, role, phase } = container;
  const spec = containerSpec(step.record.pod, name);
  if (role === 'main' || role === 'ephemeral') step.update({ initialized: true });
  updateContainer(step, name, {
    phase: { kind: 'starting' },
    ...(phase.kind === 'exited' && { last: phase.exit }),
    ...(spec && { hash: hashOf(spec), limits: limitsOf(spec, step.record.pod.spec) }),
    resize: undefined,
  });
  if (backoff) setCrashBackoff(step, name, backoff);
  const restartCount = container.everCreated ? container.restartCount + 1 : 0;
  step.emit({ kind: 'start-container', name, restartCount });
}

/** The image that a container is waiting for: a volume's, or its own. */
export function imageOf({ record }: { readonly record: PodRecord }, name: string): string {
  return record.containers.get(name)?.volumeImage ?? containerSpec(record.pod, name)?.image ?? '';
}
