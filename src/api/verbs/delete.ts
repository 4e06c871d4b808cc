/**
 * Delete. An object is removed at once unless it has a grace period (pods) or finalizers; then
 * deletionTimestamp is set, and the write that removes the last finalizer also removes the object.
 * A second delete may shorten the grace period, never lengthen it.
 */

import { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../lib/iso-seconds.ts';
import { nextCount } from '../../resources/common/int64.ts';
import { withDisruption } from '../../resources/core/pod/disruption.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import type { KubeObject, ResourceKind } from '../../resources/types.ts';
import type { Check, Operation, StoredObject } from '../../store/types.ts';
import { runMutatingPlugins, runValidatingPlugins } from '../admission/chain.ts';
import type { VerbRequest } from '../admission/types.ts';
import { type ApiContext, nowIso } from '../objects/context.ts';
import { cloneJson } from '../objects/json.ts';
import { bytesOf } from '../objects/versions.ts';
import { ApiError, conflict, invalid, subjectOf, success } from '../status.ts';
import type { DeleteOptions, ListAnswer, ListOptions, ObjectAnswer, Target } from '../types.ts';
import { type Changed, changeObject, type Plan, type Planner } from './change.ts';
import { listObjects } from './list.ts';

/**
 * The longest duration of Go, 292 years. A deletionTimestamp beyond the year 9999 would make every
 * list with that object unreadable for Go's clients.
 */
const GRACE_SECONDS_MAX = 9_223_372_036;
const ORPHAN = 'orphan';
const FOREGROUND = 'foregroundDeletion';
/** Built-in kinds whose delete returns the object rather than a Status, as upstream does. */
const ANSWERED_WITH_OBJECT: ReadonlySet<string> = new Set([
  'CSIDriver',
  'CSINode',
  'DeviceClass',
  'DeviceTaintRule',
  'PersistentVolume',
  'PersistentVolumeClaim',
  'Pod',
  'PodTemplate',
  'ResourceClaim',
  'ResourceClaimTemplate',
  'ResourceQuota',
  'ResourceSlice',
  'Service',
  'ServiceAccount',
  'StorageClass',
  'VolumeAttachment',
  'VolumeAttributesClass',
]);

type NamespaceSpec = { readonly spec?: { readonly finalizers?: readonly string[] } };

/** Maximum of concurrent deletions of one request. */
const CONCURRENT_MAX = 16;

/** Deletes an object, or starts its deletion. */
export async function deleteObject(
  request: VerbRequest,
  options: DeleteOptions,
): Promise<ObjectAnswer> {
  checkDeleteOptions(options);
  const planner = deletionPlanner(request, options);
  return deletionAnswer(request.target, options, await changeObject(request, planner));
}

export type Deletion = DeleteOptions & {
  /**
   * Webhooks and policies were already called, in the form of the original request. Default: false.
   */
  readonly webhooksCalled?: boolean;
};

/** Plans the next step of a deletion. */
export function deletionPlanner(request: VerbRequest, options: Deletion): Planner {
  const { verbs, context, target } = request;
  return async (old: KubeObject, stored: StoredObject): Promise<Plan> => {
    checkPreconditions(target, options, old);
    const checks: Check[] = [];
    const operations: Operation[] = [];
    const { webhooksCalled = false } = options;
    const operation = 'delete' as const;
    const propagation = propagationOf(options);
    const admission = {
      verbs,
      context,
      target,
      operation,
      object: old,
      propagation,
      checks,
      operations,
      webhooksCalled,
    };
    await runMutatingPlugins(admission);
    await runValidatingPlugins(admission);
    const { prepareDelete } = target.kind;
    // Only metadata changes, unless the kind changes more.
    const before = stored.object as KubeObject;
    const object = prepareDelete === undefined ? withOwnMetadata(before) : cloneJson(before);
    // The garbage collector ignores Events, so a delete removes its finalizers from one.
    const isEvent = target.kind.custom === undefined && target.kind.kind === 'Event';
    const policy = isEvent ? 'Background' : (propagation ?? defaultPropagation(request, old));
    applyPropagation(object, policy);
    if (old.metadata.deletionTimestamp === undefined) {
      prepareDelete?.(object, { nowIso: nowIso(verbs.clock) });
    }
    const graceSeconds = graceOf(target.kind, object, options);
    markDeleting(object, graceSeconds, verbs);
    if (old.metadata.deletionTimestamp === undefined) {
      const { metadata } = object;
      if (metadata.generation !== undefined) metadata.generation = nextCount(metadata.generation);
    }
    markNamespace(target.kind, object);
    if (graceSeconds === 0 && !hasFinalizers(target.kind, object)) {
      // A kind without a grace period is removed without setting deletionTimestamp.
      const isMarked = target.kind.gracePeriodSeconds !== undefined;
      const last = isMarked ? object : withOwnMetadata(before);
      return { object: last, removes: true, checks, operations };
    }
    // Allocations of the object are released when it is removed, not now.
    const { disruption } = options;
    if (disruption === undefined) return { object, checks };
    return { object: withDisruption(object as Pod, disruption, nowIso(verbs.clock)), checks };
  };
}

const withOwnMetadata = (object: KubeObject): KubeObject => ({
  ...object,
  metadata: { ...object.metadata },
});

function deletionAnswer(target: Target, options: DeleteOptions, changed: Changed): ObjectAnswer {
  const { kind } = target;
  const { item, removed } = changed;
  if (!removed || (kind.custom === undefined && ANSWERED_WITH_OBJECT.has(kind.kind))) {
    const waits = !removed && options.orphanDependents === false;
    return { code: waits ? 202 : 200, bytes: bytesOf(target, item), item };
  }
  const { metadata } = item.object as KubeObject;
  const { group, plural } = subjectOf(target);
  const status = success({
    name: metadata.name,
    ...(group === '' ? {} : { group }),
    kind: plural,
    ...(metadata.uid === undefined ? {} : { uid: metadata.uid }),
  });
  return { code: 200, bytes: Buffer.from(JSON.stringify(status), 'utf8') };
}

const OPTIONS_SUBJECT = { group: 'meta.k8s.io', plural: 'deleteoptions', kind: 'DeleteOptions' };

/** Refuses contradictory options with 422. */
export function checkDeleteOptions(options: DeleteOptions): void {
  const { propagationPolicy, orphanDependents, gracePeriodSeconds } = options;
  const policies = ['Foreground', 'Background', 'Orphan'];
  if (propagationPolicy !== undefined && orphanDependents !== undefined) {
    const detail = 'orphanDependents and deletionPropagation cannot be both set';
    const error = { type: 'Invalid', field: 'propagationPolicy', detail } as const;
    throw invalid(OPTIONS_SUBJECT, '', [{ ...error, badValue: propagationPolicy }]);
  }
  if (propagationPolicy !== undefined && !policies.includes(propagationPolicy)) {
    const detail = `supported values: ${[...policies, 'nil'].map((one) => JSON.stringify(one)).join(', ')}`;
    const error = { type: 'NotSupported', field: 'propagationPolicy', detail } as const;
    throw invalid(OPTIONS_SUBJECT, '', [{ ...error, badValue: propagationPolicy }]);
  }
  if (gracePeriodSeconds !== undefined && !Number.isSafeInteger(gracePeriodSeconds)) {
    const error = { type: 'Invalid', field: 'gracePeriodSeconds', detail: 'must be an integer' };
    throw invalid(OPTIONS_SUBJECT, '', [
      { ...error, type: 'Invalid', badValue: gracePeriodSeconds },
    ]);
  }
}

function checkPreconditions(target: Target, options: DeleteOptions, old: KubeObject): void {
  const { uid, resourceVersion } = options.preconditions ?? {};
  const { metadata } = old;
  const { kind } = target.kind;
  // Only here, upstream names the kind instead of the resource.
  const subject = { ...subjectOf(target), plural: kind };
  const refuse = (what: string, [wanted, found]: readonly unknown[], why: string) =>
    conflict(
      subject,
      metadata.name,
      `the ${what} in the precondition (${wanted}) does not match the ${what} in record (${found}). The object might have been ${why}`,
    );
  if (uid !== undefined && uid !== metadata.uid) {
    throw refuse('UID', [uid, metadata.uid], 'deleted and then recreated');
  }
  if (resourceVersion !== undefined && resourceVersion !== metadata.resourceVersion) {
    throw refuse('ResourceVersion', [resourceVersion, metadata.resourceVersion], 'modified');
  }
}

/**
 * Finalizers tell the garbage collector how to treat dependents (`orphan`, `foregroundDeletion`).
 */
function applyPropagation(object: KubeObject, policy: string | undefined): void {
  if (policy === undefined) return;
  const { metadata } = object;
  const others = (metadata.finalizers ?? []).filter((one) => one !== ORPHAN && one !== FOREGROUND);
  if (policy === 'Orphan') others.push(ORPHAN);
  if (policy === 'Foreground') others.push(FOREGROUND);
  if (others.length === 0) delete metadata.finalizers;
  else metadata.finalizers = others;
}

function propagationOf({ propagationPolicy, orphanDependents }: DeleteOptions) {
  if (propagationPolicy !== undefined) return propagationPolicy;
  if (orphanDependents === undefined) return undefined;
  return orphanDependents ? 'Orphan' : 'Background';
}

/** The propagation policy if the client does not set one; an earlier delete may have set it. */
function defaultPropagation(
  { context: { warnings }, target: { kind, served } }: VerbRequest,
  old: KubeObject,
) {
  const { orphansByDefault = false } = served === undefined ? kind : served;
  const { deletionTimestamp, finalizers = [] } = old.metadata;
  if (orphansByDefault === false || deletionTimestamp !== undefined) return undefined;
  if (finalizers.includes(ORPHAN) || finalizers.includes(FOREGROUND)) return undefined;
  const isNews = orphansByDefault !== true && !warnings.includes(orphansByDefault);
  if (isNews) warnings.push(orphansByDefault);
  return 'Orphan';
}

/** The object's remaining grace period in seconds. */
function graceOf(kind: ResourceKind, object: KubeObject, options: DeleteOptions): number {
  if (kind.gracePeriodSeconds === undefined) return 0;
  const requested = options.gracePeriodSeconds;
  const { deletionTimestamp, deletionGracePeriodSeconds = 0 } = object.metadata;
  if (deletionTimestamp === undefined)
    return Math.min(Math.max(0, kind.gracePeriodSeconds(object, requested)), GRACE_SECONDS_MAX);
  if (requested === undefined) return deletionGracePeriodSeconds;
  const asked = Math.max(0, kind.gracePeriodSeconds(object, requested));
  return Math.min(asked, deletionGracePeriodSeconds);
}

function markDeleting(object: KubeObject, graceSeconds: number, verbs: ApiContext): void {
  const { metadata } = object;
  const { deletionTimestamp, deletionGracePeriodSeconds = 0 } = metadata;
  if (deletionTimestamp === undefined) {
    metadata.deletionTimestamp = later(nowIso(verbs.clock), graceSeconds);
  } else if (graceSeconds < deletionGracePeriodSeconds) {
    metadata.deletionTimestamp = later(
      deletionTimestamp,
      graceSeconds - deletionGracePeriodSeconds,
    );
  }
  metadata.deletionGracePeriodSeconds = graceSeconds;
}

/** Sets a namespace's phase to Terminating. A namespace has no grace period, not even zero. */
function markNamespace(kind: ResourceKind, object: KubeObject): void {
  if (kind.kind !== 'Namespace' || kind.group !== '') return;
  const namespace = object as KubeObject & { status?: { phase?: string } };
  namespace.status = { ...namespace.status, phase: 'Terminating' };
  delete namespace.metadata.deletionGracePeriodSeconds;
}

function later(iso: string, seconds: number): string {
  return isoSeconds(Date.parse(iso) + seconds * 1_000);
}

/** The target narrowed to one object, for the members of a collection. */
function memberTarget(target: Target, object: KubeObject): Target {
  const { namespace, name } = object.metadata;
  return { ...target, name, ...(namespace === undefined ? {} : { namespace }) };
}

/** True if the object still has finalizers. */
function hasFinalizers(kind: ResourceKind, object: KubeObject): boolean {
  if ((object.metadata.finalizers ?? []).length > 0) return true;
  // Namespaces also have finalizers in spec.finalizers.
  if (kind.kind !== 'Namespace' || kind.group !== '') return false;
  return ((object as NamespaceSpec).spec?.finalizers ?? []).length > 0;
}

/** True if the object is being deleted, and has neither finalizers nor a remaining grace period. */
export function isRemovable(kind: ResourceKind, object: KubeObject): boolean {
  const { deletionTimestamp, deletionGracePeriodSeconds = 0 } = object.metadata;
  if (deletionTimestamp === undefined) return false;
  return deletionGracePeriodSeconds === 0 && !hasFinalizers(kind, object);
}

/**
 * Deletes every object that a list would return. Not one transaction: each follows the rules of a
 * single delete. Returns the objects as they were before.
 */
export async function deleteCollection(
  request: VerbRequest,
  options: DeleteOptions,
  selection: ListOptions,
): Promise<ListAnswer> {
  checkDeleteOptions(options);
  const listed = await listObjects(request, selection);
  const timeBudget = new TimeBudget(request.verbs.clock);
  let next = 0;
  const worker = async (): Promise<void> => {
    for (let at = next++; at < listed.items.length; at = next++) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      const item = listed.items[at];
      if (item !== undefined) await deleteOne(request, options, item);
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_MAX }, worker));
  return listed;
}

async function deleteOne(
  request: VerbRequest,
  options: DeleteOptions,
  item: StoredObject,
): Promise<void> {
  const member = { ...request, target: memberTarget(request.target, item.object as KubeObject) };
  const planner = deletionPlanner(member, options);
  try {
    await changeObject(member, planner);
  } catch (error) {
    // Deleted concurrently.
    if (!(error instanceof ApiError && error.reason === 'NotFound')) throw error;
  }
}
