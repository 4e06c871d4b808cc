/** The steps by which an experiment's record changes. Pure. */

import type {
  ExperimentRecordSpec,
  Obstacle,
  RecordedTarget,
} from '../../kinds/experiment-record.ts';
import type { Counters, Injection, Target, TargetStatus } from '../../kinds/injection.ts';
import type { Choice, Outcome, Plan } from '../common/targeting.ts';

type Record = ExperimentRecordSpec;
type Moment = { readonly plan: Plan; readonly nowMs: number };

/**
 * How long a fault that runs only once waits for targets, if it has no duration. Also how long an
 * `instant` fault waits for its nodes to report.
 */
const WAIT_MS = 60_000;
/**
 * Failure messages are truncated, because the record may hold one per target and must stay below
 * the size limit of an object.
 */
export const FAILURE_LENGTH_MAX = 400;
/**
 * The maximum number of entries in `containerRecords`, and so in the record's `former`. It is small
 * because every change of a counter rewrites the whole status.
 */
export const RECORDS_MAX = 200;

/** Identifies a target within its experiment, as the reports of nodes do. */
export const targetKey = ({ selectorKey, id }: Pick<Target, 'id' | 'selectorKey'>): string =>
  `${selectorKey} ${id}`;

/** Indexes reports by `targetKey`. */
export function reportsByKey(reports: readonly TargetStatus[] = []): Map<string, TargetStatus> {
  return new Map(reports.map((report) => [targetKey(report), report]));
}

/** Indexes the reports of Injections by node, and then by `targetKey`. */
export function reportsByNode(all: readonly Injection[]): Map<string, Map<string, TargetStatus>> {
  return new Map(all.map(({ spec, status }) => [spec.nodeName, reportsByKey(status?.targets)]));
}

export function sumCounters(all: readonly (Counters | undefined)[]): Counters {
  const sums = new Map<string, number>();
  for (const [name, count] of all.flatMap((counters) => Object.entries(counters ?? {}))) {
    sums.set(name, (sums.get(name) ?? 0) + count);
  }
  return Object.fromEntries(sums);
}

/** Starts the duration, if it has not started. */
export function withStart(record: Record, { plan, nowMs }: Moment): Record {
  if (record.startedAtMs !== undefined) return record;
  const durationMs = plan.durationMs ?? (plan.course === 'lasting' ? undefined : WAIT_MS);
  return { ...record, startedAtMs: nowMs, ...endAfter(nowMs, durationMs) };
}

const endAfter = (nowMs: number, durationMs: number | undefined) =>
  durationMs === undefined ? {} : { endsAtMs: nowMs + durationMs };

/** Ends the experiment for good. */
export function withEnd(record: Record, nowMs: number): Record {
  return record.endedAtMs === undefined ? { ...record, endedAtMs: nowMs } : record;
}

/**
 * Replaces the record's targets with a new choice. Every target keeps its history, and targets that
 * are no longer chosen move to `former`. `live` are the Injections that have not ended.
 */
export function withChoice(
  record: Record,
  choice: Choice,
  { plan, nowMs, live }: Moment & { readonly live: readonly Injection[] },
): Record {
  const { blocked: _blocked, addresses: _addresses, former: earlier = [], ...kept } = record;
  const known = new Map([...earlier, ...record.targets].map((one) => [identityOf(one), one]));
  const targets = choice.targets.map((one) => ({ ...known.get(identityOf(one)), ...one }));
  const present = new Set(targets.map(identityOf));
  const isAbsent = (target: Target) => !present.has(identityOf(target));
  const leaving = asFormer(record.targets.filter(isAbsent), live);
  const former = [...leaving, ...earlier.filter(isAbsent)].slice(0, RECORDS_MAX);
  const next = { ...kept, ...choice, targets, ...(former.length > 0 && { former }) };
  if (plan.course === 'lasting' || targets.length === 0) return next;
  const { endsAtMs: _endOfWait, ...chosen } = next;
  const durationMs = plan.course === 'instant' ? WAIT_MS : (plan.durationMs ?? plan.limitMs);
  return { ...chosen, chosenAtMs: nowMs, ...endAfter(nowMs, durationMs) };
}

