/** Compares what probes have seen with their limits. Pure. */

import type {
  Cause,
  Finding,
  ProbeResult,
  Settling,
  StepStatus,
  Tally,
} from '../../kinds/game-day.ts';
import type { PlannedProbe } from '../../kinds/game-day-plan.ts';
import { addTallies, secondOf, WRONG_STATUS } from '../../kinds/probes.ts';
import type { JoinedSecond } from '../probes/join-seconds.ts';
import { histogramOf, NO_SAMPLES, worstSeconds } from './worst-seconds.ts';

/** One second of samples, with what `skein why` said in that second if it found something wrong. */
export type ExplainedSecond = JoinedSecond & { readonly why?: Cause };

/** At most `percent` of the samples that `countsOf` considers may be bad. */
type Limit = {
  readonly reason: Finding['reason'];
  readonly percent: number;
  /** The words after `3 of 10` in a message. */
  readonly text: string;
  countsOf(tally: Tally): readonly [bad: number, whole: number];
};

/**
 * How long a probe may lack samples, beyond its interval. This allows for replacing a prober
 * (probes that nodes run) or electing a leader (probes that the leader runs).
 */
const GAP_MS = { ofNodes: 5_000, ofLeader: 10_000 };

/** The results of a window that begins with the second `fromMs`. */
export function emptyResults(probes: readonly PlannedProbe[], fromMs: number): ProbeResult[] {
  return probes.map(({ name }) => ({ name, ...NO_SAMPLES, lastSampleAtMs: fromMs - 1000 }));
}

/** Counts the second `atMs`, in which the probe may have had no sample. */
export function withCounted(
  result: ProbeResult,
  atMs: number,
  second: ExplainedSecond | undefined,
): ProbeResult {
  const { lastSampleAtMs = atMs, gapMaxMs = 0, firstError, latencyMaxMs = 0 } = result;
  const gap = { gapMaxMs: Math.max(gapMaxMs, atMs - lastSampleAtMs) };
  if (second === undefined) return { ...result, ...gap };
  const { message, unseen } = second;
  const { unseenPod: _earlier, ...rest } = result;
  const why = result.why ?? (message === undefined ? undefined : second.why);
  return {
    ...rest,
    ...addTallies(result, second),
    ...(unseen?.isGap ? gap : { lastSampleAtMs: atMs }),
    ...(unseen && { unseenPod: unseen.pod }),
    ...(second.latencyMaxMs !== undefined && {
      latencyMaxMs: Math.max(latencyMaxMs, second.latencyMaxMs),
    }),
    ...(message !== undefined && { firstError: firstError ?? { atMs, message } }),
    ...(why && { why }),
  };
}

/**
 * Returns what is wrong in the seconds of `settling`, or undefined if they are steady. An
 * incomplete second with a bad sample can displace a better second. It is not simply added, because
 * more samples would dilute the errors.
 */
export function unsteadiness(
  probes: readonly PlannedProbe[],
  { seconds, incomplete = [] }: Settling,
  results: readonly ProbeResult[],
): Finding | undefined {
  const windows = results.map((result, index) => {
    const ofProbe = (row: readonly Tally[]) => row[index] ?? NO_SAMPLES;
    const bad = incomplete.map(ofProbe).filter(({ errors, slow }) => errors + slow > 0);
    const tallies = [...seconds.map(ofProbe), ...bad];
    const sum = tallies.reduce(addTallies, NO_SAMPLES);
    return { ...result, timeouts: 0, ...sum, histogram: histogramOf(tallies) };
  });
  // Unlike a step's histograms, these also have entries for the seconds between two samples. So
  // evaluate them as if every probe had an interval of one second.
  const everySecond = probes.map((probe) => ({ ...probe, intervalMs: 1000 }));
  return firstBreach(everySecond, windows, seconds.length * 1000) ?? unsampled(windows);
}

