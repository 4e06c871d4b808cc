/**
 * Updates metadata.managedFields for every write but an apply: the writer of a new value owns it,
 * and its previous owners lose it.
 */

import type { Steps } from '../../lib/event-loop/time-budget.ts';
import { mergeTypeOf } from '../../resources/common/merge-types.ts';
import type { KubeObject } from '../../resources/types.ts';
import { apiVersionOf } from '../objects/encode.ts';
import type { RequestContext, Target } from '../types.ts';
import { Change, isWithoutEffect, ownable } from './change.ts';
import { difference, isBare, NOTHING, outside, union } from './field-set.ts';
import { arrange, type Entry, entriesFor, entryOf, type Manager, sameManager } from './managers.ts';
import { inOrder } from './order.ts';
import { fieldsOf } from './ownership.ts';

/** Manager of a caller without a field manager. */
const NAMELESS = 'unknown';

/** The field manager for a write to a target. */
export function managerOf(
  context: Pick<RequestContext, 'fieldManager'>,
  target: Target,
  operation: Manager['operation'],
): Manager {
  const { kind, served, subresource } = target;
  const manager = context.fieldManager ?? NAMELESS;
  const named = { manager, operation, apiVersion: apiVersionOf(served ?? kind) };
  return subresource === undefined ? named : { ...named, subresource };
}

/**
 * The entries of a new object: its creator owns the fields that it sent, in the target's version.
 * Fields set by defaulting and admission have no owner, as after an apply.
 */
export function* entriesOfCreator(
  manager: Manager,
  target: Target,
  written: KubeObject,
  nowIso: string,
): Steps<readonly Entry[]> {
  const { kind, served = kind } = target;
  const { status: _ignored, ...wanted }: KubeObject & { status?: unknown } = written;
  const fields = yield* ownable(
    yield* fieldsOf(mergeTypeOf(served), kind.hasStatus ? wanted : written),
  );
  return isBare(fields) ? [] : [entryOf(manager, nowIso, fields)];
}

/**
 * Records the writer of the difference between `old` and `object`, both in the storage version. An
 * object without managedFields gets none before its first apply. Mutates `object`.
 */
export function* trackChange(
  manager: Manager,
  target: Target,
  { old, object }: { readonly old: KubeObject; readonly object: KubeObject },
  nowIso: string,
): Steps<void> {
  const entries = yield* entriesFor(object, old);
  yield;
  // managedFields have no owner: they must not count as a difference.
  object.metadata.managedFields = old.metadata.managedFields;
  setEntries(
    object,
    yield* entriesAfter(manager, entries, new Change(target.kind, old, object), nowIso),
  );
}

/** Sets an object's managedFields; deletes the field if there are none. Mutates `object`. */
export function setEntries({ metadata }: KubeObject, entries: readonly Entry[]): void {
  if (entries.length === 0) delete metadata.managedFields;
  else metadata.managedFields = entries;
}

function* entriesAfter(
  manager: Manager,
  entries: readonly Entry[],
  change: Change,
  nowIso: string,
): Steps<readonly Entry[]> {
  if (entries.length === 0) return entries;
  const own = yield* change.seenIn(manager.apiVersion);
  if (own === undefined || isWithoutEffect(own)) return entries;
  const takes = !isBare(own.changed);
  const known = entries.find((entry) => sameManager(entry, manager));
  const others = entries.filter((entry) => entry !== known);
  const left = known === undefined ? NOTHING : yield* outside(known.fieldsV1, own.removed);
  const all = yield* union(left, own.changed);
  const fields = all === left ? left : yield* inOrder(all);
  const mine = entryOf(manager, takes ? nowIso : known?.time, fields);
  return yield* arrange([...(yield* release(others, change)), mine]);
}

/** Removes changed and removed fields from the entries. */
export function* release(entries: readonly Entry[], change: Change): Steps<Entry[]> {
  const released: Entry[] = [];
  for (const entry of entries) {
    const seen = yield* change.seenIn(entry.apiVersion);
    // The fields of a version that is no longer served are unknown.
    if (seen === undefined) continue;
    const fieldsV1 = yield* difference(yield* outside(entry.fieldsV1, seen.removed), seen.changed);
    released.push(fieldsV1 === entry.fieldsV1 ? entry : { ...entry, fieldsV1 });
  }
  return released;
}
