/**
 * One change of an object as each group version sees it: managedFields entries keep the version in
 * which they were written.
 */

import type { Steps } from '../../lib/event-loop/time-budget.ts';
import { mergeTypeOf } from '../../resources/common/merge-types.ts';
import type { KubeObject, ResourceKind, ServedVersion } from '../../resources/types.ts';
import { apiVersionOf } from '../objects/encode.ts';
import { servedObject } from '../objects/versions.ts';
import { type Comparison, compare } from './compare.ts';
import { type FieldSet, isBare, MEMBER, outside } from './field-set.ts';

/** Fields that the server sets, or that identify the object: they have no owner. */
export const UNOWNED: FieldSet = {
  'f:apiVersion': MEMBER,
  'f:kind': MEMBER,
  'f:metadata': {
    'f:name': MEMBER,
    'f:namespace': MEMBER,
    'f:creationTimestamp': MEMBER,
    'f:selfLink': MEMBER,
    'f:uid': MEMBER,
    'f:generation': MEMBER,
    'f:managedFields': MEMBER,
    'f:resourceVersion': MEMBER,
  },
};

/**
 * Most objects of a kind are written with the same fields, and then share one set (ownership.ts).
 */
const ownableOf = new WeakMap<FieldSet, FieldSet>();

/** `fields` without those that cannot have an owner. */
export function* ownable(fields: FieldSet): Steps<FieldSet> {
  let own = ownableOf.get(fields);
  if (own === undefined) {
    own = yield* outside(fields, UNOWNED);
    ownableOf.set(fields, own);
  }
  return own;
}

/** The declaration of a kind's version by apiVersion; undefined if it is not served (any more). */
export function versionNamed(
  kind: ResourceKind,
  apiVersion: string,
): ResourceKind | ServedVersion | undefined {
  if (apiVersion === apiVersionOf(kind)) return kind;
  // Each version of a custom resource is a kind of its own; a field has the same path in all of
  // them.
  if (kind.custom !== undefined && apiVersion.startsWith(`${kind.group}/`)) return kind;
  return kind.served.find((served) => apiVersionOf(served) === apiVersion);
}

/**
 * Converts an object from the storage version to another; returns the object itself for the storage
 * version.
 */
export function shownIn(
  kind: ResourceKind,
  version: ResourceKind | ServedVersion,
  object: KubeObject,
): KubeObject {
  return 'toStorage' in version ? servedObject({ kind, served: version }, object) : object;
}

/** The difference between two states in the storage version, computed once for each version. */
export class Change {
  readonly #kind: ResourceKind;
  readonly #before: KubeObject;
  readonly #after: KubeObject;
  readonly #seen = new Map<string, Comparison | undefined>();

  constructor(kind: ResourceKind, before: KubeObject, after: KubeObject) {
    this.#kind = kind;
    this.#before = before;
    this.#after = after;
  }

  /** The difference in ownable fields; undefined if the version is not served. */
  *seenIn(apiVersion: string): Steps<Comparison | undefined> {
    if (!this.#seen.has(apiVersion)) this.#seen.set(apiVersion, yield* this.#compare(apiVersion));
    return this.#seen.get(apiVersion);
  }

  *#compare(apiVersion: string): Steps<Comparison | undefined> {
    const version = versionNamed(this.#kind, apiVersion);
    if (version === undefined) return undefined;
    const before = shownIn(this.#kind, version, this.#before);
    const after = shownIn(this.#kind, version, this.#after);
    const { changed, removed } = yield* compare(mergeTypeOf(version), before, after);
    return { changed: yield* ownable(changed), removed };
  }
}

/** True if no ownable field differs. */
export function isWithoutEffect({ changed, removed }: Comparison): boolean {
  return isBare(changed) && isBare(removed);
}
