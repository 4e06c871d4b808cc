/**
 * Comparison of an object before and after a write, field by field: managedFields follow from the
 * difference.
 */

import { endsStep, type Steps } from '../../lib/event-loop/time-budget.ts';
import { isRecord } from '../../lib/is-record.ts';
import { sameJson } from '../../resources/common/equality.ts';
import { LEAF } from '../../resources/common/merge-types.ts';
import type { KeyedMerge, MergeType } from '../../resources/schema-types.ts';
import { asMember, type FieldSet, MEMBER, type MutableFieldSet, NOTHING } from './field-set.ts';
import { fieldType, isDeclared, nodeOf } from './ownership.ts';
import { fieldStep, itemStep, valueStep } from './path-element.ts';

export type Comparison = {
  /** Fields that are new or have another value. */
  readonly changed: FieldSet;
  /** The topmost removed fields; all fields below are removed with them. */
  readonly removed: FieldSet;
};

type Json = Readonly<Record<string, unknown>>;

/** Compares two objects of one type. Null equals absent. */
export function* compare(type: MergeType, before: object, after: object): Steps<Comparison> {
  const found = yield* compareObjects(type, before as Json, after as Json);
  return { changed: found?.changed ?? NOTHING, removed: found?.removed ?? NOTHING };
}

/**
 * Differences below one node. Not allocated without a difference, which is by far the most common
 * case.
 */
class Difference {
  changed: MutableFieldSet | undefined;
  removed: MutableFieldSet | undefined;

  change(step: string, node: FieldSet): void {
    this.changed ??= {};
    this.changed[step] = node;
  }

  remove(step: string, node: FieldSet): void {
    this.removed ??= {};
    this.removed[step] = node;
  }

  /** Adds a difference at a path element. */
  add(step: string, below: Difference | 'whole'): void {
    if (below === 'whole') {
      this.change(step, MEMBER);
      return;
    }
    if (below.changed !== undefined) this.change(step, below.changed);
    if (below.removed !== undefined) this.remove(step, below.removed);
  }
}

/** `whole`: the value differs as a whole. */
function* compareValues(
  type: MergeType,
  before: unknown,
  after: unknown,
): Steps<Difference | 'whole' | undefined> {
  if (before === after) return undefined;
  if (type.shape === 'object' || type.shape === 'open') {
    if (isRecord(before) && isRecord(after)) return yield* compareObjects(type, before, after);
  } else if (type.shape !== 'leaf' && Array.isArray(before) && Array.isArray(after)) {
    return type.shape === 'set'
      ? yield* compareSets(before, after)
      : yield* compareKeyed(type, before, after);
  }
  return sameJson(before, after) ? undefined : 'whole';
}

function* compareObjects(
  type: MergeType,
  before: Json,
  after: Json,
): Steps<Difference | undefined> {
  let found: Difference | undefined;
  for (const key in after) {
    if (endsStep()) yield;
    const now = after[key];
    const old = before[key];
    if (old === now || isAbsent(now)) continue;
    const inner = fieldType(type, key);
    if (!isAbsent(old)) {
      const below = yield* compareValues(inner, old, now);
      if (below === undefined) continue;
      found ??= new Difference();
      found.add(fieldStep(key), below);
      continue;
    }
    const node = yield* nodeOf(inner, now);
    if (node === undefined) continue;
    found ??= new Difference();
    found.change(fieldStep(key), isDeclared(type, key) ? node : asMember(node));
  }
  for (const key in before) {
    if (endsStep()) yield;
    if (!isAbsent(after[key]) || isAbsent(before[key])) continue;
    found ??= new Difference();
    found.remove(fieldStep(key), MEMBER);
  }
  return found;
}

/** Safe for keys with a meaning in JavaScript: a label may be named `constructor`. */
function isAbsent(value: unknown): boolean {
  if (value === undefined || value === null) return true;
  return typeof value === 'function' || value === Object.prototype;
}

function* compareSets(
  before: readonly unknown[],
  after: readonly unknown[],
): Steps<Difference | undefined> {
  if (sameJson(before, after)) return undefined;
  const found = new Difference();
  const old = yield* stepsOf(before);
  const now = yield* stepsOf(after);
  for (const step of now) {
    if (endsStep()) yield;
    if (!old.has(step)) found.change(step, MEMBER);
  }
  for (const step of old) {
    if (endsStep()) yield;
    if (!now.has(step)) found.remove(step, MEMBER);
  }
  return found;
}

function* stepsOf(list: readonly unknown[]): Steps<Set<string>> {
  const steps = new Set<string>();
  for (const item of list) {
    if (endsStep()) yield;
    steps.add(valueStep(item));
  }
  return steps;
}

function* compareKeyed(
  type: KeyedMerge,
  before: readonly unknown[],
  after: readonly unknown[],
): Steps<Difference | undefined> {
  // Most writes do not move items: no index is needed then.
  if (!isAligned(type, before, after)) return yield* compareByKey(type, before, after);
  let found: Difference | undefined;
  for (let at = 0; at < after.length; at++) {
    const below = yield* compareValues(type.items, before[at], after[at]);
    if (below === undefined) continue;
    found ??= new Difference();
    found.add(itemStep(type, after[at]) ?? '', below);
  }
  return found;
}

/** True if both lists have the same keys at the same positions. */
function isAligned(
  { keys }: KeyedMerge,
  before: readonly unknown[],
  after: readonly unknown[],
): boolean {
  if (before.length !== after.length) return false;
  for (let at = 0; at < after.length; at++) {
    const old = before[at];
    const now = after[at];
    if (!isRecord(old) || !isRecord(now)) return false;
    for (const key of keys) if (old[key] !== now[key] || now[key] === undefined) return false;
  }
  return true;
}

function* compareByKey(
  type: KeyedMerge,
  before: readonly unknown[],
  after: readonly unknown[],
): Steps<Difference> {
  const found = new Difference();
  const old = yield* itemsByStep(type, before);
  const now = yield* itemsByStep(type, after);
  for (const [step, items] of now) {
    if (endsStep()) yield;
    const were = old.get(step);
    if (were === undefined) {
      found.change(step, asMember((yield* nodeOf(type.items, items[0])) ?? MEMBER));
      continue;
    }
    // Stored lists may contain a key twice; such items have no fields of their own.
    const isTwice = were.length > 1 || items.length > 1;
    const below = isTwice
      ? yield* compareValues(LEAF, were, items)
      : yield* compareValues(type.items, were[0], items[0]);
    if (below !== undefined) found.add(step, below);
  }
  for (const step of old.keys()) {
    if (endsStep()) yield;
    if (!now.has(step)) found.remove(step, MEMBER);
  }
  return found;
}

/** Items by key. Those without a key cannot be identified, nor owned. */
function* itemsByStep(
  type: KeyedMerge,
  list: readonly unknown[],
): Steps<ReadonlyMap<string, readonly unknown[]>> {
  const found = new Map<string, unknown[]>();
  for (const item of list) {
    if (endsStep()) yield;
    const step = itemStep(type, item);
    if (step === undefined) continue;
    const same = found.get(step);
    if (same === undefined) found.set(step, [item]);
    else same.push(item);
  }
  return found;
}
