/**
 * GameDays: a steady state, faults, and the verdict on whether the one survived the others.
 * Durations in the spec are Go's (`500ms`, `1m`). In the status, `...Time` is ISO 8601, and
 * `...AtMs` counts milliseconds from `startTime`.
 */

import type { KubeObject } from '../../../resources/types.ts';
import type { Counters, FaultKind } from './injection.ts';

/** The name of the definition, by which the client knows the kind. It has a namespace. */
export const GAME_DAY_KIND = 'gamedays.skein.io';
/** With any value, this annotation ends a GameDay and its fault. The value may give the reason. */
export const ABORT_ANNOTATION = 'skein.io/abort';

/** Pods of the GameDay's namespace. The steady state needs a sample of each. */
export type ProbePods = { readonly labelSelectors: Readonly<Record<string, string>> };

export type HttpProbe = {
  /** Its host is a Service (`shop`, `shop.prod.svc`); other hosts are for cluster administrators. */
  readonly url: string;
  /** Default: GET. */
  readonly method?: 'GET' | 'POST';
  readonly headers?: Readonly<Record<string, readonly string[]>>;
  readonly body?: string;
  /** A code, or a range with both ends. Default: `200-399`. Redirects are not followed. */
  readonly statusCode?: string;
  /** Connects from the network of these pods. Default: from two nodes. */
  readonly from?: ProbePods;
};

export type TcpProbe = {
  /** `host:port`, with a host as in `HttpProbe`. */
  readonly address: string;
  readonly from?: ProbePods;
};

export type ReadyProbe = {
  readonly kind: 'Deployment' | 'StatefulSet' | 'DaemonSet' | 'ReplicaSet' | 'Pod';
  readonly name: string;
  /** Ready pods. Default: all that the object asks for. */
  readonly minReady?: number;
};

/** Passes if the command exits with 0. */
export type ExecProbe = ProbePods & {
  /** Default: the pod's first. */
  readonly container?: string;
  readonly command: readonly string[];
};

/** A metric as autoscalers read it. Every value must be within `min` and `max`, which are quantities. */
export type MetricProbe = {
  readonly name: string;
  /** A custom metric of these pods. Without `pods` and `object` it is an external metric. */
  readonly pods?: ProbePods;
  readonly object?: { readonly apiVersion?: string; readonly kind: string; readonly name: string };
  /** Labels of the metric's series. */
  readonly selector?: Readonly<Record<string, string>>;
  readonly min?: string | number;
  readonly max?: string | number;
};

/** One part of the steady state. It has exactly one of `http`, `tcp`, `ready`, `exec` and `metric`. */
export type SteadyProbe = {
  readonly name: string;
  readonly http?: HttpProbe;
  readonly tcp?: TcpProbe;
  readonly ready?: ReadyProbe;
  readonly exec?: ExecProbe;
  readonly metric?: MetricProbe;
  /**
   * `Continuous`: the limits hold over the worst seconds of each step. `Edge`: they hold
   * before the fault and after the recovery. Default: `Continuous` for `http` and `tcp`, else `Edge`.
   */
  readonly mode?: 'Continuous' | 'Edge';
  /** Default: `200ms` for `http` and `tcp`, else `1s`. */
  readonly interval?: string;
  /** Default: `1s` for `http` and `tcp`, else `5s`. */
  readonly timeout?: string;
  /** The share of samples that may fail. Default: 0. */
  readonly maxErrorPercent?: number;
  /** For `http`, `tcp` and `exec`. Default: only the timeout. */
  readonly maxLatency?: string;
  /** The share of the answers and timeouts that must be within `maxLatency`. Default: 99. */
  readonly latencyPercentile?: number;
};

export type GameDayFault = {
  readonly name: string;
  readonly kind: Exclude<FaultKind, 'Probe'>;
  /** The spec of that kind. It needs a `duration`, unless its action is over at once. */
  readonly spec: Readonly<Record<string, unknown>>;
  /** Default: the GameDay's. */
  readonly recovery?: string;
};

/** It cannot be changed. */
export type GameDaySpec = {
  readonly steadyState: readonly SteadyProbe[];
  readonly faults: readonly GameDayFault[];
  /** Runs this many faults, drawn from `faults` by the seed. Default: each once, in order. */
  readonly draw?: number;
  /** Decides the draw and the choice of targets: 0 to 2^31 - 1. Default: random; see the status. */
  readonly seed?: number;
  /** The time from the end of a fault until the steady state must be back. Default: `60s`. */
  readonly recovery?: string;
  /** How long the steady state must hold, before the first fault and after each. Default: `5s`. */
  readonly steadyFor?: string;
  /** `Continue` goes on after a step that did not pass, if the steady state is back. Default: `Stop`. */
  readonly onFailure?: 'Stop' | 'Continue';
};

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

export type GameDay = Pick<KubeObject, 'apiVersion' | 'kind' | 'metadata'> & {
  readonly spec: GameDaySpec;
  readonly status?: GameDayStatus;
};
