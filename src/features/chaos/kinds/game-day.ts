/**
 * GameDays: a steady state, faults, and the verdict on whether the one survived the others.
 * In the status, `...Time` is ISO 8601, and `...AtMs` counts milliseconds from `startTime`.
 */

import type { KubeObject } from '../../../resources/types.ts';
import type { Counters } from './injection.ts';
import type { GameDayFault, GameDaySpec } from './schemas/game-day.ts';

/** With any value, this annotation ends a GameDay and its fault. The value may give the reason. */
export const ABORT_ANNOTATION = 'skein.io/abort';

/** `Baseline` verifies the steady state. Only `Finished` has a verdict. */
export type GameDayPhase = 'Baseline' | 'Running' | 'Paused' | 'Finished';

export type Tally = {
  readonly samples: number;
  readonly errors: number;
  /** The successful samples above `maxLatency`. */
  readonly slow: number;
  /** The errors that are also above `maxLatency`, since no answer came. Absent: none. */
  readonly timeouts?: number;
};

/**
 * How many seconds had each tally, whose key is `samples/errors/slow/timeouts`. With a fifth number
 * the key is the sum of that many similar seconds, and stands for their mean.
 */
export type Histogram = Readonly<Record<string, number>>;

/** An answer of `skein why`, without its evidence. */
export type Cause = {
  readonly subject: { readonly kind: string; readonly namespace?: string; readonly name: string };
  readonly reason: string;
  readonly cause: string;
  readonly remedies: readonly { readonly text: string; readonly command?: string }[];
};

/** What one probe saw during one step, or during the baseline. */
export type ProbeResult = Tally & {
  readonly name: string;
  readonly latencyMaxMs?: number;
  /** The longest time without a sample. */
  readonly gapMaxMs?: number;
  readonly lastSampleAtMs?: number;
  /** A pod that its latest samples leave out, with the cause if that is known. */
  readonly unseenPod?: string;
  /** Of a `Continuous` probe, until its step has ended. */
  readonly histogram?: Histogram;
  /** Its first sample that failed or was slow. */
  readonly firstError?: { readonly atMs: number; readonly message: string };
  /** What `skein why` said of the probe's Service or workload then; absent if it saw nothing wrong. */
  readonly why?: Cause;
};

export type Outcome = 'Passed' | 'Failed' | 'Inconclusive' | 'Aborted';

export type VerdictReason =
  /** Passed. */
  | 'SteadyStateHeld'
  /** Failed. */
  | 'ErrorsAboveLimit'
  | 'LatencyAboveLimit'
  | 'NotRecovered'
  /** Inconclusive. */
  | 'NotSteady'
  | 'FaultBlocked'
  | 'NoEffect'
  | 'SamplesMissing'
  /** Aborted. */
  | 'Aborted';

export type Finding = {
  readonly reason: VerdictReason;
  /** Whole sentences. */
  readonly message: string;
  /** The probe that broke first, with the time of its first bad sample and the cause at that time. */
  readonly probe?: string;
  readonly atMs?: number;
  readonly why?: Cause;
};

export type StepStatus = Partial<Finding> & {
  /** The name of its fault; with `draw` several steps may have the same. */
  readonly name: string;
  readonly kind: GameDayFault['kind'];
  readonly action?: string;
  readonly phase: 'Pending' | 'Injecting' | 'Recovering' | 'Skipped' | Outcome;
  /** The name of the experiment, which is deleted when its fault is over. */
  readonly experiment?: string;
  readonly experimentUid?: string;
  /** The ids of the targets that were hit; at most 20. */
  readonly targets?: readonly string[];
  readonly counters?: Counters;
  readonly startedAtMs?: number;
  readonly injectedAtMs?: number;
  readonly faultEndedAtMs?: number;
  /** From the end of the fault to the start of the steady state; absent if that did not come back. */
  readonly recoveryMs?: number;
  readonly endedAtMs?: number;
  readonly probes?: readonly ProbeResult[];
};

/** The samples that began in `[atMs, atMs + stepMs)`. A time without samples has no point. */
export type SeriesPoint = Tally & {
  readonly atMs: number;
  /** The mean and the maximum of the successful samples, for `http`, `tcp` and `exec`. */
  readonly latencyMs?: number;
  readonly latencyMaxMs?: number;
};

export type ProbeSeries = {
  readonly name: string;
  /** 1000 at first. It doubles whenever the points would exceed their limit. */
  readonly stepMs: number;
  readonly points: readonly SeriesPoint[];
};

export type TimelineEntry = {
  readonly atMs: number;
  readonly topic:
    | 'fault'
    | 'election'
    | 'node'
    | 'eviction'
    | 'restart'
    | 'rollout'
    | 'autoscaling';
  readonly text: string;
};

/** The wait for the steady state, from which a new leader goes on. */
export type Settling = {
  /** The first second that counts. */
  readonly fromMs: number;
  /** The steady state must begin within this time. */
  readonly allowedMs: number;
  /** The latest seconds, up to `steadyFor`, each with a tally for each probe. */
  readonly seconds: readonly (readonly Tally[])[];
  /** The seconds of a baseline, after `allowedMs`, in which a probe or a pod lacked a sample. */
  readonly incomplete?: Settling['seconds'];
};

export type Verdict = Finding & {
  /** Only `Passed` is a success. */
  readonly outcome: Outcome;
  /** The index of the step that decided it; absent for `Passed` and for the baseline. */
  readonly step?: number;
};

export type GameDayStatus = {
  readonly phase: GameDayPhase;
  readonly seed: number;
  readonly startTime: string;
  readonly completionTime?: string;
  /** Samples before this time have been counted. It is a few seconds behind the present. */
  readonly countedUntilMs: number;
  readonly baseline?: readonly ProbeResult[];
  /** All steps, from the start. */
  readonly steps: readonly StepStatus[];
  readonly series: readonly ProbeSeries[];
  /** The oldest first; at most 150 faults' entries, and 50 of each other topic. */
  readonly timeline: readonly TimelineEntry[];
  /** Entries for which the timeline had no room. */
  readonly timelineOmitted?: number;
  /** Present while the steady state is awaited. */
  readonly settling?: Settling;
  readonly verdict?: Verdict;
};

export type GameDay = KubeObject & {
  readonly spec: GameDaySpec;
  readonly status?: GameDayStatus;
};
