/** Advances the steps of a Workflow: which end, which start, and whether it is aborted. Pure. */

import { deadlineStartMs } from '../../../../../agents/common/times.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { chaosDurationMs } from '../../kinds/duration.ts';
import type { Counters } from '../../kinds/injection.ts';
import { isPaused, isPodFaultKind } from '../../kinds/kinds.ts';
import { type TaskResult, targetsAfter } from '../../kinds/task.ts';
import {
  ABORT_WORKFLOW_ANNOTATION,
  STEPS_MAX,
  STOPPED_REASON,
  type Step,
  type Template,
  type Workflow,
  type WorkflowCondition,
  type WorkflowStatus,
} from '../../kinds/workflow.ts';
import { type Abort, verdictOfWorkflow } from './verdict.ts';

/** What is known of the object of a running step. */
export type Observation =
  | { readonly state: 'missing' }
  /** The object could not be created, or its result cannot be read. */
  | { readonly state: 'broken'; readonly message: string }
  | {
      readonly state: 'running' | 'paused' | 'finished' | 'check-failed';
      readonly name: string;
      /** Set for an experiment. */
      readonly measured?: { readonly effect?: string; readonly counters?: Counters };
      /** Why the step would be inconclusive if it ended now. */
      readonly doubt?: string | undefined;
      /** Set for a finished Task. */
      readonly result?: TaskResult;
    };

export type WorkflowDecision = {
  readonly status: WorkflowStatus;
  /**
   * By the index of each running step: the earliest deadline of the step and its ancestors, or
   * Infinity if they have none.
   */
  readonly endsAtMs: ReadonlyMap<number, number>;
  /** Time until the next deadline. */
  readonly againMs: number | undefined;
};

/** How long after its deadline a step waits for its experiment's recovery and last counters. */
const RECOVERY_WAIT_MS = 5_000;

/** `observed` is by the index of the step; a step that is absent from it stays as it is. */
export function decideWorkflow(
  workflow: Workflow,
  observed: ReadonlyMap<number, Observation>,
  nowMs: number,
): WorkflowDecision {
  if (workflow.status?.endTime !== undefined) {
    return { status: workflow.status, endsAtMs: new Map(), againMs: undefined };
  }
  return new Run(workflow, observed, nowMs).decide();
}

/** The template of a step. Admission has checked all names. */
export function templateOf({ spec }: Workflow, { template }: Step): Template {
  return spec.templates.find(({ name }) => name === template) as Template;
}

class Run {
  readonly #workflow: Workflow;
  readonly #observed: ReadonlyMap<number, Observation>;
  readonly #nowMs: number;
  readonly #steps: Step[];
  readonly #endsAtMs = new Map<number, number>();
  #wakeMs = Number.POSITIVE_INFINITY;
  #abort: Abort | undefined;

  constructor(workflow: Workflow, observed: ReadonlyMap<number, Observation>, nowMs: number) {
    this.#workflow = workflow;
    this.#observed = observed;
    this.#nowMs = nowMs;
    this.#steps = [...(workflow.status?.steps ?? [])];
    this.#abort = requestedAbort(workflow);
  }

