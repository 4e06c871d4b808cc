/** Decides which run of a Schedule is due, which runs are paused with it, and which are deleted. Pure. */

import { sinceMs } from '../../../../../agents/common/times.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import { specIn } from '../../kinds/embedding.ts';
import type { GameDay } from '../../kinds/game-day.ts';
import { isPaused } from '../../kinds/kinds.ts';
import { NEVER_DUE, PAUSED_WITH_SCHEDULE, type Schedule, timesOf } from '../../kinds/schedule.ts';
import { type Experiment, isFinished } from '../../kinds/status.ts';
import { STOPPED_REASON, type WorkflowStatus } from '../../kinds/workflow.ts';
import { childOf, namePart } from '../common/children.ts';

/** An experiment, Workflow or GameDay of a Schedule. */
export type Run = Experiment<unknown, WorkflowStatus & { readonly phase?: string }>;

export type ScheduleDecision = {
  /** The run to create. */
  readonly start?: Experiment<unknown>;
  /** The new `status.time`. */
  readonly time?: string;
  /** Why the run for `time` is skipped. */
  readonly skipped?: string;
  /** Why no run starts for now. */
  readonly waiting?: string;
  /** The name of a run that was paused or aborted from outside, and so blocks further runs. */
  readonly stopped: string | undefined;
  readonly active: readonly Run[];
  readonly pause: readonly Run[];
  readonly resume: readonly Run[];
  readonly delete: readonly Run[];
  /** Time until the next run. */
  readonly againMs?: number | undefined;
};

/**
 * The limit on unfinished runs. With `concurrencyPolicy: Allow` and no duration, they would
 * otherwise pile up forever.
 */
const ACTIVE_MAX = 100;
/**
 * The default `historyLimit` for GameDays. It is higher because users compare a GameDay's result
 * with earlier ones.
 */
const GAME_DAYS_KEPT = 10;

/** `runs` are those of this Schedule, the oldest first. */
export function decideSchedule(
  schedule: Schedule,
  runs: readonly Run[],
  nowMs: number,
): ScheduleDecision {
  const paused = isPaused(schedule);
  const active = runs.filter((run) => !isFinished(run));
  const { type, historyLimit = type === 'GameDay' ? GAME_DAYS_KEPT : 1 } = schedule.spec;
  const old = runs.slice(0, -historyLimit);
  return {
    stopped: runs.find(isStopped)?.metadata.name,
    active,
    pause: paused ? active.filter((run) => !isPaused(run)) : [],
    resume: paused ? [] : runs.filter(isPausedWithSchedule),
    delete: old.filter((run) => isFinished(run) && !isStopped(run)),
    ...(paused ? { waiting: 'the Schedule is paused' } : decideStart(schedule, runs, nowMs)),
  };
}

function decideStart(
  schedule: Schedule,
  runs: readonly Run[],
  nowMs: number,
): Partial<ScheduleDecision> {
  const { metadata, spec, status } = schedule;
  const times = timesOf(spec.schedule);
  if (typeof times === 'string') return { waiting: times };
  const lastMs = sinceMs(schedule, status?.time ?? metadata.creationTimestamp, nowMs);
  // Of several missed times, only the last counts.
  const dueMs = times.latest(lastMs, Math.floor(nowMs / 1000) * 1000);
  const nextMs = times.next(dueMs ?? lastMs);
  const againMs = nextMs === undefined ? undefined : nextMs - nowMs;
  if (dueMs === undefined) return nextMs === undefined ? { waiting: NEVER_DUE } : { againMs };
  const time = isoSeconds(dueMs);
  const start = runAt(schedule, dueMs);
  // The run exists already: the previous leader created it, and died before it wrote the status.
  if (runs.some((run) => run.metadata.name === start.metadata.name)) return { time, againMs };
  if (nowMs - dueMs > Number(spec.startingDeadlineSeconds ?? Number.POSITIVE_INFINITY) * 1000) {
    return { time, againMs, skipped: 'it could not start within startingDeadlineSeconds' };
  }
  // `time` does not advance while the run is blocked, so it starts as soon as the obstacle is gone.
  const waiting = obstacleOf(schedule, runs);
  return waiting === undefined ? { start, time, againMs } : { waiting, againMs };
}

function obstacleOf({ spec }: Schedule, runs: readonly Run[]): string | undefined {
  const stopped = runs.find(isStopped);
  if (stopped) {
    const remedy = isStoppedForGood(stopped) ? 'delete it' : 'resume or delete it';
    return `${stopped.metadata.name} was paused or stopped: ${remedy} to go on`;
  }
  const active = runs.filter((run) => !isFinished(run));
  if (active.length >= ACTIVE_MAX)
    return `${ACTIVE_MAX} runs have not finished: give them a duration`;
  const [first] = active;
  if (first === undefined || spec.concurrencyPolicy === 'Allow') return undefined;
  return `${first.metadata.name} has not finished, and concurrencyPolicy is Forbid`;
}

/** The name is derived from the scheduled second, so that no run can start twice. */
function runAt(schedule: Schedule, dueMs: number): Experiment<unknown> {
  const { metadata, spec } = schedule;
  const name = `${namePart(metadata.name, 242)}-${Math.floor(dueMs / 1000)}`;
  const labels = { 'managed-by': namePart(metadata.name, 63) };
  return childOf(schedule, { kind: spec.type, name, labels, spec: specIn(spec, spec.type) });
}

function isPausedWithSchedule({ metadata }: Run): boolean {
  return metadata.annotations?.[PAUSED_WITH_SCHEDULE] !== undefined;
}

/**
 * True if a user, a failed StatusCheck or `skein chaos stop` has stopped the run. Starting the next
 * run would defeat that stop.
 */
function isStopped(run: Run): boolean {
  return (isPaused(run) && !isPausedWithSchedule(run)) || isStoppedForGood(run);
}

/** True for an aborted GameDay, and for a Workflow that was aborted for a stopped experiment. */
function isStoppedForGood(run: Run): boolean {
  if (run.kind === 'GameDay') {
    const { verdict, steps = [] } = (run as unknown as GameDay).status ?? {};
    // If an earlier step has failed, the verdict is Failed despite the abort, so check the steps
    // too.
    return verdict?.outcome === 'Aborted' || steps.some(({ phase }) => phase === 'Aborted');
  }
  return findCondition(run, 'Aborted')?.reason === STOPPED_REASON;
}