/** Includes the uid, to distinguish a StatefulSet's pod from its replacement with the same name. */
const identityOf = (target: Target): string => `${targetKey(target)} ${target.pod?.uid}`;

/**
 * Converts targets that leave the choice. An ongoing injection is added to `injectedCount` now,
 * because the node stops reporting a target once it has been removed.
 */
function asFormer(
  targets: readonly RecordedTarget[],
  live: readonly Injection[],
): RecordedTarget[] {
  const byNode = reportsByNode(live);
  return targets.map(({ failure: _failure, injectedCount = 0, ...target }) => {
    const report = byNode.get(target.nodeName ?? '')?.get(targetKey(target));
    const isHit = report !== undefined && report.phase !== 'Failed';
    return { ...target, injectedCount: injectedCount + Number(isHit) };
  });
}

/**
 * Removes the targets on `nodes`, whose Injections could not be created. If no target is left, the
 * experiment starts waiting for targets again.
 */
export function withoutNodes(
  record: Record,
  { nodes, blocked }: { readonly nodes: readonly string[]; readonly blocked: Obstacle },
  { plan, nowMs }: Moment,
): Record {
  const targets = record.targets.filter(({ nodeName = '' }) => !nodes.includes(nodeName));
  if (targets.length > 0) return { ...record, targets, blocked };
  const { chosenAtMs: _chosenAtMs, ...open } = record;
  return { ...open, targets, blocked, ...endAfter(nowMs, plan.durationMs ?? WAIT_MS) };
}

/** Records what ended Injections have reported, each one once, so that they can be deleted. */
export function withEnded(record: Record, ended: readonly Injection[], moment: Moment): Record {
  const fresh = ended.filter(({ metadata }) => !record.counted.includes(metadata.uid ?? ''));
  if (fresh.length === 0) return record;
  const byNode = reportsByNode(fresh);
  const targets = record.targets.map((target) => {
    const reports = byNode.get(target.nodeName ?? '');
    return reports ? withReport(target, reports.get(targetKey(target)), moment.plan) : target;
  });
  const counters = sumCounters([record.counters, ...fresh.map(({ status }) => status?.counters)]);
  const counted = ended.map(({ metadata }) => metadata.uid ?? '');
  const next = { ...record, targets, counters, counted };
  // Trust a node's report that the duration is over: it uses a clock that cannot be set.
  const isOver =
    moment.plan.course === 'lasting'
      ? fresh.some(({ status }) => status?.ended === 'DurationOver')
      : targets.every(({ done }) => done);
  return isOver ? withEnd(next, moment.nowMs) : next;
}

/** Records the outcome for the targets that the leader has hit itself, which have no `nodeName`. */
export function withOutcome(record: Record, outcome: Outcome, { plan, nowMs }: Moment): Record {
  const reports = reportsByKey(outcome.targets);
  const targets = record.targets.map((target) =>
    isForLeader(target) ? withReport(target, reports.get(targetKey(target)), plan) : target,
  );
  const next = { ...record, targets, counters: sumCounters([record.counters, outcome.counters]) };
  return plan.course === 'instant' && targets.every(({ done }) => done)
    ? withEnd(next, nowMs)
    : next;
}

/** True for a target that the leader has yet to hit. */
export const isForLeader = ({ nodeName, done }: RecordedTarget): boolean =>
  nodeName === undefined && done !== true;

function withReport(
  target: RecordedTarget,
  report: TargetStatus | undefined,
  { course }: Plan,
): RecordedTarget {
  const { failure: _earlier, ...rest } = target;
  const isFinal = course !== 'lasting' || target.nodeName === undefined;
  const tried = isFinal ? { ...rest, done: true } : rest;
  if (report === undefined) {
    return isFinal ? { ...tried, failure: `node ${target.nodeName} did not report` } : target;
  }
  if (report.phase === 'Failed') {
    return { ...tried, failure: report.message?.slice(0, FAILURE_LENGTH_MAX) ?? 'it failed' };
  }
  return { ...tried, injectedCount: (target.injectedCount ?? 0) + 1 };
}
