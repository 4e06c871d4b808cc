/**
 * Builds the writes that make one object in Skein match its original. Each write can safely be
 * repeated. Pure.
 */

import { CLAIMS, isFinished, type Saved } from '../../../extension/portable.ts';
import { isRecord } from '../../../lib/is-record.ts';
import { setMember } from '../../../lib/merge-json.ts';
import { sameJson, sameMeaning } from '../../../resources/common/equality.ts';
import { FORMER_VALUES, type FormerValue } from '../../../resources/imported-fields.ts';
import { IMPORT_DATA } from '../../../resources/storage/imported-claims.ts';
import type { KubeObject, OwnerReference } from '../../../resources/types.ts';
import { JOBS } from '../clusters/resources.ts';
import { contentOf, isBareDefaultAccount, usersFinalizersOf } from './content.ts';
import { awaitsFinalStatus, withoutStop } from './finished-runs.ts';
import { digestOf, type ImportRecord, MANAGER, recording, recordOf } from './record.ts';
import { patched, switchOf } from './switches.ts';
import type { Storing } from './verdict.ts';

export type Copy = {
  /** The id of the old cluster. */
  readonly from: string;
  readonly original: Saved;
  /** The content that the object in Skein should have. */
  readonly content: KubeObject;
  /** The original's status, if a controller would repeat work without it. */
  readonly status?: object | undefined;
  /** The values that the user's manifest may still have, and that the API is to ignore. */
  readonly formerValues: readonly FormerValue[];
  /** The workload must not start in Skein yet. */
  readonly mustWait: boolean;
};

/** An entry of `managedFields`. */
type Manager = { readonly manager?: string; readonly subresource?: string };

/**
 * The import stays a manager of an unfinished Job's `suspend`. A source that takes the Job over
 * removes the fields that only its former deployer has, and would so resume the Job.
 */
const SUSPENDER = {
  manager: MANAGER,
  operation: 'Update',
  apiVersion: 'batch/v1',
  fieldsType: 'FieldsV1',
  fieldsV1: { 'f:spec': { 'f:suspend': {} } },
};

/** With this former value, no manifest can resume a Job that has yet to get its final status. */
const RESUMED: FormerValue = { path: ['spec', 'suspend'], value: false };

/**
 * The import's annotation on `live`, or a blank record for an unedited ServiceAccount `default`.
 * Undefined if the import must not write to `live`.
 */
export function ownRecord(copy: Copy, live: KubeObject): ImportRecord | undefined {
  const { from, original } = copy;
  const isFree = isBareDefaultAccount({ resource: original.resource, object: live });
  return recordOf(live, from) ?? (isFree ? { from } : undefined);
}

/** The body that creates the object. A claim is created locked, so no workload can mount it yet. */
export function creationOf(copy: Copy): KubeObject {
  const { from, content, original } = copy;
  const { position, ...state } = switchingOf(copy, undefined);
  const lock = { metadata: { annotations: { [IMPORT_DATA]: 'copying' } } };
  const record = recording({ from, sent: digestOf(content), ...state });
  const isClaim = original.resource === CLAIMS;
  const isEndedJob = original.resource === JOBS && isFinished(original);
  const former = noting([...copy.formerValues, ...(isEndedJob ? [RESUMED] : [])]);
  return patched(content, position, record, former, isClaim ? lock : undefined);
}

/** The object that the import's writes add up to, once nothing has to wait any more. */
export function outcomeOf(copy: Copy): KubeObject {
  const { original } = copy;
  const created = creationOf({ ...copy, mustWait: false });
  return patched(created, isFinished(original) ? withoutStop(original) : undefined);
}

/**
 * The content that was sent, and what Skein has made of it. Undefined if `live` is behind, or if
 * somebody has edited it.
 */
export function storedContentOf(copy: Copy, live: KubeObject): Storing | undefined {
  const { sent, stored } = recordOf(live, copy.from) ?? {};
  const present = contentIn(copy, live);
  const isCurrent = sent === digestOf(copy.content) && stored === digestOf(present);
  return isCurrent ? { sent: contentIn(copy, copy.content), stored: present } : undefined;
}

/** True if both the original and the copy have changed. The copy then keeps its content. */
export function hasDiverged(copy: Copy, live: KubeObject): boolean {
  const { sent, stored } = ownRecord(copy, live) ?? {};
  const present = contentIn(copy, live);
  const isEdited = stored !== undefined && stored !== digestOf(present);
  return isEdited && sent !== digestOf(copy.content) && !sameMeaning(present, copy.content);
}

/** True if the import keeps the workload stopped in Skein after this run's write. */
export function isHeld(copy: Copy, live: KubeObject | undefined): boolean {
  return switchingOf(copy, live).held === true;
}

/**
 * The merge patch that copies the original's changes, and starts or stops the workload. Undefined
 * if there is nothing to do.
 */
export function updateOf(copy: Copy, live: KubeObject): object | undefined {
  const before = ownRecord(copy, live);
  if (before === undefined) return undefined;
  const { position, ...state } = switchingOf(copy, live);
  const sent = digestOf(copy.content);
  const isBehind = before.sent !== sent && !hasDiverged(copy, live);
  const record = { ...before, ...state, ...(isBehind && { sent, stored: undefined }) };
  const isNoted =
    copy.formerValues.length === 0 || live.metadata.annotations?.[FORMER_VALUES] !== undefined;
  if (sameJson(record, before) && isNoted) return undefined;
  return mergePatches(
    isBehind ? catchingUp(copy, live) : {},
    // The final status was written before this update, so RESUMED is no longer needed.
    copy.formerValues.length > 0 || isFinished(copy.original) ? noting(copy.formerValues) : {},
    position ?? {},
    recording({ ...record, owners: undefined }),
    { metadata: { resourceVersion: live.metadata.resourceVersion } },
  );
}

