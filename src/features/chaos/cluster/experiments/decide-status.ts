/** An experiment's status: a view of its record and its Injections. Pure. */

import { unreachable } from '../../../../lib/invariant.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import type { ExperimentRecordSpec, RecordedTarget } from '../../kinds/experiment-record.ts';
import type { Injection } from '../../kinds/injection.ts';
import { REPLACE_ANNOTATION } from '../../kinds/kinds.ts';
import type { ChaosCondition, ChaosRecord, ChaosStatus } from '../../kinds/status.ts';
import type { Plan } from '../common/targeting.ts';
import { decideEffect } from './decide-effect.ts';
import {
  FAILURE_LENGTH_MAX,
  RECORDS_MAX,
  reportsByNode,
  sumCounters,
  targetKey,
} from './decide-record.ts';

export type StatusInputs = {
  readonly record: ExperimentRecordSpec;
  /** The Injections that have not ended. */
  readonly live: readonly Injection[];
  readonly plan: Plan;
  readonly isPaused: boolean;
  /** The nodes that have been NotReady for longer than a lease lasts. */
  readonly lostNodes: ReadonlySet<string>;
  /** True if the fault has held long enough for counters of zero to mean something. */
  readonly isEffectDue: boolean;
  /** The previous status. Only the events in its `containerRecords` are carried over. */
  readonly previous: ChaosStatus | undefined;
  readonly nowMs: number;
};

type TargetState = {
  readonly target: RecordedTarget;
  readonly isInjected: boolean;
  readonly injectedCount: number;
  readonly failure: string | undefined;
};

type Phase = NonNullable<ChaosStatus['phase']>;

const RECORD_EVENTS_MAX = 3;

export function decideStatus(inputs: StatusInputs): ChaosStatus {
  const { record, live, plan, isPaused } = inputs;
  const states = statesOf(inputs);
  const targets = {
    selected: states.length,
    injected: states.filter(({ isInjected }) => isInjected).length,
    failed: states.filter(({ failure }) => failure !== undefined).length,
  };
  const isSelected = targets.selected > 0;
  const isAllInjected = isSelected && targets.injected === targets.selected;
  const phase = phaseOf(inputs, isAllInjected);
  const counters = sumCounters([record.counters, ...live.map(({ status }) => status?.counters)]);
  // A target without a report counts as missed only at the end. Until then, it may be a pod that is
  // just starting.
  const isMissed = ({ failure, injectedCount }: TargetState) =>
    failure !== undefined || (injectedCount === 0 && phase === 'Finished');
  const { effect, reason } = decideEffect({
    kind: record.experiment.kind,
    counters,
    selected: targets.selected,
    missed: states.filter(isMissed).length,
    isDue: phase === 'Finished' || inputs.isEffectDue,
  });
  // As in Chaos Mesh, a kill that has happened stays injected.
  const hasKilled = plan.course === 'instant' && targets.injected > 0;
  const isStopped = !hasKilled && (isPaused || record.endedAtMs !== undefined);
  const records = containerRecords(withFormer(states, record), inputs);
  const endMs = record.endedAtMs ?? record.endsAtMs;
  return {
    conditions: [
      { ...condition('Selected', isSelected), ...record.blocked },
      condition('AllInjected', isAllInjected),
      condition('AllRecovered', isStopped && live.length === 0),
      condition('Paused', isPaused),
      {
        ...condition('Blocked', !isSelected && !!record.blocked),
        ...(!isSelected && record.blocked),
      },
      condition('Finished', phase === 'Finished'),
    ],
    experiment: {
      desiredPhase: isStopped ? 'Stop' : 'Run',
      ...(records.length > 0 && { containerRecords: records }),
    },
    phase,
    effect,
    message: [
      summaryOf(phase, targets, inputs),
      record.blocked?.message,
      firstFailure(states),
      isSelected ? reason : undefined,
    ]
      .filter((sentence) => sentence !== undefined)
      .join(' '),
    targets,
    counters,
    ...(record.startedAtMs !== undefined && { startTime: timeOf(record.startedAtMs) }),
    ...(endMs !== undefined && { endTime: timeOf(endMs) }),
  };
}

const timeOf = (ms: number) => new Date(ms).toISOString();

function condition(type: ChaosCondition['type'], holds: boolean): ChaosCondition {
  return { type, status: holds ? 'True' : 'False' };
}

