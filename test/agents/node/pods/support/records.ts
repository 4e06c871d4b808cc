/** Pods and records for the tables of the pure parts. */

import type { Pod } from '../../../../../agents/common/kinds.ts';
import { setCrashBackoff } from '../../../../../agents/node/pods/containers/backoffs.ts';
import { updateContainer } from '../../../../../agents/node/pods/containers/container-state.ts';
import { RESTART_BACKOFF_DEFAULTS } from '../../../../../agents/node/pods/containers/restart-policy.ts';
import {
  initialRecord,
  type ReducedRecord,
  type Reduction,
  reduce,
  syncPod,
} from '../../../../../agents/node/pods/reduce.ts';
import type {
  Backoff,
  ContainerExit,
  ContainerRecord,
} from '../../../../../agents/node/pods/state/containers.ts';
import type { PodAction, RecordMessage } from '../../../../../agents/node/pods/state/protocol.ts';
import type { PodRecord } from '../../../../../agents/node/pods/state/record.ts';
import { runStep, type StepResult } from '../../../../../agents/node/pods/state/step.ts';

export const NOW = 1_700_000_000_000;

/** A pod with one container `main`, and whatever the spec adds or replaces. */
export function pod(spec: Partial<Pod['spec']> = {}, metadata: Partial<Pod['metadata']> = {}): Pod {
  return {
    metadata: { name: 'web', namespace: 'default', uid: 'uid-1', ...metadata },
    spec: { containers: [{ name: 'main', image: 'app:1' }], ...spec },
  };
}

/** A record of a pod whose volumes and sandbox are ready. */
export function started(of: Pod = pod()): PodRecord {
  return {
    ...newRecord(of, NOW),
    volumes: { kind: 'ready' },
    sandbox: { kind: 'ready', id: 'box', attempt: 0, ips: ['10.0.0.9'] },
  };
}

/** The record with a container in the given phase. */
export function withPhase(
  record: PodRecord,
  name: string,
  phase: ContainerRecord['phase'],
  more: Partial<ContainerRecord> = {},
): PodRecord {
  const created = phase.kind === 'running' || phase.kind === 'exited' || phase.kind === 'stopping';
  return withContainer(record, name, { phase, everCreated: created, ...more });
}

export function running(id = 'c1'): Extract<ContainerRecord['phase'], { kind: 'running' }> {
  return { kind: 'running', id, startedAtMs: NOW - 1_000, started: true, ready: true };
}

export function exit(exitCode: number, agoMs = 0, containerId = 'c1'): ContainerExit {
  return {
    containerId,
    exitCode,
    reason: exitCode === 0 ? 'Completed' : 'Error',
    startedAtMs: NOW - agoMs - 1_000,
    finishedAtMs: NOW - agoMs,
  };
}

export function exited(exitCode: number, agoMs = 0): ContainerRecord['phase'] {
  return { kind: 'exited', exit: exit(exitCode, agoMs) };
}

/** The record of a pod that nothing has been done for. */
export function newRecord(of: Pod, nowMs: number): ReducedRecord {
  return initialRecord(of, { restartBackoff: RESTART_BACKOFF_DEFAULTS }, nowMs);
}

/** The record with fields of one container replaced. */
export function withContainer(
  record: PodRecord,
  name: string,
  change: Partial<ContainerRecord>,
): PodRecord {
  return runStep(record, NOW, (step) => updateContainer(step, name, change)).record;
}

/** The record with a crash backoff for the current spec of the container `main`. */
export function withBackoff(record: PodRecord, backoff: Backoff): PodRecord {
  return runStep(record, NOW, (step) => setCrashBackoff(step, 'main', backoff)).record;
}

/** One sync pass, where `reduce` repeats them until nothing is left to do. */
export function syncOnce(record: PodRecord, nowMs = NOW): StepResult {
  return runStep(record, nowMs, syncPod);
}

/** `reduce` on a handmade record, which its type forbids outside tests. */
export function reduceFrom(record: PodRecord, message: RecordMessage, nowMs = NOW): Reduction {
  return reduce(record as ReducedRecord, message, nowMs);
}

/** Actions in short: `start-container main`, `event FailedMount`. */
export function summarize(actions: readonly PodAction[]): string[] {
  return actions.map((action) => {
    if (action.kind === 'record-event') return `event ${action.event.reason}`;
    return 'name' in action ? `${action.kind} ${action.name}` : action.kind;
  });
}