  decide(): WorkflowDecision {
    if (this.#steps.length === 0) this.#start(this.#workflow.spec.entry, undefined);
    if (this.#abort === undefined) this.#advance(0, Number.POSITIVE_INFINITY);
    if (this.#abort !== undefined) {
      for (const index of this.#steps.keys()) this.#end(index, 'Aborted');
    }
    const isOver = !this.#isRunning(0);
    const now = isoSeconds(this.#nowMs);
    const status: WorkflowStatus = {
      startTime: this.#workflow.status?.startTime ?? now,
      ...(isOver && { endTime: now, verdict: this.#verdict() }),
      conditions: conditionsOf(isOver, this.#abort),
      steps: this.#steps,
    };
    const waits = !isOver && Number.isFinite(this.#wakeMs);
    return {
      status,
      endsAtMs: this.#endsAtMs,
      againMs: waits ? this.#wakeMs - this.#nowMs : undefined,
    };
  }

  #verdict() {
    const steps = this.#steps.map((step) => ({
      ...step,
      source: templateOf(this.#workflow, step),
    }));
    return verdictOfWorkflow(steps, this.#abort);
  }

  /** `outerEndMs` is the earliest deadline of the step's ancestors. */
  #advance(index: number, outerEndMs: number): void {
    const step = this.#steps[index];
    if (step?.phase !== 'Running' || this.#abort !== undefined) return;
    const template = templateOf(this.#workflow, step);
    const lastsMs = chaosDurationMs(template.deadline ?? '') ?? Number.POSITIVE_INFINITY;
    const deadlineMs = deadlineStartMs(this.#workflow, step.startTime, this.#nowMs) + lastsMs;
    const endsAtMs = Math.min(deadlineMs, outerEndMs);
    this.#endsAtMs.set(index, endsAtMs);
    this.#observe(index, template);
    const isFault = isPodFaultKind(template.templateType);
    const isRecovering = isFault && this.#observed.get(index)?.state === 'running';
    const waitsUntilMs = deadlineMs + (isRecovering ? RECOVERY_WAIT_MS : 0);
    if (this.#nowMs >= Math.min(waitsUntilMs, outerEndMs)) {
      const isRegular = endsByDeadline(template, this.#steps[index] as Step);
      this.#end(index, isRegular && deadlineMs <= outerEndMs ? 'Accomplished' : 'DeadlineExceeded');
    } else if (this.#nowMs < endsAtMs && this.#proceed(index, template, endsAtMs)) {
      this.#end(index, 'Accomplished');
    } else if (this.#isRunning(index)) this.#wakeMs = Math.min(this.#wakeMs, waitsUntilMs);
    if (this.#isRunning(index) || this.#abort !== undefined) return;
    for (const child of this.#childrenOf(index)) this.#advance(child, this.#nowMs);
  }

  /** Updates the step from the state of its object. */
  #observe(index: number, template: Template): void {
    const seen = this.#observed.get(index);
    const { object, branches } = this.#steps[index] as Step;
    if (seen === undefined || branches !== undefined) return;
    if (seen.state === 'broken') this.#fail(index, 'StepFailed', seen.message);
    // An object that existed and is gone is not created again, because its fault could run twice.
    if (seen.state === 'missing' && object)
      this.#fail(index, 'ObjectDeleted', `${object} was deleted`);
    if (seen.state === 'broken' || seen.state === 'missing') return;
    this.#update(index, { object: seen.name });
    if (seen.state === 'paused')
      this.#fail(index, STOPPED_REASON, `${seen.name} was paused or stopped`);
    else if (seen.state === 'check-failed') {
      const message = `StatusCheck ${seen.name} has failed`;
      if (template.abortWithStatusCheck === false) this.#end(index, 'Failed', message);
      else this.#fail(index, 'StatusCheckFailed', message);
    } else if (seen.result !== undefined) {
      const taken = targetsAfter(template.conditionalBranches ?? [], seen.result);
      this.#update(index, { exitCode: seen.result.exitCode, branches: taken });
    }
  }

  /** Starts and advances the step's children. True if it has nothing left to do. */
  #proceed(index: number, template: Template, endsAtMs: number): boolean {
    if (!this.#isRunning(index)) return false;
    const { templateType: type, children = [], deadline } = template;
    const names =
      type === 'Serial' || type === 'Parallel' ? children : this.#steps[index]?.branches;
    if (names === undefined) {
      // As in Chaos Mesh, an experiment's step lasts until its deadline, even if the fault is
      // instant.
      const waits = isPodFaultKind(type) && deadline !== undefined;
      return !waits && this.#observed.get(index)?.state === 'finished';
    }
    const started = this.#childrenOf(index);
    let isDone = true;
    for (const [position, name] of names.entries()) {
      const child = started[position] ?? this.#start(name, index);
      this.#advance(child, endsAtMs);
      if (this.#abort !== undefined) return false;
      isDone &&= !this.#isRunning(child);
      if (!isDone && type === 'Serial') return false;
    }
    return isDone;
  }

  /**
   * Adds a step, and returns its index. If the Workflow is aborted, no step is added at that index.
   */
  #start(template: string, parent: number | undefined): number {
    const index = this.#steps.length;
    if (index >= STEPS_MAX) {
      this.#abort ??= { reason: 'TooManySteps', message: `it needs more than ${STEPS_MAX} steps` };
    }
    if (this.#abort !== undefined) return index;
    const startTime = new Date(this.#nowMs).toISOString();
    this.#steps.push({
      template,
      ...(parent !== undefined && { parent }),
      phase: 'Running',
      startTime,
    });
    return index;
  }

  #fail(index: number, reason: string, message: string): void {
    this.#abort ??= { reason, message: `step ${this.#steps[index]?.template}: ${message}` };
    this.#end(index, 'Failed', message);
  }

  #end(index: number, phase: Step['phase'], message?: string): void {
    if (!this.#isRunning(index)) return;
    const seen = this.#observed.get(index);
    const inconclusive = phase !== 'Aborted' && this.#doubtOf(index);
    this.#update(index, {
      phase,
      endTime: new Date(this.#nowMs).toISOString(),
      ...(seen && 'measured' in seen && seen.measured),
      ...(message && { message }),
      ...(inconclusive && { inconclusive }),
    });
  }

  /** Why the step is inconclusive if it ends now; undefined if it has done all its work. */
  #doubtOf(index: number): string | undefined {
    const step = this.#steps[index] as Step;
    const { templateType: type, children = [] } = templateOf(this.#workflow, step);
    if (type === 'Suspend') return undefined;
    const names = type === 'Serial' || type === 'Parallel' ? children : step.branches;
    if (names !== undefined) {
      const next = names[this.#childrenOf(index).length];
      return next && `A deadline came before its step ${next} had started.`;
    }
    const seen = this.#observed.get(index);
    return type !== 'Task' && seen && 'name' in seen ? seen.doubt : 'It ended without a result.';
  }

  #update(index: number, changes: Partial<Step>): void {
    this.#steps[index] = { ...(this.#steps[index] as Step), ...changes };
  }

  #isRunning(index: number): boolean {
    return this.#steps[index]?.phase === 'Running';
  }

  #childrenOf(index: number): number[] {
    return [...this.#steps.keys()].filter((child) => this.#steps[child]?.parent === index);
  }
}

/** True if the deadline is the step's regular end, and not a limit that it has exceeded. */
function endsByDeadline({ templateType: type, statusCheck }: Template, { object }: Step): boolean {
  const lasts =
    isPodFaultKind(type) || type === 'Schedule' || statusCheck?.['mode'] === 'Continuous';
  return type === 'Suspend' || (lasts && object !== undefined);
}

function requestedAbort(workflow: Workflow): Abort | undefined {
  if (workflow.metadata.annotations?.[ABORT_WORKFLOW_ANNOTATION] === 'true') {
    return {
      reason: 'WorkflowAborted',
      message: `it has the annotation ${ABORT_WORKFLOW_ANNOTATION}`,
    };
  }
  return isPaused(workflow) ? { reason: 'WorkflowAborted', message: 'it was paused' } : undefined;
}

/**
 * As in Chaos Mesh, `Accomplished` only means that the Workflow has ended, even if it was aborted.
 */
function conditionsOf(isOver: boolean, abort: Abort | undefined): WorkflowCondition[] {
  return [
    { type: 'Scheduled', status: 'True', reason: '' },
    { type: 'Accomplished', status: isOver ? 'True' : 'False', reason: '' },
    { type: 'Aborted', status: abort ? 'True' : 'False', reason: '', ...abort },
  ];
}
