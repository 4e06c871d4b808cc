/** The state machine of a GameDay: its status and what was seen give the next status. Pure. */

import type {
  Finding,
  GameDayStatus,
  Outcome,
  ProbeResult,
  Settling,
  StepStatus,
  TimelineEntry,
  Verdict,
} from '../../kinds/game-day.ts';
import type { GameDayPlan } from '../../kinds/game-day-plan.ts';
import { addTallies, secondOf } from '../../kinds/probes.ts';
import {
  type ExplainedSecond,
  emptyResults,
  evaluateStep,
  missedFault,
  notRecovered,
  notSteady,
  overdue,
  unsampled,
  unsteadiness,
  withCounted,
} from './evaluate.ts';
import { followFault, type SeenFault } from './follow-fault.ts';
import { withEntries, withSecond } from './plot.ts';
import { histogramWith, NO_SAMPLES } from './worst-seconds.ts';

export type Seen = SeenFault & {
  /** The samples before this time are complete. */
  readonly untilMs: number;
  /** The complete seconds of each probe. They may include seconds that were already counted. */
  readonly seconds: readonly (readonly ExplainedSecond[])[];
  readonly entries: readonly TimelineEntry[];
  readonly isPaused: boolean;
  /** Why the GameDay must end. */
  readonly abort?: string | undefined;
};

/** `prefix` is the start of the names of the GameDay's experiments. */
export type Game = GameDayPlan & { readonly prefix: string };

type Status = GameDayStatus;
type Moment = { readonly game: Game; readonly nowMs: number };
/** What each probe saw in the second `atMs`. */
type Row = { readonly atMs: number; readonly seconds: readonly (ExplainedSecond | undefined)[] };

/**
 * The baseline tolerates this many incomplete seconds in total, for probers that start late or lose
 * samples.
 */
const INCOMPLETE_SECONDS_MAX = 30;
/**
 * If no samples were counted for this long, for example without a leader, the nodes no longer hold
 * them, and the GameDay cannot be evaluated.
 */
const UNWATCHED_MS = 120_000;

/** The status with which a GameDay begins. */
export function initialStatus(game: Game, startTime: string): Status {
  return {
    phase: 'Baseline',
    seed: game.seed,
    startTime,
    countedUntilMs: 0,
    baseline: emptyResults(game.probes, 0),
    settling: { fromMs: 0, allowedMs: 0, seconds: [] },
    steps: game.steps.map(({ name, kind, spec: { action } }) =>
      pending({ name, kind, ...(typeof action === 'string' && { action }) }),
    ),
    series: game.probes.map(({ name }) => ({ name, stepMs: 1000, points: [] })),
    timeline: [],
  };
}

/** The index of the step that is under way, or -1. */
export function currentIndex({ steps }: Status): number {
  return steps.findIndex(({ phase }) => phase === 'Injecting' || phase === 'Recovering');
}

export function decideGameDay(game: Game, status: Status, seen: Seen): Status {
  if (status.phase === 'Finished') return status;
  const { nowMs, untilMs, abort } = seen;
  const moment = { game, nowMs };
  let next = withEntries(status, seen.entries);
  if (abort !== undefined) return cutShort(next, moment, { reason: 'Aborted', message: abort });
  if (seen.isPaused) return status.phase === 'Paused' ? status : pause(next, moment);
  if (status.phase === 'Paused') return resume(next, moment);
  if (nowMs - status.countedUntilMs > UNWATCHED_MS) {
    const message = 'No leader has watched the GameDay for two minutes, or a clock has jumped.';
    return cutShort(next, moment, { reason: 'SamplesMissing', message });
  }
  next = withFault(next, game, seen);
  for (let atMs = next.countedUntilMs; atMs < untilMs && next.phase !== 'Finished'; atMs += 1000) {
    const seconds = seen.seconds.map((ofProbe) => ofProbe.find((one) => one.atMs === atMs));
    const row = { atMs, seconds };
    const series = next.series.map((one, index) =>
      seconds[index] ? withSecond(one, seconds[index], game.probes.length) : one,
    );
    next = { ...next, series, countedUntilMs: atMs + 1000 };
    next = (next.phase === 'Baseline' ? countBaseline : countStep)(next, row, moment);
  }
  return next;
}

