/** What all experiments share, with the status that Chaos Mesh gives them. */

import type { KubeObject } from '../../../resources/types.ts';
import type { Outcome } from './game-day.ts';
import type { Counters } from './injection.ts';
import type { PodFaultSpec } from './schemas/pod-faults.ts';

export type ChaosCondition = {
  /**
   * `Blocked` and `Finished` are Skein's additions. `Blocked` means that the experiment has no
   * target, and `reason` says why.
   */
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
  /**
   * Whether the nodes' counters prove that the fault had an effect. `Inconclusive` means that only
   * a part of the effect was observed. The value is final only when the phase is `Finished`.
   */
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
  /** When the experiment ended, or will end. */
  readonly endTime?: string;
};

/**
 * The verdict on a run that has ended. `Completed` means that its faults had an effect, but nothing
 * checked the application.
 */
export type RunVerdict = {
  readonly outcome: Outcome | 'Completed';
  readonly reason: string;
  /** One or more complete sentences. */
  readonly message: string;
};

export type Experiment<Spec = PodFaultSpec, Status = ChaosStatus> = KubeObject & {
  readonly spec: Spec;
  readonly status?: Status;
};

/** True from the moment that the experiment has targets until its fault is undone. */
export function isInProgress(status: ChaosStatus | undefined): boolean {
  return ['Injecting', 'Injected', 'Recovering'].includes(status?.phase ?? '');
}

/** True for an experiment, Workflow or GameDay that has ended, in whichever way. */
export function isFinished(object: KubeObject): boolean {
  const { status } = object as { status?: { phase?: string; endTime?: string } };
  return object.kind === 'Workflow' ? status?.endTime !== undefined : status?.phase === 'Finished';
}
