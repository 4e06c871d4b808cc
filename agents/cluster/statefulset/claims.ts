/**
 * PersistentVolumeClaims of a StatefulSet's pods: created before the pod, and given the owners that
 * persistentVolumeClaimRetentionPolicy asks for. `retention.ts` says why some are deleted here.
 */

import type { Client } from '../../../src/client/types.ts';
import type { PersistentVolumeClaim, Pod, StatefulSet } from '../../common/kinds.ts';
import { createUnlessPresent, deleteIfPresent, ifFound, sameStatus } from '../../common/writes.ts';
import type { ControllerContext } from '../common/controller.ts';
import { claimsOf, isSurplus, ordinalOf, ownerOf } from './identity.ts';
import {
  decideIdleOwners,
  decideOwners,
  isAnnotatedBy,
  isDue,
  isOwnedBy,
  losesClaims,
  type Retention,
  SCALED_DOWN_BY,
} from './retention.ts';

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
 * True if a claim of the missing pod with this ordinal still belongs to the pod that a scale-down
 * removed. The garbage collector is about to delete that claim, so no new pod may use it.
 */
export function hasCondemnedClaim(client: Client, set: StatefulSet, ordinal: number): boolean {
  const podName = `${set.metadata.name}-${ordinal}`;
  return claimsOf(set, ordinal).some(({ claim }) => {
    const { namespace, name } = claim.metadata;
    const present = client.informer('PersistentVolumeClaim').get({ namespace, name });
    const owners = present?.metadata.ownerReferences ?? [];
    return owners.some((owner) => owner.kind === 'Pod' && owner.name === podName);
  });
}

/** True if a scale-down has made one of these pods the owner of its claim. */
export function ownsAnyClaim(client: Client, set: StatefulSet, pods: readonly Pod[]): boolean {
  if (set.spec.persistentVolumeClaimRetentionPolicy?.whenScaled !== 'Delete') return false;
  return pods.some((pod) => {
    const ordinal = ordinalOf(set, pod.metadata.name);
    if (ordinal === undefined || !isSurplus(set, ordinal)) return false;
    return claimsOf(set, ordinal).some(({ claim }) => {
      const present = client.informer('PersistentVolumeClaim').get(claim.metadata);
      return present !== undefined && isOwnedBy(present, pod);
    });
  });
}

type ClaimInputs = {
  readonly pods: readonly Pod[];
  /** The claims of surplus pods are given up only if this is true. */
  readonly mayShrink: boolean;
  /** Called only during a scale-down, because it reads every Node. */
  readonly mayOldReleaseLead: () => boolean;
};

/** Recreates a deleted claim of an unscheduled pod, and applies the set's retention policy. */
export async function reconcileClaims(
  { client, events }: Pick<ControllerContext, 'client' | 'events'>,
  set: StatefulSet,
  { pods, mayShrink, mayOldReleaseLead }: ClaimInputs,
): Promise<void> {
  if ((set.spec.volumeClaimTemplates ?? []).length === 0) return;
  const byOrdinal = new Map<number, Pod>();
  for (const pod of pods) {
    const ordinal = ordinalOf(set, pod.metadata.name);
    if (ordinal === undefined) continue;
    byOrdinal.set(ordinal, pod);
    const isStaying = pod.metadata.deletionTimestamp === undefined && !isSurplus(set, ordinal);
    // A scheduled pod needs the claim that it has; a new one would not restore its data.
    if (!pod.spec.nodeName && isStaying) await makeClaims(client, set, ordinal);
  }
  const isShrinking = byOrdinal.keys().some((ordinal) => losesClaims(set, ordinal));
  const scaleDown = { mayShrink, mayOldReleaseLead: isShrinking && mayOldReleaseLead() };
  for (const { claim, ordinal } of presentClaims(client, set)) {
    const pod = byOrdinal.get(ordinal);
    const retention =
      pod === undefined
        ? decideIdleOwners(claim, set, ordinal)
        : decideOwners(claim, set, { pod, ...scaleDown });
    if (retention.hasConflict) {
      const text = `The retention policy is ignored for PersistentVolumeClaim ${claim.metadata.name}, which has another controller in its ownerReferences`;
      events.event(ownerOf(set), 'Warning', 'ConflictingController', text);
    }
    await writeRetention(client, set, { claim, retention });
  }
}

/**
 * Deletes the claims with the annotation SCALED_DOWN_BY whose pods are gone. Tries all of them, and
 * then rejects if a deletion has failed.
 */
export async function deleteScaledDownClaims(client: Client, seen: StatefulSet): Promise<void> {
  if (seen.spec.persistentVolumeClaimRetentionPolicy?.whenScaled !== 'Delete') return;
  const errors: unknown[] = [];
  for (const { claim, ordinal } of presentClaims(client, seen)) {
    const { namespace, resourceVersion, deletionTimestamp } = claim.metadata;
    if (!isAnnotatedBy(claim, seen) || deletionTimestamp !== undefined) continue;
    // The set may have been scaled up or changed to Retain during the previous write.
    const set = client.informer('StatefulSet').get(seen.metadata);
    if (set === undefined || !isDue(claim, set, ordinal)) continue;
    // The pod is found by its name, because it may have left the set by a change of its labels.
    if (client.informer('Pod').get({ namespace, name: `${set.metadata.name}-${ordinal}` }))
      continue;
    const preconditions = resourceVersion === undefined ? {} : { resourceVersion };
    await deleteIfPresent(client, 'PersistentVolumeClaim', claim, { preconditions }).catch(
      (error: unknown) => errors.push(error),
    );
  }
  if (errors.length > 0) throw errors[0];
}

async function writeRetention(
  client: Client,
  set: StatefulSet,
  { claim, retention }: { readonly claim: PersistentVolumeClaim; readonly retention: Retention },
): Promise<void> {
  const { owners, isAnnotated = false } = retention;
  const { namespace, name, uid, resourceVersion, ownerReferences = [] } = claim.metadata;
  const hasOwners =
    owners.length === ownerReferences.length &&
    owners.every((owner) => ownerReferences.some((other) => sameStatus(owner, other)));
  const isAnnotationRight = isAnnotated === isAnnotatedBy(claim, set);
  if (hasOwners && isAnnotationRight) return;
  const annotations = { [SCALED_DOWN_BY]: isAnnotated ? set.metadata.uid : null };
  const metadata = { uid, resourceVersion, ownerReferences: owners };
  const body = { metadata: isAnnotationRight ? metadata : { ...metadata, annotations } };
  await ifFound(
    client.patch('PersistentVolumeClaim', { namespace, name }, { type: 'merge', body }),
  );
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