function withFault(status: Status, game: Game, seen: Seen): Status {
  const index = currentIndex(status);
  const [before, planned] = [status.steps[index], game.steps[index]];
  if (before?.phase !== 'Injecting' || planned === undefined) return status;
  const step = followFault(before, planned, seen);
  let next: Status = { ...status, steps: status.steps.with(index, step) };
  if (step.injectedAtMs !== before.injectedAtMs) {
    const what = [step.kind, step.action].join(' ').trim();
    next = noted(next, seen.nowMs, `${step.name}: ${what} hit ${step.targets?.join(', ')}`);
  }
  if (step.phase === 'Injecting') return next;
  const fromMs = secondOf(seen.nowMs) + 1000;
  const settling = { fromMs, allowedMs: planned.recoveryMs, seconds: [] };
  return noted({ ...next, settling }, seen.nowMs, `${step.name}: the fault is over`);
}

function countBaseline(status: Status, row: Row, moment: Moment): Status {
  const { probes } = moment.game;
  if (status.settling === undefined) return status;
  const baseline = counted(status.baseline ?? [], row);
  const next = { ...status, baseline };
  const missing = unsampled(baseline) ?? overdue(probes, baseline, row.atMs);
  if (missing !== undefined) {
    const settling = withIncomplete(status.settling, row);
    const isLate = (settling.incomplete?.length ?? 0) > INCOMPLETE_SECONDS_MAX;
    return isLate ? cutShort(next, moment, missing) : { ...next, settling };
  }
  const { settling, isFull, isLast } = settle(status.settling, row, moment.game);
  if (!isFull) return { ...next, settling };
  const finding = unsteadiness(probes, settling, baseline);
  if (finding === undefined) return startNextStep(next, moment);
  return isLast
    ? cutShort(next, moment, notSteady(finding, probes, baseline))
    : { ...next, settling };
}

/**
 * Handles a baseline second that lacks a sample. While `allowedMs` still permits a later start of
 * the steady-state window, the window restarts. After that, the second extends the window.
 */
function withIncomplete(settling: Settling, row: Row): Settling {
  const { fromMs, allowedMs, incomplete = [] } = settling;
  return row.atMs + 1000 - fromMs <= allowedMs
    ? { ...settling, seconds: [] }
    : { ...settling, incomplete: [...incomplete, talliesOf(row)] };
}

function countStep(status: Status, row: Row, moment: Moment): Status {
  const { probes, goesOnAfterFailure } = moment.game;
  const index = currentIndex(status);
  const before = status.steps[index];
  if (before === undefined) return status;
  const hasLasted =
    !!moment.game.steps[index]?.durationMs && row.atMs === secondOf(before.faultEndedAtMs ?? -1);
  const missed = hasLasted && before.reason === undefined && missedFault(probes, before);
  const results = (before.probes ?? []).map((result, at) => {
    const [probe, seen] = [probes[at], { atMs: row.atMs, second: row.seconds[at] }];
    return probe?.isContinuous
      ? { ...result, histogram: histogramWith(result, probe, seen) }
      : result;
  });
  const step = { ...before, ...missed, probes: counted(results, row) };
  const next = { ...status, steps: status.steps.with(index, step) };
  if (status.settling === undefined || row.atMs < status.settling.fromMs) return next;
  const { settling, isFull, isLast, waitedMs } = settle(status.settling, row, moment.game);
  const unsteady = isFull ? unsteadiness(probes, settling, step.probes) : undefined;
  if (!isFull || (unsteady && !isLast)) return { ...next, settling };

  const { breach, gap } = evaluateCurrent(next, moment);
  const doubt = step.reason && { reason: step.reason, message: step.message ?? '' };
  const finding =
    (unsteady && notRecovered(unsteady, settling)) ??
    breach ??
    doubt ??
    unsteady ??
    gap ??
    ({ reason: 'SteadyStateHeld', message: 'The steady state held.' } as const);
  const phase = outcomeOf(finding);
  const times = { endedAtMs: row.atMs + 1000, ...(!unsteady && { recoveryMs: waitedMs }) };
  const ended = {
    ...next,
    steps: next.steps.with(index, { ...withoutHistograms(step), ...finding, phase, ...times }),
  };
  const goesOn = unsteady === undefined && (phase === 'Passed' || goesOnAfterFailure);
  return goesOn ? startNextStep(ended, moment) : finish(ended, moment);
}