function statesOf({ record, live, plan, lostNodes }: StatusInputs): TargetState[] {
  const byNode = reportsByNode(live);
  return record.targets.map((target) => {
    const { nodeName = '', injectedCount: earlier = 0 } = target;
    const report = byNode.get(nodeName)?.get(targetKey(target));
    const hasReported = report !== undefined && report.phase !== 'Failed';
    const injectedCount = earlier + (hasReported ? 1 : 0);
    if (lostNodes.has(nodeName)) {
      const failure = `node ${nodeName} is not ready, so its lease on the fault has expired`;
      return { target, injectedCount, isInjected: false, failure };
    }
    // A target that the leader hit itself has no Injection. It counts as injected until the
    // experiment ends.
    const isDoneByLeader = nodeName === '' && record.endedAtMs === undefined;
    const isInjected =
      plan.course === 'instant' || isDoneByLeader
        ? injectedCount > 0
        : report?.phase === 'Injected';
    const failure = hasReported ? undefined : (report?.message ?? target.failure);
    return { target, injectedCount, isInjected, failure: failure?.slice(0, FAILURE_LENGTH_MAX) };
  });
}

/** Appends the former targets. Pods that had the same name share an entry. */
function withFormer(states: readonly TargetState[], record: ExperimentRecordSpec): TargetState[] {
  const byKey = new Map(states.map((state) => [targetKey(state.target), state]));
  for (const target of record.former ?? []) {
    const key = targetKey(target);
    const state = byKey.get(key) ?? {
      target,
      isInjected: false,
      injectedCount: 0,
      failure: undefined,
    };
    byKey.set(key, { ...state, injectedCount: state.injectedCount + (target.injectedCount ?? 0) });
  }
  return [...byKey.values()];
}

function phaseOf({ record, live, isPaused }: StatusInputs, isAllInjected: boolean): Phase {
  const hasEnded = record.endedAtMs !== undefined;
  if (hasEnded || isPaused) {
    if (live.length > 0) return 'Recovering';
    return hasEnded ? 'Finished' : 'Paused';
  }
  if (record.targets.length === 0) return 'Waiting';
  return isAllInjected ? 'Injected' : 'Injecting';
}

function summaryOf(
  phase: Phase,
  { selected, injected }: { readonly selected: number; readonly injected: number },
  { plan: { course }, record: { former, blocked } }: StatusInputs,
): string {
  const share = `${injected} of ${selected} ${selected === 1 ? 'target' : 'targets'}`;
  switch (phase) {
    case 'Waiting':
      return former && !blocked
        ? `The chosen pods are gone. Others take their place only with the annotation ${REPLACE_ANNOTATION}: "true".`
        : 'Waiting for targets.';
    case 'Injecting':
    case 'Injected':
      return `The fault holds for ${share}.`;
    case 'Recovering':
      return 'The fault is being undone.';
    case 'Paused':
      return 'Paused.';
    case 'Finished':
      if (selected === 0 && !former) return 'Finished without targets.';
      return course === 'instant' ? `Hit ${share}.` : 'The fault has ended.';
    default:
      return unreachable(phase);
  }
}

function firstFailure(states: readonly TargetState[]): string | undefined {
  const failed = states.find(({ failure }) => failure !== undefined);
  return failed && `${failed.target.id} failed: ${failed.failure?.replace(/\.$/, '')}.`;
}

/** Failed targets come first, so that they are the last to be cut off by RECORDS_MAX. */
function containerRecords(states: readonly TargetState[], inputs: StatusInputs): ChaosRecord[] {
  const { previous, plan, nowMs } = inputs;
  const before = new Map(
    (previous?.experiment?.containerRecords ?? []).map((one) => [targetKey(one), one]),
  );
  const shown = states
    .toSorted((a, b) => Number(b.failure !== undefined) - Number(a.failure !== undefined))
    .slice(0, RECORDS_MAX);
  return shown.map((state) => {
    const { target, isInjected, injectedCount } = state;
    const events = eventsOf(state, before.get(targetKey(target))?.events ?? [], nowMs);
    return {
      id: target.id,
      selectorKey: target.selectorKey,
      phase: isInjected ? 'Injected' : 'Not Injected',
      injectedCount,
      recoveredCount: plan.course === 'instant' ? 0 : injectedCount - (isInjected ? 1 : 0),
      ...(events.length > 0 && { events }),
    };
  });
}

type RecordEvents = NonNullable<ChaosRecord['events']>;

/** Appends an event, unless the last event already describes the target's current state. */
function eventsOf(state: TargetState, earlier: RecordEvents, nowMs: number): RecordEvents {
  const { isInjected, injectedCount, failure } = state;
  if (failure === undefined && injectedCount === 0) return earlier;
  const event = {
    type: failure === undefined ? 'Succeeded' : 'Failed',
    operation: isInjected || failure !== undefined ? 'Apply' : 'Recover',
    ...(failure !== undefined && { message: failure }),
  } as const;
  const last = earlier.at(-1);
  const isTold =
    last?.type === event.type && last.operation === event.operation && last.message === failure;
  if (isTold) return earlier;
  return [...earlier, { ...event, timestamp: isoSeconds(nowMs) }].slice(-RECORD_EVENTS_MAX);
}