/**
 * True if the copy's status differs from the original's, and no controller in Skein has written it
 * yet. The final status of a Job or pod replaces what a controller has said of the stopped copy.
 */
export function needsStatus(copy: Copy, live: KubeObject): boolean {
  const { status } = live as { readonly status?: object };
  if (copy.status === undefined || sameMeaning(status, copy.status)) return false;
  if (isFinished(copy.original)) return awaitsFinalStatus({ ...copy.original, object: live });
  const writers = managersOf(live).filter(({ subresource }) => subresource === 'status');
  return writers.every(({ manager }) => manager === MANAGER);
}

/**
 * The merge patch that follows a creation or update; undefined if it has been applied already. It
 * points `ownerReferences` to the owners' copies. It also gives the fields back to their original
 * managers, whose server-side apply would otherwise conflict with the import. `uids` maps the uids
 * of originals to those of their copies.
 */
export function sealOf(copy: Copy, live: KubeObject, uids: ReadonlyMap<string, string>) {
  const before = recordOf(live, copy.from);
  const { ownerReferences: former = [] } = copy.original.object.metadata;
  const owners = former.flatMap((owner): OwnerReference[] => {
    const uid = uids.get(owner.uid);
    return uid === undefined ? [] : [{ ...owner, uid }];
  });
  if (before === undefined || before.owners === owners.length) return undefined;
  const others = (live.metadata.ownerReferences ?? []).filter(
    ({ uid }) => !owners.some((owner) => owner.uid === uid),
  );
  const managers = [
    ...managersOf(before.stored === undefined ? copy.original.object : live).filter(
      ({ manager, subresource }) => !subresource && manager !== MANAGER,
    ),
    ...managersOf(live).filter(({ subresource }) => subresource === 'status'),
    ...(copy.original.resource === JOBS && !isFinished(copy.original) ? [SUSPENDER] : []),
  ];
  const metadata = {
    uid: live.metadata.uid,
    // The API ignores an empty `managedFields` list. `[{}]` is the way to clear it.
    managedFields: managers.length > 0 ? managers : [{}],
    ...(owners.length > 0 && { ownerReferences: [...others, ...owners] }),
  };
  const stored = before.stored ?? digestOf(contentIn(copy, live));
  return mergePatches({ metadata }, recording({ ...before, stored, owners: owners.length }));
}

/**
 * Decides how to set the workload's switch, the field that stops it (see switches.ts). Returns
 * `position`, the patch to apply now, and the record's new `setting` and `held`.
 *
 * Stopping the original never stops the copy: the record keeps the setting from when the original
 * last ran. The import stops nothing that runs in Skein, and leaves the switch alone once somebody
 * else has changed it.
 */
function switchingOf({ from, original, mustWait }: Copy, live: KubeObject | undefined) {
  const before = recordOf(live, from);
  if (isFinished(original)) {
    const hasEnded = live !== undefined && isFinished({ ...original, object: live });
    if (!hasEnded || (before?.setting !== undefined && !before.held)) return {};
    const setting = withoutStop(original);
    return { setting, held: undefined, position: setting };
  }
  const control = switchOf(original.resource);
  if (control === undefined) return {};
  const isRemembered = control.isStopped(original.object) && before?.setting !== undefined;
  const setting = isRemembered ? before.setting : control.settingOf(original.object);
  const isStopped = live === undefined || control.isStopped(live);
  const isUnmoved =
    live === undefined ||
    (before?.held ? isStopped : sameJson(control.settingOf(live), before?.setting));
  if (!isUnmoved) return { setting, held: undefined };
  if (mustWait && isStopped) return { setting, held: true, position: control.stop };
  return { setting, held: undefined, position: setting };
}

/** The merge patch to the original's content. It keeps the finalizers that Skein has added. */
function catchingUp(copy: Copy, live: KubeObject): object {
  const [present, wanted] = [usersFinalizersOf(live), usersFinalizersOf(copy.content)];
  const skeins = live.metadata.finalizers?.filter((name) => !present.includes(name)) ?? [];
  return mergePatches(
    differenceOf(contentIn(copy, live), copy.content),
    sameJson(present, wanted) ? {} : { metadata: { finalizers: [...skeins, ...wanted] } },
  );
}

/** The merge patch that stores `values` in their annotation, or removes it if there are none. */
function noting(values: readonly FormerValue[]): object {
  const text = values.length > 0 ? JSON.stringify(values) : null;
  return { metadata: { annotations: { [FORMER_VALUES]: text } } };
}

/** The JSON merge patch from one value to another. */
function differenceOf(from: unknown, to: unknown): unknown {
  if (!isRecord(from) || !isRecord(to)) return to ?? null;
  const patch: Record<string, unknown> = {};
  for (const key of new Set([...Object.keys(from), ...Object.keys(to)])) {
    if (!sameJson(from[key], to[key])) setMember(patch, key, differenceOf(from[key], to[key]));
  }
  return patch;
}

/** Combines merge patches into one. Unlike `patched`, it keeps their nulls. */
function mergePatches(...patches: unknown[]): object {
  const merge = (one: unknown, other: unknown): unknown => {
    if (!isRecord(one) || !isRecord(other)) return other;
    const both = { ...one };
    for (const [key, value] of Object.entries(other)) setMember(both, key, merge(one[key], value));
    return both;
  };
  return patches.reduce(merge, {}) as object;
}

const contentIn = ({ original: { resource } }: Copy, object: KubeObject): KubeObject =>
  contentOf({ resource, object });

const managersOf = ({ metadata }: KubeObject) =>
  (metadata.managedFields ?? []) as readonly Manager[];