/**
 * Evaluates the current step over its worst seconds. Their number is the fault's duration plus
 * `steadyFor`, which is the shortest that the step can be. So a slow injection or recovery cannot
 * dilute the errors.
 */
function evaluateCurrent(status: Status, { game, nowMs }: Moment) {
  const index = currentIndex(status);
  const { probes = [], startedAtMs = 0, faultEndedAtMs = nowMs } = status.steps[index] ?? {};
  const faultMs = Math.min(game.steps[index]?.durationMs ?? 0, faultEndedAtMs - startedAtMs);
  return evaluateStep(game.probes, probes, secondOf(faultMs) + game.steadyForMs);
}

function withoutHistograms({ probes = [], ...step }: StepStatus): StepStatus {
  return { ...step, probes: probes.map(({ histogram: _evaluated, ...result }) => result) };
}

/**
 * Moves the steady-state window on by one second. `isLast` is true if the next window would begin
 * after `allowedMs`.
 */
function settle(before: Settling, row: Row, { steadyForMs }: Game) {
  const seconds = [...before.seconds, talliesOf(row)].slice(-steadyForMs / 1000);
  const windowMs = steadyForMs + (before.incomplete?.length ?? 0) * 1000;
  const waitedMs = row.atMs + 1000 - windowMs - before.fromMs;
  const isFull = seconds.length * 1000 === steadyForMs;
  const isLast = waitedMs + 1000 > before.allowedMs;
  return { settling: { ...before, seconds }, isFull, isLast, waitedMs };
}

const talliesOf = ({ seconds }: Row) =>
  seconds.map((second) => addTallies(NO_SAMPLES, second ?? NO_SAMPLES));

function counted(results: readonly ProbeResult[], { atMs, seconds }: Row): ProbeResult[] {
  return results.map((result, index) => withCounted(result, atMs, seconds[index]));
}

function startNextStep({ settling: _over, ...status }: Status, moment: Moment): Status {
  const { game, nowMs } = moment;
  const index = status.steps.findIndex(({ phase }) => phase === 'Pending');
  const waiting = status.steps[index];
  if (waiting === undefined) return finish(status, moment);
  const step: StepStatus = {
    ...waiting,
    phase: 'Injecting',
    experiment: `${game.prefix}-${index + 1}`,
    startedAtMs: nowMs,
    probes: emptyResults(game.probes, status.countedUntilMs),
  };
  return { ...status, phase: 'Running', steps: status.steps.with(index, step) };
}

/**
 * Pauses the GameDay. The current step is reset, and runs again after a resume. If that step has
 * already exceeded a limit, a rerun would hide the failure, so the GameDay ends instead.
 */
function pause({ settling: _over, ...status }: Status, moment: Moment): Status {
  const { nowMs } = moment;
  const index = currentIndex(status);
  const { breach } = evaluateCurrent(status, moment);
  if (breach !== undefined) {
    const message = `${breach.message} The GameDay was paused before the end of this step.`;
    return cutShort(status, moment, { ...breach, message });
  }
  const steps = status.steps.map((step, at) => (at === index ? pending(step) : step));
  return noted({ ...status, phase: 'Paused', steps }, nowMs, 'The GameDay was paused');
}

