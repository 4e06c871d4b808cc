/**
 * The rules of garbage collection: when an object is deleted because its owners are gone, and when
 * an owner in foreground deletion is removed. Pure.
 */

import type { KubeObject, OwnerReference } from '../../../src/resources/types.ts';

export const ORPHAN = 'orphan';
export const FOREGROUND = 'foregroundDeletion';

/** The state of an owner that an object refers to. */
export type OwnerState =
  /** It exists, or its state is unknown: the object is kept. */
  | 'solid'
  /** It does not exist, or another object has its name. */
  | 'absent'
  /** It is in foreground deletion, and waits for its dependents. */
  | 'waiting';

export type OwnedDecision =
  | { readonly kind: 'keep' }
  /** Some owners exist: the references to the others are removed. */
  | { readonly kind: 'forget-owners'; readonly uids: readonly string[] }
  | { readonly kind: 'delete'; readonly policy: 'Background' | 'Foreground' | 'Orphan' }
  /**
   * A possible ownership cycle: a dependent is already in foreground deletion. Clear the object's
   * blockOwnerDeletion to break the cycle, then delete the object in the foreground.
   */
  | { readonly kind: 'delete-in-ring' };

export type OwnedInputs = {
  readonly object: KubeObject;
  readonly owners: readonly { readonly reference: OwnerReference; readonly state: OwnerState }[];
  readonly dependents: readonly KubeObject[];
};

/** Decides what happens to an object with owners. */
export function decideOwned({ object, owners, dependents }: OwnedInputs): OwnedDecision {
  if (owners.length === 0) return { kind: 'keep' };
  const dying = object.metadata.deletionTimestamp !== undefined;
  // The object is already being deleted; `decideOwner` handles its finalizers.
  if (dying) return { kind: 'keep' };
  const gone = owners.filter(({ state }) => state !== 'solid');
  if (gone.length < owners.length) {
    if (gone.length === 0) return { kind: 'keep' };
    return { kind: 'forget-owners', uids: gone.map(({ reference }) => reference.uid) };
  }
  const waitedFor = owners.some(({ state }) => state === 'waiting');
  if (waitedFor && dependents.length > 0) {
    const ring = dependents.some((dependent) => isWaiting(dependent));
    return ring ? { kind: 'delete-in-ring' } : { kind: 'delete', policy: 'Foreground' };
  }
  return { kind: 'delete', policy: policyOf(object) };
}

export type OwnerDecision =
  | { readonly kind: 'nothing' }
  /** Remove the owner from its dependents, then the finalizer from the owner. */
  | { readonly kind: 'orphan-dependents' }
  /** Dependents with blockOwnerDeletion must be deleted first. */
  | { readonly kind: 'await-dependents' }
  | { readonly kind: 'release' };

/** Decides the next step for an object with dependents that is being deleted. */
export function decideOwner(object: KubeObject, dependents: readonly KubeObject[]): OwnerDecision {
  if (object.metadata.deletionTimestamp === undefined) return { kind: 'nothing' };
  const finalizers = object.metadata.finalizers ?? [];
  if (finalizers.includes(ORPHAN)) return { kind: 'orphan-dependents' };
  if (!finalizers.includes(FOREGROUND)) return { kind: 'nothing' };
  const blocking = dependents.some((dependent) => blocks(dependent, object));
  return blocking ? { kind: 'await-dependents' } : { kind: 'release' };
}

/** True for an object in foreground deletion. */
export function isWaiting(object: KubeObject): boolean {
  return (
    object.metadata.deletionTimestamp !== undefined &&
    (object.metadata.finalizers ?? []).includes(FOREGROUND)
  );
}

/** The ownerReferences of `object` without those to `uids`. */
export function withoutOwners(object: KubeObject, uids: readonly string[]): OwnerReference[] {
  return (object.metadata.ownerReferences ?? []).filter(({ uid }) => !uids.includes(uid));
}

/** The ownerReferences of `object` without blockOwnerDeletion. */
export function unblocked(object: KubeObject): OwnerReference[] {
  return (object.metadata.ownerReferences ?? []).map((reference) => ({
    ...reference,
    blockOwnerDeletion: false,
  }));
}

function blocks(dependent: KubeObject, owner: KubeObject): boolean {
  const reference = dependent.metadata.ownerReferences?.find(
    ({ uid }) => uid === owner.metadata.uid,
  );
  return reference?.blockOwnerDeletion === true;
}

function policyOf(object: KubeObject): 'Background' | 'Foreground' | 'Orphan' {
  const finalizers = object.metadata.finalizers ?? [];
  if (finalizers.includes(ORPHAN)) return 'Orphan';
  return finalizers.includes(FOREGROUND) ? 'Foreground' : 'Background';
}

/**
 * Index of dependents by owner over all kinds, so that a deletion costs the same with ten kinds and
 * with a thousand. It holds keys only; the objects are read from the informers.
 */
export class Dependents {
  /** Most owners have a single dependent, for which a set would be wasteful. */
  readonly #byOwner = new Map<string, string | Set<string>>();

  /** Keys of the objects that refer to the owner with this uid. */
  of(uid: string): readonly string[] {
    const keys = this.#byOwner.get(uid) ?? [];
    return typeof keys === 'string' ? [keys] : [...keys];
  }

  /** Records the object with `key` as a dependent of each owner of `object`. */
  add(key: string, { metadata }: KubeObject): void {
    for (const { uid } of metadata.ownerReferences ?? []) {
      const keys = this.#byOwner.get(uid);
      if (keys === undefined || keys === key) this.#byOwner.set(uid, key);
      else if (typeof keys === 'string') this.#byOwner.set(uid, new Set([keys, key]));
      else keys.add(key);
    }
  }

  /** Removes the object with `key` from the dependents of each owner of `object`. */
  remove(key: string, { metadata }: KubeObject): void {
    for (const { uid } of metadata.ownerReferences ?? []) {
      const keys = this.#byOwner.get(uid);
      if (keys instanceof Set) keys.delete(key);
      if (keys === key || (keys instanceof Set && keys.size === 0)) this.#byOwner.delete(uid);
    }
  }
}
