/** The fields that a writer of a value owns: all that it contains, by the rules of its type. */

import { endsStep, type Steps } from '../../lib/event-loop/time-budget.ts';
import { OPEN } from '../../resources/common/merge-types.ts';
import type { MergeType } from '../../resources/schema-types.ts';
import { asMember, type FieldSet, MEMBER, type MutableFieldSet, NOTHING } from './field-set.ts';
import { orderSteps } from './order.ts';
import { fieldStep, itemStep, valueStep } from './path-element.ts';

/**
 * The fields of an object. Declared inner structures are not members: nobody owns `spec` itself,
 * only fields in it. An empty object is a member, as are the keys of a map and the items of a list.
 */
export function* fieldsOf(type: MergeType, object: object): Steps<FieldSet> {
  return (yield* nodeOf(type, object)) ?? NOTHING;
}

/** The node of a value; undefined if it contains no ownable field. */
export function* nodeOf(type: MergeType, value: unknown): Steps<FieldSet | undefined> {
  if (typeof value !== 'object' || value === null) return MEMBER;
  const names: string[] = [];
  const below: FieldSet[] = [];
  if (Array.isArray(value)) {
    if (type.shape !== 'keyed' && type.shape !== 'set') return MEMBER;
    for (const item of value) {
      if (endsStep()) yield;
      const step = type.shape === 'set' ? valueStep(item) : itemStep(type, item);
      if (step === undefined) continue;
      names.push(step);
      below.push((type.shape === 'keyed' ? yield* nodeOf(type.items, item) : undefined) ?? MEMBER);
    }
    return yield* nodeFrom(type, names, below);
  }
  if (type.shape !== 'object' && type.shape !== 'open') return MEMBER;
  let isEmpty = true;
  for (const key in value) {
    if (endsStep()) yield;
    const inner = (value as Record<string, unknown>)[key];
    if (inner === undefined) continue;
    isEmpty = false;
    const node = typeof inner === 'object' ? yield* nodeOf(fieldType(type, key), inner) : MEMBER;
    if (node === undefined) continue;
    names.push(key);
    below.push(node);
  }
  return isEmpty ? MEMBER : yield* nodeFrom(type, names, below);
}

/** The type of a field, declared or not. */
export function fieldType(type: MergeType, name: string): MergeType {
  if (type.shape !== 'object') return OPEN;
  return type.field(name) ?? type.others ?? OPEN;
}

/** True for a field that its type names. */
export function isDeclared(type: MergeType, name: string): boolean {
  return type.shape === 'object' && type.field(name) !== undefined;
}

type Made = {
  readonly names: readonly string[];
  readonly below: readonly FieldSet[];
  readonly node: FieldSet;
};

/**
 * The last node of each type. Most objects of a kind are written with the same fields, and
 * comparing nodes is cheaper than creating them.
 */
const madeLast = new WeakMap<MergeType, Made>();

function* nodeFrom(
  type: MergeType,
  names: readonly string[],
  below: readonly FieldSet[],
): Steps<FieldSet | undefined> {
  if (names.length === 0) return undefined;
  const last = madeLast.get(type);
  if (last !== undefined && isSame(last.names, names) && isSame(last.below, below)) {
    return last.node;
  }
  const isList = type.shape === 'keyed' || type.shape === 'set';
  const found = new Map<string, FieldSet>();
  for (const [at, name] of names.entries()) {
    if (endsStep()) yield;
    const inner = below[at] ?? MEMBER;
    if (isList) found.set(name, asMember(inner));
    else found.set(fieldStep(name), isDeclared(type, name) ? inner : asMember(inner));
  }
  const node: MutableFieldSet = {};
  for (const step of yield* orderSteps([...found.keys()])) {
    if (endsStep()) yield;
    node[step] = found.get(step) ?? MEMBER;
  }
  madeLast.set(type, { names, below, node });
  return node;
}

function isSame(a: readonly unknown[], b: readonly unknown[]): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}
