/**
 * Idempotent writes for level-triggered controllers: an unchanged status is not written, a create
 * tolerates an existing object, and a delete a missing one.
 */

import { isAlreadyExists, isNotFound } from '../../src/client/errors.ts';
import type {
  Client,
  ClientDeleteOptions,
  KindMap,
  KindName,
  ObjectKey,
} from '../../src/client/types.ts';
import { withSortedKeys } from '../../src/lib/exact-json.ts';
import { sameJson } from '../../src/resources/common/equality.ts';
import { BOUND_BY_CONTROLLER } from '../../src/resources/core/volumes/storage.ts';
import type { KubeObject } from '../../src/resources/types.ts';
import type { PersistentVolume, PersistentVolumeClaim } from './kinds.ts';
import { isReservedFor } from './volume-matching.ts';

/** True when two plain values are equal, whatever the order of their keys; absent, undefined and null are alike. */
export function sameStatus(a: unknown, b: unknown): boolean {
  return sameJson(a, b);
}

/** The type of the status of a kind's objects. */
export type StatusOf<K extends KindName> = KindMap[K] extends { readonly status?: infer S }
  ? S
  : never;

/**
 * Writes `status` unless the object has it already, and resolves with whether it wrote. Rejects with
 * a conflict if the object has changed. For a custom kind the account must be allowed to
 * watch CustomResourceDefinitions, since not every definition has the status subresource.
 */
export async function writeStatus<K extends KindName>(
  client: Client,
  kind: K,
  object: KindMap[K],
  status: StatusOf<K>,
): Promise<boolean> {
  if (sameStatus((object as { readonly status?: unknown }).status, status)) return false;
  const versions = kind.includes('.')
    ? client.definitionOutlines().get({ name: kind })?.spec.versions
    : undefined;
  const isWhole = versions?.every(({ subresources }) => subresources?.status === undefined);
  await client[isWhole ? 'update' : 'updateStatus'](kind, { ...object, status });
  return true;
}

/** JSON with sorted keys: equal values have equal texts. */
export function canonicalJson(value: unknown): string {
  return JSON.stringify(value, withSortedKeys);
}

/** Resolves with undefined instead of rejecting with NotFound. */
export function ifFound<T>(call: Promise<T>): Promise<T | undefined> {
  return call.catch((error: unknown) => (isNotFound(error) ? undefined : Promise.reject(error)));
}

/** A linearizable read, after which the informers are at least as new. Undefined if not found. */
export function getIfPresent<K extends KindName>(
  client: Client,
  kind: K,
  { namespace, name }: ObjectKey,
): Promise<KindMap[K] | undefined> {
  return ifFound(client.get(kind, { namespace, name }));
}

/** Creates the object. It is not an error if an object of that name already exists. */
export async function createUnlessPresent<K extends KindName>(
  client: Client,
  kind: K,
  object: KindMap[K],
): Promise<void> {
  await client.create(kind, object).catch((error: unknown) => {
    if (!isAlreadyExists(error)) throw error;
  });
}

/**
 * Deletes exactly the given object (its uid is a precondition). Returns false if it was missing; a
 * successor with the same name is left alone and reported as a conflict.
 */
export async function deleteIfPresent<K extends KindName>(
  client: Client,
  kind: K,
  object: Pick<KubeObject, 'metadata'>,
  options: ClientDeleteOptions = {},
): Promise<boolean> {
  const { namespace, name, uid } = object.metadata;
  const key = namespace === undefined ? { name } : { namespace, name };
  const preconditions = { ...(uid === undefined ? {} : { uid }), ...options.preconditions };
  try {
    await client.delete(kind, key, { ...options, preconditions });
    return true;
  } catch (error) {
    if (isNotFound(error)) return false;
    throw error;
  }
}

/**
 * Reserves a volume for a claim: the first write of the binder, and of the scheduler when it
 * chooses a volume for a claim that waited for its first consumer. Sets the volume's claimRef,
 * including the uid. Rejects with a conflict if the volume has changed in the meantime: another
 * claim may have taken it.
 */
export async function reserveVolume(
  client: Client,
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
): Promise<PersistentVolume> {
  const { namespace, name, uid, resourceVersion } = claim.metadata;
  const { claimRef } = volume.spec;
  if (claimRef !== undefined && claimRef.uid === uid) return volume;
  const chosen = isReservedFor(volume, claim)
    ? {}
    : { annotations: { [BOUND_BY_CONTROLLER]: 'yes' } };
  const reference = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace, name, uid };
  const body = {
    metadata: { resourceVersion: volume.metadata.resourceVersion, ...chosen },
    spec: { claimRef: { ...reference, resourceVersion } },
  };
  const key = { name: volume.metadata.name };
  return await client.patch('PersistentVolume', key, { type: 'merge', body });
}
