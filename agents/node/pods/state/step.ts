/** The contracts between `reduce`, its parts (volumes, sandbox, containers) and their effects. */

import type { ActorContext } from '../../../../src/actors/types.ts';
import type { PodAction, PodMessage, ReportAction } from './protocol.ts';
import type { PodRecord } from './record.ts';

/**
 * One call of `reduce`, as a part sees it. The part reads the whole record, but can write only its
 * own `Field`s and emit only its own `Action`s.
 */
export type Step<Field extends keyof PodRecord, Action> = {
  /** The record with all updates so far. */
  readonly record: PodRecord;
  /** Wall time. */
  readonly nowMs: number;
  readonly update: (change: Partial<Pick<PodRecord, Field>>) => void;
  readonly emit: (action: Action | ReportAction) => void;
  /** True if `atMs` has come; otherwise requeues the pod for that time. */
  readonly isDue: (atMs: number) => boolean;
};

export type PodStep = Step<keyof PodRecord, PodAction>;

export type StepResult = {
  readonly record: PodRecord;
  readonly actions: readonly PodAction[];
  readonly wakeAtMs: number | undefined;
};

/** The surroundings of an effect. Its result returns to `reduce` through `context.pipe`. */
export type EffectScope<Services> = {
  readonly services: Services;
  readonly context: ActorContext<PodMessage>;
  /** The record that `reduce` returned with the action. */
  readonly record: PodRecord;
  /**
   * Aborts when the pod starts terminating, or a shutdown of the node is announced. That cancels
   * mounts, pulls, the preparation of starts and postStart hooks, but not a call to the runtime that
   * already starts a sandbox or a container. If the shutdown is cancelled, the pod goes on, so its
   * rules must repeat the cancelled work.
   */
  readonly terminating: AbortSignal;
};

/** One effect for each kind of action. */
export type Effects<Action extends { readonly kind: string }, Scope> = {
  readonly [Kind in Action['kind']]: (
    action: Extract<Action, { kind: Kind }>,
    scope: Scope,
  ) => void;
};

/** Runs `rule` and collects its output. `record` is not modified, and is returned if not updated. */
export function runStep(
  record: PodRecord,
  nowMs: number,
  rule: (step: PodStep) => void,
): StepResult {
  const actions: PodAction[] = [];
  let wakeAtMs: number | undefined;
  const step = {
    record,
    nowMs,
    update(change: Partial<PodRecord>): void {
      step.record = { ...step.record, ...change };
    },
    emit(action: PodAction): void {
      actions.push(action);
    },
    isDue(atMs: number): boolean {
      if (nowMs >= atMs) return true;
      wakeAtMs = Math.min(wakeAtMs ?? atMs, atMs);
      return false;
    },
  };
  rule(step);
  return { record: step.record, actions, wakeAtMs };
}
