/**
 * Field sets in the form of managedFields (FieldsV1): a tree of path elements (path-element.ts). A
 * node without children is a member; one with children is a member if it also has `.`. The empty
 * tree as a whole is the empty set.
 *
 * Trees are immutable: they belong to stored objects. Operations share unchanged parts, so `result
 * === set` means that nothing changed.
 */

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
export function union(a: FieldSet, b: FieldSet): FieldSet {
  if (a === b || isBare(b)) return a;
  let result: MutableFieldSet | undefined;
  for (const step in b) {
    const theirs = b[step] as FieldSet;
    const ours = a[step];
    const both = ours === undefined ? theirs : unionOfNodes(ours, theirs);
    if (both === ours) continue;
    result ??= { ...a };
    result[step] = both;
  }
  return result ?? a;
}

function unionOfNodes(a: FieldSet, b: FieldSet): FieldSet {
  if (isBare(a)) return asMember(b);
  if (isBare(b)) return asMember(a);
  return union(a, b);
}

/** `a` without the members of `b`. Members below a member of `b` stay. */
export function difference(a: FieldSet, b: FieldSet): FieldSet {
  return without(a, b, (node, other) => {
    const stays = isMember(node) && !isMember(other);
    const children = childrenOf(node);
    const rest = difference(children, childrenOf(other));
    if (rest === children && stays === isMember(node)) return node;
    if (isBare(rest)) return stays ? MEMBER : undefined;
    return stays ? asMember(rest) : rest;
  });
}

/** `a` without the members of `b` and everything below them. */
export function outside(a: FieldSet, b: FieldSet): FieldSet {
  return without(a, b, (node, other) => {
    if (isMember(other)) return undefined;
    const rest = outside(node, other);
    if (rest === node) return node;
    if (isBare(childrenOf(rest))) return isMember(node) ? MEMBER : undefined;
    return rest;
  });
}

/** The intersection of two sets. */
export function intersection(a: FieldSet, b: FieldSet): FieldSet {
  const result: MutableFieldSet = {};
  for (const step in b) {
    const ours = a[step];
    if (ours === undefined || step === SELF) continue;
    const theirs = b[step] as FieldSet;
    const below = intersection(ours, theirs);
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
function without(
  a: FieldSet,
  b: FieldSet,
  reduce: (node: FieldSet, other: FieldSet) => FieldSet | undefined,
): FieldSet {
  let result: MutableFieldSet | undefined;
  for (const step in b) {
    const node = a[step];
    if (node === undefined || step === SELF) continue;
    const rest = reduce(node, b[step] as FieldSet);
    if (rest === node) continue;
    result ??= { ...a };
    if (rest === undefined) delete result[step];
    else result[step] = rest;
  }
  return result ?? a;
}

function childrenOf(node: FieldSet): FieldSet {
  if (node[SELF] === undefined) return node;
  const { [SELF]: _self, ...children } = node;
  return children;
}
