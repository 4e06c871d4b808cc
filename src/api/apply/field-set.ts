/**
 * Field sets in the form of managedFields (FieldsV1): a tree of path elements (path-element.ts). A
 * node without children is a member; one with children is a member if it also has `.`. The empty
 * tree as a whole is the empty set.
 *
 * Trees are immutable: they belong to stored objects. Operations share unchanged parts, so `result
 * === set` means that nothing changed. Even `isBare` is slow on a large node, because V8 lists all
 * keys before a `for...in` loop starts. The generators therefore yield between such tests.
 */

import { endsStep, type Steps } from '../../lib/event-loop/time-budget.ts';

export type FieldSet = { readonly [step: string]: FieldSet };
/** A set under construction. */
export type MutableFieldSet = { [step: string]: FieldSet };

const SELF = '.';

/** A member without members below it. */
export const MEMBER: FieldSet = {};
/** The empty set. */
export const NOTHING: FieldSet = {};

/** True for the empty set; for a node below the root: a member without children. */
export function isBare(set: FieldSet): boolean {
  for (const _ in set) return false;
  return true;
}

/** True if the node itself is a member, not only nodes below it. */
export function isMember(node: FieldSet): boolean {
  return node[SELF] !== undefined || isBare(node);
}

/** `node` as a member besides its children. */
export function asMember(node: FieldSet): FieldSet {
  return isMember(node) ? node : { [SELF]: MEMBER, ...node };
}

/** The union of two sets. */
export function* union(a: FieldSet, b: FieldSet): Steps<FieldSet> {
  if (a === b || isBare(b)) return a;
  yield;
  let result: MutableFieldSet | undefined;
  for (const step in b) {
    if (endsStep()) yield;
    const theirs = b[step] as FieldSet;
    const ours = a[step];
    const both = ours === undefined ? theirs : yield* unionOfNodes(ours, theirs);
    if (both === ours) continue;
    result ??= yield* copyOf(a);
    result[step] = both;
  }
  return result ?? a;
}

function* unionOfNodes(a: FieldSet, b: FieldSet): Steps<FieldSet> {
  if (isBare(a)) return asMember(b);
  yield;
  if (isBare(b)) return asMember(a);
  yield;
  return yield* union(a, b);
}

/** `a` without the members of `b`. Members below a member of `b` stay. */
export function difference(a: FieldSet, b: FieldSet): Steps<FieldSet> {
  return without(a, b, differenceOfNodes);
}

function* differenceOfNodes(node: FieldSet, other: FieldSet): Steps<FieldSet | undefined> {
  const was = isMember(node);
  yield;
  const stays = was && !isMember(other);
  const children = yield* childrenOf(node);
  const rest = yield* difference(children, yield* childrenOf(other));
  if (rest === children && stays === was) return node;
  if (isBare(rest)) return stays ? MEMBER : undefined;
  return stays ? asMember(rest) : rest;
}

/** `a` without the members of `b` and everything below them. */
export function outside(a: FieldSet, b: FieldSet): Steps<FieldSet> {
  return without(a, b, outsideOfNodes);
}

function* outsideOfNodes(node: FieldSet, other: FieldSet): Steps<FieldSet | undefined> {
  if (isMember(other)) return undefined;
  yield;
  const rest = yield* outside(node, other);
  if (rest === node) return node;
  if (isBare(yield* childrenOf(rest))) return isMember(node) ? MEMBER : undefined;
  return rest;
}

/** The intersection of two sets. */
export function* intersection(a: FieldSet, b: FieldSet): Steps<FieldSet> {
  const result: MutableFieldSet = {};
  for (const step in b) {
    if (endsStep()) yield;
    const ours = a[step];
    if (ours === undefined || step === SELF) continue;
    const theirs = b[step] as FieldSet;
    const below = yield* intersection(ours, theirs);
    if (isMember(ours) && isMember(theirs)) result[step] = isBare(below) ? MEMBER : asMember(below);
    else if (!isBare(below)) result[step] = below;
  }
  return result;
}

/** Every member as its path elements, parents first. */
export function* members(set: FieldSet, above: readonly string[] = []): Generator<string[]> {
  for (const step in set) {
    if (step === SELF) continue;
    const node = set[step] as FieldSet;
    const path = [...above, step];
    if (isMember(node)) yield path;
    yield* members(node, path);
  }
}

/** Replaces the nodes of `a` that `b` has as well by the result of `reduce`. */
function* without(
  a: FieldSet,
  b: FieldSet,
  reduce: (node: FieldSet, other: FieldSet) => Steps<FieldSet | undefined>,
): Steps<FieldSet> {
  let result: MutableFieldSet | undefined;
  for (const step in b) {
    if (endsStep()) yield;
    const node = a[step];
    if (node === undefined || step === SELF) continue;
    const rest = yield* reduce(node, b[step] as FieldSet);
    if (rest === node) continue;
    result ??= yield* copyOf(a);
    if (rest === undefined) delete result[step];
    else result[step] = rest;
  }
  return result ?? a;
}

function* childrenOf(node: FieldSet): Steps<FieldSet> {
  if (node[SELF] === undefined) return node;
  const children = yield* copyOf(node, SELF);
  return children;
}

function* copyOf(node: FieldSet, except?: string): Steps<MutableFieldSet> {
  yield;
  const copy: MutableFieldSet = {};
  for (const step in node) {
    if (endsStep()) yield;
    if (step !== except) copy[step] = node[step] as FieldSet;
  }
  return copy;
}
