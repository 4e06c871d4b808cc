/**
 * PersistentVolumeClaims of a StatefulSet's pods: created before the pod, and deleted by
 * persistentVolumeClaimRetentionPolicy.
 */

import type { Client } from '../../../src/client/types.ts';
import type { PersistentVolumeClaim, Pod, StatefulSet } from '../../common/kinds.ts';
import { createUnlessPresent, deleteIfPresent } from '../../common/writes.ts';
import { claimsOf, ordinalOf } from './identity.ts';

type Owners = PersistentVolumeClaim['metadata']['ownerReferences'];

/**
 * Creates the missing claims of the pod with this ordinal. They are kept when the pod is replaced.
 */
export async function makeClaims(client: Client, set: StatefulSet, ordinal: number): Promise<void> {
  for (const { claim } of claimsOf(set, ordinal)) {
    const { namespace, name } = claim.metadata;
    if (client.informer('PersistentVolumeClaim').get({ namespace, name })) continue;
    await createUnlessPresent(client, 'PersistentVolumeClaim', claim);
  }
}

/**
 * Reconciles the claims of the set: recreates a deleted claim of an unscheduled pod, sets the set
 * as owner if they are to be deleted with it, and deletes those of ordinals removed by scaling down
 * if whenScaled is Delete.
 */
export async function reconcileClaims(
  client: Client,
  set: StatefulSet,
  pods: readonly Pod[],
): Promise<void> {
  if ((set.spec.volumeClaimTemplates ?? []).length === 0) return;
  const present = new Set<number>();
  for (const { metadata, spec } of pods) {
    const ordinal = ordinalOf(set, metadata.name);
    if (ordinal === undefined) continue;
    present.add(ordinal);
    // A scheduled pod needs the claim that it has; a new one would not restore its data.
    if (!spec.nodeName && metadata.deletionTimestamp === undefined) {
      await makeClaims(client, set, ordinal);
    }
  }
  for (const { claim, ordinal } of presentClaims(client, set)) {
    if (isSurplus(set, ordinal) && !present.has(ordinal)) {
      const { whenScaled, whenDeleted } = set.spec.persistentVolumeClaimRetentionPolicy ?? {};
      if (whenScaled === 'Delete') {
        await deleteIfPresent(client, 'PersistentVolumeClaim', claim);
        continue;
      }
      // Do not add the set as the owner of a surplus claim. If whenDeleted is Retain, go on, so
      // that an existing ownerReference is removed.
      if (whenDeleted === 'Delete') continue;
    }
    const owners = ownersFor(claim, set, ordinal);
    if (owners === undefined) continue;
    const { namespace, name, uid, resourceVersion } = claim.metadata;
    const body = { metadata: { uid, resourceVersion, ownerReferences: owners } };
    const key = { namespace, name };
    await client.patch('PersistentVolumeClaim', key, { type: 'merge', body });
  }
}

/**
 * The sets that a claim may belong to by its name: `<template>-<set>-<ordinal>`, where all parts
 * but the last may contain dashes.
 */
export function setsOfClaim(
  client: Client,
  { metadata }: PersistentVolumeClaim,
): readonly StatefulSet[] {
  const { namespace, name } = metadata;
  const sets: StatefulSet[] = [];
  const end = name.lastIndexOf('-');
  for (let dash = name.indexOf('-'); dash < end && dash >= 0; dash = name.indexOf('-', dash + 1)) {
    const key = { namespace, name: name.slice(dash + 1, end) };
    const set = client.informer('StatefulSet').get(key);
    if (set !== undefined && ordinalOfClaim(set, name) !== undefined) sets.push(set);
  }
  return sets;
}

/** Claims by their name without the ordinal. */
const CLAIM_INDEX = 'statefulset/claims';

/** Registers the index that `reconcileClaims` needs. Idempotent. */
export function addClaimIndex(client: Client): void {
  client.informer('PersistentVolumeClaim').addIndex(CLAIM_INDEX, claimIndex);
}

function claimIndex({ metadata }: PersistentVolumeClaim): readonly string[] {
  const { namespace = '', name } = metadata;
  return [`${namespace}/${name.slice(0, name.lastIndexOf('-'))}`];
}

/**
 * The ownerReferences that a claim needs, or undefined if they are up to date: the set if the claim
 * is to be deleted with it.
 */
function ownersFor(claim: PersistentVolumeClaim, set: StatefulSet, ordinal: number): Owners {
  const { uid } = set.metadata;
  const { ownerReferences = [] } = claim.metadata;
  const wanted = claimsOf(set, ordinal)[0]?.claim.metadata.ownerReferences ?? [];
  const isOwned = ownerReferences.some((owner) => owner.uid === uid);
  if (isOwned === wanted.length > 0) return undefined;
  return [...ownerReferences.filter((owner) => owner.uid !== uid), ...wanted];
}

function presentClaims(client: Client, set: StatefulSet) {
  const { namespace = '', name } = set.metadata;
  const claims = (set.spec.volumeClaimTemplates ?? []).flatMap(({ metadata }) =>
    client
      .informer('PersistentVolumeClaim')
      .byIndex(CLAIM_INDEX, `${namespace}/${metadata.name}-${name}`),
  );
  return claims.flatMap((claim) => {
    const ordinal = ordinalOfClaim(set, claim.metadata.name);
    return ordinal === undefined ? [] : [{ claim, ordinal }];
  });
}

function ordinalOfClaim(set: StatefulSet, name: string): number | undefined {
  for (const { metadata } of set.spec.volumeClaimTemplates ?? []) {
    const prefix = `${metadata.name}-`;
    const ordinal = name.startsWith(prefix) ? ordinalOf(set, name.slice(prefix.length)) : undefined;
    if (ordinal !== undefined) return ordinal;
  }
  return undefined;
}

function isSurplus({ spec }: StatefulSet, ordinal: number): boolean {
  const start = spec.ordinals?.start ?? 0;
  return ordinal < start || ordinal >= start + (spec.replicas ?? 1);
}