/**
 * Resumes with a new baseline. The baseline may take the interrupted step's recovery time, since
 * the application may still be recovering from that step's fault.
 */
function resume(status: Status, { game, nowMs }: Moment): Status {
  const fromMs = secondOf(nowMs);
  const index = status.steps.findIndex(({ phase }) => phase === 'Pending');
  const next: Status = {
    ...status,
    phase: 'Baseline',
    countedUntilMs: fromMs,
    baseline: emptyResults(game.probes, fromMs),
    settling: { fromMs, allowedMs: game.steps[index]?.recoveryMs ?? 0, seconds: [] },
  };
  return noted(next, nowMs, 'The GameDay was resumed');
}

function pending({ name, kind, action }: Pick<StepStatus, 'name' | 'kind' | 'action'>): StepStatus {
  return { name, kind, ...(action !== undefined && { action }), phase: 'Pending' };
}

/** Ends the GameDay, and the step under way, for a reason that is not the result of a step. */
function cutShort(status: Status, moment: Moment, finding: Finding): Status {
  const { nowMs } = moment;
  const outcome = outcomeOf(finding);
  const index = currentIndex(status);
  const step = status.steps[index];
  if (step === undefined) return finish(status, moment, { ...finding, outcome });
  const times = { faultEndedAtMs: step.faultEndedAtMs ?? nowMs, endedAtMs: nowMs };
  const steps = status.steps.with(index, {
    ...withoutHistograms(step),
    ...finding,
    phase: outcome,
    ...times,
  });
  return finish({ ...status, steps }, moment, { ...finding, outcome, step: index });
}

/** Sets the verdict. The first failed step decides it, whatever happened afterwards. */
function finish({ settling: _over, ...status }: Status, moment: Moment, ending?: Verdict): Status {
  const count = status.steps.length;
  const held = `The steady state held through ${count === 1 ? 'the fault' : `all ${count} faults`}.`;
  const verdict = firstWith(status, 'Failed') ??
    ending ??
    firstWith(status, 'Inconclusive') ?? {
      outcome: 'Passed',
      reason: 'SteadyStateHeld',
      message: held,
    };
  return {
    ...status,
    phase: 'Finished',
    completionTime: new Date(Date.parse(status.startTime) + moment.nowMs).toISOString(),
    steps: status.steps.map((step) =>
      step.phase === 'Pending' ? { ...step, phase: 'Skipped' } : step,
    ),
    verdict,
  };
}

function firstWith({ steps }: Status, outcome: Outcome): Verdict | undefined {
  const step = steps.findIndex(({ phase }) => phase === outcome);
  const { name, reason, message, probe, atMs, why } = steps[step] ?? {};
  if (reason === undefined) return undefined;
  const broken = {
    ...(probe && { probe }),
    ...(atMs !== undefined && { atMs }),
    ...(why && { why }),
  };
  return { outcome, reason, message: `Step ${step + 1}, ${name}: ${message}`, step, ...broken };
}

const OUTCOMES: Readonly<Record<Finding['reason'], Outcome>> = {
  SteadyStateHeld: 'Passed',
  ErrorsAboveLimit: 'Failed',
  LatencyAboveLimit: 'Failed',
  NotRecovered: 'Failed',
  NotSteady: 'Inconclusive',
  FaultBlocked: 'Inconclusive',
  NoEffect: 'Inconclusive',
  SamplesMissing: 'Inconclusive',
  Aborted: 'Aborted',
};

const outcomeOf = ({ reason }: Finding): Outcome => OUTCOMES[reason];

function noted(status: Status, atMs: number, text: string): Status {
  return withEntries(status, [{ atMs, topic: 'fault', text }]);
}
