/**
 * Manages CustomResourceDefinitions after their creation. When a definition is being deleted, its
 * objects are deleted like any others, respecting finalizers, and the definition is removed when no
 * object is left. A definition whose names conflict is checked again when another definition of its
 * group changes.
 */

import { type Reconciler, runReconciler } from '../../../src/client/reconciler.ts';
import type { KindMap, ReconcileResult } from '../../../src/client/types.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { CLEANUP_FINALIZER } from '../../../src/resources/apiextensions/custom-resource-definition.ts';
import { withCondition } from '../../../src/resources/apiextensions/names.ts';
import {
  isStatusBehind,
  observedAt,
} from '../../../src/resources/apiextensions/observed-generation.ts';
import { isConditionTrue } from '../../../src/resources/common/conditions.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import { API_SERVER } from '../../common/identity.ts';
import { deleteIfPresent, ifFound } from '../../common/writes.ts';
import { inBatches } from '../common/batches.ts';
import { customKindOf, metadataInformer } from '../common/cluster-kinds.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';

type Definition = KindMap['CustomResourceDefinition'];

const KIND = 'CustomResourceDefinition';
const NAME = 'custom-resources';
const WAITING_INDEX = 'custom-resources/waiting';
/** Interval of the check for remaining objects, even if no deletion was seen. */
const RECHECK_MS = 1_000;

/** Creates the CustomResourceDefinition controller. */
export function createCustomResourcesController(deps: ControllerDeps) {
  return controller(
    deps,
    { name: NAME, component: 'custom-resources-controller', account: API_SERVER },
    (context) => {
      const outlines = context.client.definitionOutlines();
      outlines.addIndex(WAITING_INDEX, waitingIn);
      const reconciler: Reconciler = runReconciler({
        ...context,
        name: NAME,
        // Definitions compete for names, so they are reconciled one at a time.
        concurrency: 1,
        watches: [],
        reconcile: (name) => reconcile(context, name),
      });
      const unsubscribe = outlines.subscribe(({ key }) => {
        for (const name of affectedDefinitions(context, key.name)) reconciler.add(name);
      });
      return reconciler.stopped.finally(unsubscribe);
    },
  );
}

/** The definition itself, and the definitions of its group whose names are not accepted yet. */
function affectedDefinitions({ client }: ControllerContext, name: string): string[] {
  // A definition is named `<plural>.<group>`: `crontabs.example.com`.
  const group = name.slice(name.indexOf('.') + 1);
  const waiting = client.definitionOutlines().byIndex(WAITING_INDEX, group);
  return [name, ...waiting.map((other) => other.metadata.name)];
}

/** Index function: a definition whose names are not accepted yet is indexed by its group. */
function waitingIn(definition: Definition): string[] {
  return isWaiting(definition) ? [definition.spec.group] : [];
}

function isWaiting({ metadata, status }: Definition): boolean {
  return metadata.deletionTimestamp === undefined && !isConditionTrue({ status }, 'NamesAccepted');
}

async function reconcile(context: ControllerContext, name: string): Promise<ReconcileResult> {
  const { client } = context;
  const outline = client.definitionOutlines().get({ name });
  if (outline === undefined) return { kind: 'done' };
  const { deletionTimestamp, finalizers = [] } = outline.metadata;
  const isLeaving = deletionTimestamp !== undefined && finalizers.includes(CLEANUP_FINALIZER);
  const isBehind = deletionTimestamp === undefined && isStatusBehind(outline);
  if (!isLeaving && !isBehind && !isWaiting(outline)) return { kind: 'done' };
  const definition = client.informer(KIND).get({ name });
  if (definition === undefined) return { kind: 'done' };
  // The API decides a definition's status on every write, so an unchanged update is enough.
  if (!isLeaving) {
    await client.update(KIND, definition);
    return { kind: 'done' };
  }
  const marked = await markInProgress(context, definition);
  if (!(await deleteInstances(context, marked))) return { kind: 'again', afterMs: RECHECK_MS };
  const left = finalizers.filter((one) => one !== CLEANUP_FINALIZER);
  const metadata = { ...marked.metadata, finalizers: left };
  await ifFound(client.update(KIND, { ...marked, metadata }));
  return { kind: 'done' };
}

async function markInProgress(
  { client, clock }: ControllerContext,
  definition: Definition,
): Promise<Definition> {
  const { status = {} } = definition;
  const said = {
    status: 'True',
    reason: 'InstanceDeletionInProgress',
    message: 'CustomResource deletion is in progress',
  };
  const before = status.conditions ?? [];
  if (before.some(({ reason }) => reason === said.reason)) return definition;
  const conditions = withCondition(before, 'Terminating', said, isoSeconds(clock.nowMs()));
  const observed = observedAt({ ...status, conditions }, definition.metadata.generation);
  return client.updateStatus(KIND, { ...definition, status: observed });
}

/** Deletes every object; returns true if none was left. */
async function deleteInstances(
  context: ControllerContext,
  definition: Definition,
): Promise<boolean> {
  const { client } = context;
  const { kind } = customKindOf(definition);
  // A definition that was never Established has no objects.
  if (!isConditionTrue(definition, 'Established')) return true;
  const informer = metadataInformer(client, kind);
  const isWaiting = ({ metadata }: KubeObject) => metadata.deletionTimestamp === undefined;
  const waiting = await runInSharedBudget(context, collect(informer.scan(), isWaiting));
  await inBatches(waiting, (object) =>
    deleteIfPresent(client, kind, object as KindMap[typeof kind] & KubeObject),
  );
  return informer.keys().next().done === true;
}
