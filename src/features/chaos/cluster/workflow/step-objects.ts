/** The object of a step: its name, what it looks like, and what its state means for the step. Pure. */

import { createHash } from 'node:crypto';
import type { KindName } from '../../../../client/types.ts';
import { isConditionTrue } from '../../../../resources/common/conditions.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { specIn } from '../../kinds/embedding.ts';
import { CHAOS_KINDS, isPaused, isPodFaultKind } from '../../kinds/kinds.ts';
import type { Schedule } from '../../kinds/schedule.ts';
import type { Experiment } from '../../kinds/status.ts';
import type { StatusCheck } from '../../kinds/status-check.ts';
import { podOf } from '../../kinds/task.ts';
import { isStepKind, type Step, type Template, type Workflow } from '../../kinds/workflow.ts';
import { childOf, namePart } from '../common/children.ts';
import { doubtOf } from '../common/doubt.ts';
import { verdictOfCheck } from '../status-check/decide-status-check.ts';
import { type Observation, templateOf } from './decide-workflow.ts';

export const WORKFLOW_LABEL = 'chaos-mesh.org/workflow';

/** Where the object of a step is. */
export type StepObject = {
  readonly index: number;
  readonly step: Step;
  readonly template: Template;
  readonly kind: KindName;
  readonly key: { readonly namespace: string | undefined; readonly name: string };
};

/**
 * One entry for each step that has an object. The name is derived from the Workflow's uid and the
 * step's index, so that no object is created twice.
 */
export function stepObjectsOf(workflow: Workflow): StepObject[] {
  const { namespace, name: prefix, uid } = workflow.metadata;
  return (workflow.status?.steps ?? []).flatMap((step, index) => {
    const template = templateOf(workflow, step);
    const type = template.templateType;
    if (type !== 'Task' && !isStepKind(type)) return [];
    const kind = type === 'Task' ? 'Pod' : CHAOS_KINDS[type];
    const hash = createHash('sha256').update(`${uid} ${index}`).digest('hex').slice(0, 8);
    const name = step.object ?? `${namePart(prefix, 20)}-${namePart(step.template, 22)}-${hash}`;
    return [{ index, step, template, kind, key: { namespace, name } }];
  });
}

/** The object to create. An experiment gets `leftMs` as its duration, to end on time without a leader. */
export function draftOf(
  workflow: Workflow,
  { template, key }: StepObject,
  leftMs: number,
): KubeObject {
  const { templateType: type, task } = template;
  const labels = { [WORKFLOW_LABEL]: namePart(workflow.metadata.name, 63) };
  const kind = isStepKind(type) ? type : 'Workflow';
  const isTimed = isPodFaultKind(type) && Number.isFinite(leftMs);
  const spec = {
    ...specIn(template, kind),
    ...(isTimed && { duration: `${Math.ceil(leftMs)}ms` }),
  };
  const child = childOf(workflow, { kind, name: key.name, labels, spec });
  return task === undefined ? child : podOf(task, child.metadata);
}

/** The state of an experiment, a Schedule or a StatusCheck. */
export function observationOf(
  { templateType: type, statusCheck }: Template,
  object: KubeObject,
): Observation {
  const { name } = object.metadata;
  if (type === 'StatusCheck') {
    const holds = (condition: string) => isConditionTrue(object as StatusCheck, condition);
    const gaveUp =
      holds('Completed') &&
      statusCheck?.['mode'] !== 'Continuous' &&
      !holds('SuccessThresholdExceed');
    const { spec, status } = object as StatusCheck;
    const { outcome, message } = verdictOfCheck(spec, status?.records ?? [], status?.missedTime);
    const doubt = outcome === 'Inconclusive' ? message : undefined;
    if (holds('FailureThresholdExceed') || gaveUp) return { state: 'check-failed', name, doubt };
    return { state: holds('Completed') ? 'finished' : 'running', name, doubt };
  }
  if (type === 'Schedule') {
    const { stopped, verdict, inconclusive } = (object as Schedule).status ?? {};
    const doubt = inconclusive ?? (verdict ? undefined : 'None of its runs has finished.');
    return { state: stopped !== undefined || isPaused(object) ? 'paused' : 'running', name, doubt };
  }
  const { status } = object as Experiment;
  const { phase, effect, counters } = status ?? {};
  const measured = { ...(effect && { effect }), ...(counters && { counters }) };
  const state = isPaused(object) ? 'paused' : phase === 'Finished' ? 'finished' : 'running';
  return { state, name, measured, doubt: doubtOf(status)?.message };
}