/** The finding for a baseline that was not steady. */
export function notSteady(
  unsteady: Finding,
  probes: readonly PlannedProbe[],
  results: readonly ProbeResult[],
): Finding {
  if (unsteady.reason === 'SamplesMissing') return unsteady;
  const { check, podLabels } = probes.find(({ name }) => name === unsteady.probe) ?? {};
  const error = results.find(({ name }) => name === unsteady.probe)?.firstError?.message ?? '';
  const mayBeIsolated = check && !podLabels && !unsteady.why && !error.startsWith(WRONG_STATUS);
  const ofPath = error.startsWith(`${WRONG_STATUS} 404`) ? ' Check the path of its URL.' : '';
  const hint = mayBeIsolated
    ? ' If NetworkPolicies isolate the pods, give the probe `from`.'
    : ofPath;
  const message = `The steady state does not hold without a fault. ${unsteady.message}${hint}`;
  return { ...unsteady, reason: 'NotSteady', message };
}

/** The finding for a recovery that did not become steady; undefined if only samples are missing. */
export function notRecovered(unsteady: Finding, { allowedMs }: Settling): Finding | undefined {
  if (unsteady.reason === 'SamplesMissing') return undefined;
  const message = `The steady state was not back ${allowedMs / 1000} s after the fault. ${unsteady.message}`;
  return { ...unsteady, reason: 'NotRecovered', message };
}

/**
 * Evaluates the continuous probes of a step. `breach` is a limit that was exceeded over the step's
 * worst `spanMs`, and `gap` is too long a time without samples.
 */
export function evaluateStep(
  probes: readonly PlannedProbe[],
  results: readonly ProbeResult[],
  spanMs: number,
): { readonly breach: Finding | undefined; readonly gap: Finding | undefined } {
  const continuous = probes.filter(({ isContinuous }) => isContinuous);
  const gaps = continuous.flatMap((probe): Finding[] => {
    const { name, intervalMs, check } = probe;
    const { gapMaxMs = 0 } = resultOf(probe, results) ?? {};
    if (gapMaxMs <= intervalMs + GAP_MS[check ? 'ofNodes' : 'ofLeader']) return [];
    const message = `Probe ${name} has no samples${ofPod(probe)} for ${gapMaxMs / 1000} s.`;
    return [{ reason: 'SamplesMissing', probe: name, message }];
  });
  return { breach: firstBreach(continuous, results, spanMs), gap: gaps[0] };
}

/**
 * Finds the first continuous probe that took no sample during the whole fault. The check for gaps
 * can miss this, because a fault may be shorter than an allowed gap. The step's results must be
 * counted up to the second in which the fault ended.
 */
export function missedFault(
  probes: readonly PlannedProbe[],
  step: StepStatus,
): Finding | undefined {
  const { startedAtMs = 0, injectedAtMs = 0, faultEndedAtMs = 0, probes: results = [] } = step;
  // A new leader may first see the injection when it is already over. Then use the step's start.
  const fromMs = [injectedAtMs, startedAtMs]
    .map(secondOf)
    .find((atMs) => atMs < secondOf(faultEndedAtMs));
  if (fromMs === undefined) return undefined;
  const probe = probes.find(
    (one) => one.isContinuous && (resultOf(one, results)?.lastSampleAtMs ?? 0) < fromMs,
  );
  if (probe === undefined) return undefined;
  const message = `Probe ${probe.name} took no sample${ofPod(probe)} while the fault held. If the fault is shorter than the probe's interval, change one of them.`;
  return { reason: 'SamplesMissing', probe: probe.name, message };
}

/**
 * The finding for the first probe that has no sample at all, or whose latest samples lack a pod.
 */
export function unsampled(results: readonly ProbeResult[]): Finding | undefined {
  const { name: probe, unseenPod } = results.find((one) => !one.samples || one.unseenPod) ?? {};
  if (probe === undefined) return undefined;
  const message = unseenPod
    ? `Probe ${probe} has no samples of the pod ${unseenPod}.`
    : `Probe ${probe} has no samples: no node that is ready and under no fault has reported any.`;
  return { reason: 'SamplesMissing', probe, message };
}

