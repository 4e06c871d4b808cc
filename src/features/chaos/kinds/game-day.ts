/**
 * GameDays: a steady state, a list of faults, and a verdict on whether the steady state survived
 * the faults. In the status, `...Time` is ISO 8601, and `...AtMs` counts milliseconds from
 * `startTime`.
 */

import type { KubeObject } from '../../../resources/types.ts';
import type { Counters } from './injection.ts';
import type { GameDayFault, GameDaySpec } from './schemas/game-day.ts';

/** With any value, this annotation ends a GameDay and its fault. The value may give the reason. */
export const ABORT_ANNOTATION = 'skein.io/abort';

/** `Baseline` verifies the steady state before any fault runs. Only `Finished` has a verdict. */
export type GameDayPhase = 'Baseline' | 'Running' | 'Paused' | 'Finished';

export type Tally = {
  readonly samples: number;
  readonly errors: number;
  /** The number of successful samples that took longer than `maxLatency`. */
  readonly slow: number;
  /** The number of errors that were timeouts, and so also exceeded `maxLatency`. Absent means 0. */
  readonly timeouts?: number;
};

/**
 * Maps a one-second tally, written as `samples/errors/slow/timeouts`, to the number of seconds that
 * had it. A key with a fifth number n merges n similar seconds: the first four numbers are their
 * sums, and each of those seconds counts with the mean.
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
  /** A pod that is missing from the probe's latest samples, with the cause if that is known. */
  readonly unseenPod?: string;
  /** Only for a `Continuous` probe. It is removed when the step ends. */
  readonly histogram?: Histogram;
  /** The probe's first sample that failed or was slow. */
  readonly firstError?: { readonly atMs: number; readonly message: string };
  /**
   * What `skein why` said about the probe's Service or workload at the time of a bad sample. Absent
   * if it found nothing wrong.
   */
  readonly why?: Cause;
};

export type Outcome = 'Passed' | 'Failed' | 'Inconclusive' | 'Aborted';

export type VerdictReason =
  /** The reason for the outcome Passed. */
  | 'SteadyStateHeld'
  /** Reasons for the outcome Failed. */
  | 'ErrorsAboveLimit'
  | 'LatencyAboveLimit'
  | 'NotRecovered'
  /** Reasons for the outcome Inconclusive. */
  | 'NotSteady'
  | 'FaultBlocked'
  | 'NoEffect'
  | 'SamplesMissing'
  /** The reason for the outcome Aborted. */
  | 'Aborted';

export type Finding = {
  readonly reason: VerdictReason;
  /** One or more complete sentences. */
  readonly message: string;
  /** The probe that broke first, with the time of its first bad sample and the cause at that time. */
  readonly probe?: string;
  readonly atMs?: number;
  readonly why?: Cause;
};

export type StepStatus = Partial<Finding> & {
  /** The name of the step's fault. With `spec.draw`, several steps may have the same name. */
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
  /**
   * The time from the end of the fault until the steady state was back. Absent if it did not come
   * back.
   */
  readonly recoveryMs?: number;
  readonly endedAtMs?: number;
  readonly probes?: readonly ProbeResult[];
};

/** The samples that began in `[atMs, atMs + stepMs)`. A time without samples has no point. */
export type SeriesPoint = Tally & {
  readonly atMs: number;
  /** The mean and maximum latency of the successful samples, for `http`, `tcp` and `exec`. */
  readonly latencyMs?: number;
  readonly latencyMaxMs?: number;
};

export type ProbeSeries = {
  readonly name: string;
  /**
   * The width of a point. It starts at 1000, and doubles whenever there would be too many points.
   */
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

/**
 * The progress of the wait for the steady state. It is stored so that a new leader can continue it.
 */
export type Settling = {
  /** The first second that counts toward the steady state. */
  readonly fromMs: number;
  /** The steady state must begin within this time after `fromMs`. */
  readonly allowedMs: number;
  /** The latest seconds, up to `steadyFor`, each with a tally for each probe. */
  readonly seconds: readonly (readonly Tally[])[];
  /**
   * The seconds of a baseline, after `allowedMs` has passed, in which a probe or one of its pods
   * had no sample.
   */
  readonly incomplete?: Settling['seconds'];
};

export type Verdict = Finding & {
  /** Only `Passed` is a success. */
  readonly outcome: Outcome;
  /**
   * The index of the step that decided the verdict. Absent for `Passed`, and if the baseline
   * decided it.
   */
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
  /** All planned steps, including those that have not started. */
  readonly steps: readonly StepStatus[];
  readonly series: readonly ProbeSeries[];
  /** Oldest first. At most 150 entries of the topic `fault`, and 50 of each other topic. */
  readonly timeline: readonly TimelineEntry[];
  /** The number of entries for which the timeline had no room. */
  readonly timelineOmitted?: number;
  /** Present while the steady state is awaited. */
  readonly settling?: Settling;
  readonly verdict?: Verdict;
};

export type GameDay = KubeObject & {
  readonly spec: GameDaySpec;
  readonly status?: GameDayStatus;
};
