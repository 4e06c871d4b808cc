/** What all experiments share, with the status that Chaos Mesh gives them. */

import type { KubeObject } from '../../../resources/types.ts';
import type { Outcome } from './game-day.ts';
import type { Counters } from './injection.ts';
import type { PodFaultSpec } from './schemas/pod-faults.ts';

export type ChaosCondition = {
  /** The last two are Skein's own. `Blocked`: it has no target, for the given reason. */
  readonly type: 'Selected' | 'AllInjected' | 'AllRecovered' | 'Paused' | 'Blocked' | 'Finished';
  readonly status: 'True' | 'False' | 'Unknown';
  readonly reason?: string;
  readonly message?: string;
};

export type RecordEvent = {
  readonly type: 'Succeeded' | 'Failed';
  readonly operation: 'Apply' | 'Recover';
  readonly message?: string;
  readonly timestamp: string;
};

/** The history of one target. */
export type ChaosRecord = {
  readonly id: string;
  readonly selectorKey: string;
  readonly phase: 'Injected' | 'Not Injected';
  readonly injectedCount: number;
  readonly recoveredCount: number;
  readonly events?: readonly RecordEvent[];
};

/** Chaos Mesh has `conditions` and `experiment`; the other fields are Skein's own. */
export type ChaosStatus = {
  readonly conditions?: readonly ChaosCondition[];
  readonly experiment: {
    readonly desiredPhase?: 'Run' | 'Stop';
    readonly containerRecords?: readonly ChaosRecord[];
  };
  readonly phase?: 'Waiting' | 'Injecting' | 'Injected' | 'Recovering' | 'Paused' | 'Finished';
  /** `Inconclusive`: only a part was observed. It is final only when the phase is `Finished`. */
  readonly effect?: 'Pending' | 'Proven' | 'NoEffect' | 'Inconclusive';
  readonly message?: string;
  /** Counts all targets, also those for which `containerRecords` has no room. */
  readonly targets?: {
    readonly selected: number;
    readonly injected: number;
    readonly failed: number;
  };
  readonly counters?: Counters;
  readonly startTime?: string;
  /** When it ended, or will end. */
  readonly endTime?: string;
};

/** The verdict on a run that has ended. `Completed`: its faults had an effect, and it had no check. */
export type RunVerdict = {
  readonly outcome: Outcome | 'Completed';
  readonly reason: string;
  /** Whole sentences. */
  readonly message: string;
};

export type Experiment<Spec = PodFaultSpec, Status = ChaosStatus> = KubeObject & {
  readonly spec: Spec;
  readonly status?: Status;
};

/** True from the first order to a node until the fault is undone. */
export function isInProgress(status: ChaosStatus | undefined): boolean {
  return ['Injecting', 'Injected', 'Recovering'].includes(status?.phase ?? '');
}

/** True for an experiment, Workflow or GameDay that has ended, in whichever way. */
export function isFinished(object: KubeObject): boolean {
  const { status } = object as { status?: { phase?: string; endTime?: string } };
  return object.kind === 'Workflow' ? status?.endTime !== undefined : status?.phase === 'Finished';
}
