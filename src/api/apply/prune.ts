/** Removes fields that their last owner no longer applies. */

import { endsStep, type Steps } from '../../lib/event-loop/time-budget.ts';
import { isRecord } from '../../lib/is-record.ts';
import type { KeyedMerge, MergeType } from '../../resources/schema-types.ts';
import { type FieldSet, isMember, NOTHING } from './field-set.ts';
import { fieldType, isDeclared } from './ownership.ts';
import { fieldStep, itemStep, valueStep } from './path-element.ts';

/**
 * `value` without the fields of `last` that are not in `held`. Removing a field removes everything
 * below it, unless that has an owner: a structure is kept by the owners of its fields, a map's key
 * or a list's item only by its own owners. Modifies `value`.
 */
export function* prune(
  type: MergeType,
  value: unknown,
  last: FieldSet,
  held: FieldSet,
): Steps<unknown> {
  if (isRecord(value)) {
    if (type.shape === 'object' || type.shape === 'open')
      yield* pruneObject(type, value, last, held);
    return value;
  }
  if (!Array.isArray(value)) return value;
  if (type.shape === 'keyed') return yield* pruneKeyed(type, value, last, held);
  if (type.shape !== 'set') return value;
  const rest: unknown[] = [];
  for (const item of value) {
    if (endsStep()) yield;
    const step = valueStep(item);
    if (last[step] === undefined || held[step] !== undefined) rest.push(item);
  }
  return rest;
}

function* pruneObject(
  type: MergeType,
  object: Record<string, unknown>,
  last: FieldSet,
  held: FieldSet,
): Steps<void> {
  for (const key of Object.keys(object)) {
    if (endsStep()) yield;
    const step = fieldStep(key);
    const owned = last[step];
    if (owned === undefined) continue;
    const holders = held[step];
    const isField = isDeclared(type, key);
    const isHeld = holders !== undefined && (isField || isMember(holders));
    if (!isHeld && (isField || isMember(owned))) {
      delete object[key];
      continue;
    }
    const wasEmpty = isEmpty(object[key]);
    const rest = yield* prune(fieldType(type, key), object[key], owned, holders ?? NOTHING);
    // An empty list or structure is removed as well, unless somebody owns it as empty.
    const isWanted = holders !== undefined && isMember(holders);
    if (isEmpty(rest) && !wasEmpty && !isWanted) delete object[key];
    else if (rest !== object[key]) object[key] = rest;
  }
}

function* pruneKeyed(
  type: KeyedMerge,
  list: readonly unknown[],
  last: FieldSet,
  held: FieldSet,
): Steps<unknown[]> {
  const rest: unknown[] = [];
  for (const item of list) {
    if (endsStep()) yield;
    const step = itemStep(type, item);
    const owned = step === undefined ? undefined : last[step];
    if (step === undefined || owned === undefined) {
      rest.push(item);
      continue;
    }
    const holders = held[step];
    const isHeld = holders !== undefined && isMember(holders);
    if (!isHeld && isMember(owned)) continue;
    rest.push(yield* prune(type.items, item, owned, holders ?? NOTHING));
  }
  return rest;
}

function isEmpty(value: unknown): boolean {
  if (Array.isArray(value)) return value.length === 0;
  return isRecord(value) && Object.keys(value).length === 0;
}