/** The finding for the first probe whose next sample should have come by the second `atMs`. */
export function overdue(
  probes: readonly PlannedProbe[],
  results: readonly ProbeResult[],
  atMs: number,
): Finding | undefined {
  const probe = probes.find((one) => {
    const { lastSampleAtMs = atMs } = resultOf(one, results) ?? {};
    // A metric sample is dated when its answer arrives, which may be up to the timeout later.
    return atMs - lastSampleAtMs >= one.intervalMs + (one.source.metric ? one.timeoutMs : 0);
  })?.name;
  if (probe === undefined) return undefined;
  const message = `Probe ${probe} has lost too many samples to show the steady state.`;
  return { reason: 'SamplesMissing', probe, message };
}

const ofPod = ({ podLabels }: PlannedProbe) => (podLabels ? ' of one of its pods' : '');

const resultOf = (probe: PlannedProbe, results: readonly ProbeResult[]) =>
  results.find(({ name }) => name === probe.name);

/** Of the probes beyond their limits, the one whose first bad sample is the earliest. */
function firstBreach(
  probes: readonly PlannedProbe[],
  results: readonly ProbeResult[],
  spanMs: number,
): Finding | undefined {
  const breaches = probes.flatMap((probe) => {
    const result = resultOf(probe, results);
    const breach = result && breachOf(probe, result, spanMs);
    if (!result || !breach) return [];
    const { atMs = 0, message = '' } = result.firstError ?? {};
    const why = result.why ?? results.find((other) => other.why)?.why;
    const text = `Probe ${probe.name}: ${breach.message}. The first bad sample: ${message}.`;
    return [{ ...breach, message: text, probe: probe.name, atMs, ...(why && { why }) }];
  });
  return breaches.sort((a, b) => a.atMs - b.atMs)[0];
}

/** Checks the probe's limits over the worst `spanMs` of the result. */
function breachOf(probe: PlannedProbe, result: ProbeResult, spanMs: number): Finding | undefined {
  const count = Math.floor(spanMs / Math.max(1000, probe.intervalMs));
  for (const { reason, percent, text, countsOf } of limitsOf(probe)) {
    const excessOf = (tally: Tally) => {
      const [bad, whole] = countsOf(tally);
      return bad * 100 - whole * percent;
    };
    const tally = count ? worstSeconds(result, count, excessOf) : result;
    // A share exactly at the limit passes. The margin absorbs rounding errors, as in 100 - 99.9.
    if (excessOf(tally) <= 1e-6) continue;
    const [bad, whole] = countsOf(tally);
    const when = tally.samples < result.samples ? ` in the worst ${spanMs / 1000} s` : '';
    return {
      reason,
      message: `${Math.ceil(bad)} of ${Math.ceil(whole)} ${text}${when} (${share(bad, whole, percent)})`,
    };
  }
  return undefined;
}

function limitsOf({ maxErrorPercent, latencyPercentile, slowMs }: PlannedProbe): Limit[] {
  return [
    {
      reason: 'ErrorsAboveLimit',
      percent: maxErrorPercent,
      text: 'samples failed',
      countsOf: ({ samples, errors }) => [errors, samples],
    },
    {
      reason: 'LatencyAboveLimit',
      percent: 100 - latencyPercentile,
      text: `samples took more than ${slowMs} ms`,
      // Timeouts count as slow. Otherwise a slow answer would pass this limit by being slower
      // still.
      countsOf: ({ samples, errors, slow, timeouts = 0 }) => [
        slow + timeouts,
        samples - errors + timeouts,
      ],
    },
  ];
}

function share(part: number, whole: number, allowedPercent: number): string {
  const text = (percent: number) => `${Number(percent.toPrecision(3))} %`;
  return `${text((part * 100) / whole)}; the limit is ${text(allowedPercent)}`;
}
