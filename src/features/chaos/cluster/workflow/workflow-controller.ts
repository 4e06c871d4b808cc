/** Runs Workflows: observes the objects of steps, records the next state, then creates and deletes. */

import { metadataInformer } from '../../../../../agents/cluster/common/cluster-kinds.ts';
import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { isControlledBy } from '../../../../../agents/common/owners.ts';
import { deleteIfPresent, getIfPresent, sameStatus } from '../../../../../agents/common/writes.ts';
import { parseKey } from '../../../../client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../../client/reconciler.ts';
import type { ReconcileResult } from '../../../../client/types.ts';
import { findCondition, isConditionTrue } from '../../../../resources/common/conditions.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { CHAOS_KINDS, isAdmitted } from '../../kinds/kinds.ts';
import { STEP_KINDS, type Workflow, type WorkflowStatus } from '../../kinds/workflow.ts';
import { childWatch, createChild, requeueAfter } from '../common/children.ts';
import { decideWorkflow, type Observation } from './decide-workflow.ts';
import {
  draftOf,
  observationOf,
  type StepObject,
  stepObjectsOf,
  WORKFLOW_LABEL,
} from './step-objects.ts';
import { observeTask, type ReadLog } from './task-result.ts';

type Context = ControllerContext & { readonly readLog: ReadLog | undefined };

const WORKFLOWS = CHAOS_KINDS.Workflow;

/** Runs until the context's signal fires. Without `readLog`, a branch that reads stdout fails. */
export function runWorkflows(context: ControllerContext, readLog?: ReadLog): Promise<void> {
  return runReconciler({
    ...context,
    name: 'chaos-workflow',
    watches: [
      { kind: WORKFLOWS, keys: OWN_KEY },
      ...STEP_KINDS.map((kind) => childWatch(CHAOS_KINDS[kind], 'Workflow')),
      { ...childWatch('Pod', 'Workflow'), prefilter: [WORKFLOW_LABEL] },
    ],
    reconcile: async (key, signal) => {
      // Bypass the cache. If it lagged behind our own write, a step that has ended could start
      // again.
      const workflow = await getIfPresent(context.client, WORKFLOWS, parseKey(key));
      if (!workflow || !isAdmitted(workflow) || workflow.metadata.deletionTimestamp)
        return { kind: 'done' };
      return reconcile({ ...context, signal, readLog }, workflow);
    },
  }).stopped;
}

async function reconcile(context: Context, before: Workflow): Promise<ReconcileResult> {
  const { client, clock } = context;
  const observed = new Map<number, Observation>();
  for (const one of stepObjectsOf(before)) {
    const isAwaited = one.step.phase === 'Running' && one.step.branches === undefined;
    if (isAwaited) observed.set(one.index, await observe(context, before, one));
  }
  const nowMs = clock.nowMs();
  const { status, endsAtMs, againMs } = decideWorkflow(before, observed, nowMs);
  const workflow = await record(context, before, status);
  for (const one of stepObjectsOf(workflow)) {
    const { index, step, kind, key } = one;
    if (step.phase !== 'Running') {
      const object = metadataInformer(client, kind).get(key);
      if (object && isLeftOver(workflow, one, object)) await deleteIfPresent(client, kind, object);
    } else if (step.object === undefined) {
      const leftMs = (endsAtMs.get(index) ?? nowMs) - nowMs;
      const message = await createChild(client, kind, draftOf(workflow, one, leftMs));
      if (message === undefined) continue;
      observed.set(index, { state: 'broken', message });
      // This write queues the Workflow again.
      await record(context, workflow, decideWorkflow(workflow, observed, nowMs).status);
      return { kind: 'done' };
    }
  }
  return requeueAfter(againMs === undefined ? undefined : nowMs + againMs - clock.nowMs());
}

async function observe(
  context: Context,
  workflow: Workflow,
  one: StepObject,
): Promise<Observation> {
  const { client } = context;
  const { kind, key, template } = one;
  const object = metadataInformer(client, kind).get(key) ?? (await getIfPresent(client, kind, key));
  if (object === undefined || object.metadata.deletionTimestamp) return { state: 'missing' };
  if (!isControlledBy(object, workflow)) {
    return { state: 'broken', message: `${key.name} exists, and is not of this Workflow` };
  }
  return kind === 'Pod'
    ? observeTask(context, template, object as Pod)
    : observationOf(template, object);
}

/**
 * Whether the object of an ended step should be deleted. The pod of a Task that has exited by
 * itself is kept, so that its log stays readable.
 */
function isLeftOver(workflow: Workflow, { step }: StepObject, object: KubeObject): boolean {
  return (
    step.exitCode === undefined &&
    isControlledBy(object, workflow) &&
    !object.metadata.deletionTimestamp
  );
}

/** Writes the status if it differs, on condition that the Workflow is unchanged. */
async function record(
  { client, events }: Context,
  workflow: Workflow,
  status: WorkflowStatus,
): Promise<Workflow> {
  if (sameStatus(workflow.status, status)) return workflow;
  const written = await client.updateStatus(WORKFLOWS, { ...workflow, status });
  const subject = {
    apiVersion: 'chaos-mesh.org/v1alpha1',
    kind: 'Workflow',
    metadata: workflow.metadata,
  };
  const abort = isConditionTrue({ status }, 'Aborted') && findCondition({ status }, 'Aborted');
  if (abort) events.event(subject, 'Warning', abort.reason, `Aborted: ${abort.message}`);
  else if (status.endTime)
    events.event(subject, 'Normal', 'WorkflowAccomplished', 'All steps have ended');
  const { outcome, message = '' } = status.verdict ?? {};
  if (!abort && (outcome === 'Failed' || outcome === 'Inconclusive'))
    events.event(subject, 'Warning', outcome, message);
  return written;
}
