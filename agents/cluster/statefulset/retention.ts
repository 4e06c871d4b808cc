/**
 * persistentVolumeClaimRetentionPolicy as ownerReferences. The controller names the set or a
 * scaled-down pod as a claim's owner, and the garbage collector does the rest. Pure.
 *
 * Release 0.5.0 does not remove the pod as an owner when the set is scaled up again, so the claim
 * would be lost at that pod's next deletion. While such a release may lead, the claim gets an
 * annotation instead, which that release ignores, and the controller deletes the claim itself.
 */

import type { OwnerReference } from '../../../src/resources/types.ts';
import type { PersistentVolumeClaim, Pod, StatefulSet } from '../../common/kinds.ts';
import { controllerReference } from '../../common/owners.ts';
import { isSurplus, ordinalOf } from './identity.ts';

/** On a claim that is deleted once its scaled-down pod is gone. The value is the set's uid. */
export const SCALED_DOWN_BY = 'skein.io/scaled-down-by';

export type Retention = {
  readonly owners: readonly OwnerReference[];
  /** True if the claim needs the annotation SCALED_DOWN_BY. Default: false. */
  readonly isAnnotated?: boolean;
  /** True if the policy is ignored, because the claim has another controller. */
  readonly hasConflict: boolean;
};

type PodInputs = {
  readonly pod: Pod;
  readonly mayShrink: boolean;
  readonly mayOldReleaseLead: boolean;
};

/** The owners that a claim of `pod` needs. */
export function decideOwners(
  claim: PersistentVolumeClaim,
  set: StatefulSet,
  { pod, mayShrink, mayOldReleaseLead }: PodInputs,
): Retention {
  const ordinal = ordinalOf(set, pod.metadata.name);
  const isScaledAway = losesClaims(set, ordinal);
  const hasBegun = isOwnedBy(claim, pod) || isAnnotatedBy(claim, set);
  if (isScaledAway && !mayShrink && !hasBegun) return decideIdleOwners(claim, set, ordinal);
  const { ownerReferences: present = [] } = claim.metadata;
  const { whenScaled, whenDeleted } = set.spec.persistentVolumeClaimRetentionPolicy ?? {};
  const ofSet = controllerReference(set, 'apps/v1', 'StatefulSet');
  const ofPod = controllerReference(pod, 'v1', 'Pod');
  const others = present.filter(({ uid }) => uid !== ofSet.uid && uid !== ofPod.uid);
  const isPredecessor = ({ kind, name }: OwnerReference) =>
    [ofSet, ofPod].some((own) => own.kind === kind && own.name === name);
  const isForeign = others.some((owner) => owner.controller === true || isPredecessor(owner));
  if (isForeign) {
    return { owners: others, hasConflict: whenScaled === 'Delete' || whenDeleted === 'Delete' };
  }
  if (isScaledAway && !mayOldReleaseLead) return { owners: [...others, ofPod], hasConflict: false };
  const owners = whenDeleted === 'Delete' ? [...others, ofSet] : others;
  return { owners, isAnnotated: isScaledAway, hasConflict: false };
}

/**
 * The owners that a claim without a pod needs. It gets no new owner, since the set may never have
 * used it. It loses the set as its owner if the policy is back at Retain. It keeps its annotation
 * only while it is due for deletion.
 */
export function decideIdleOwners(
  claim: PersistentVolumeClaim,
  set: StatefulSet,
  ordinal: number | undefined,
): Retention {
  const { ownerReferences: present = [] } = claim.metadata;
  const isRetained = set.spec.persistentVolumeClaimRetentionPolicy?.whenDeleted !== 'Delete';
  const owners = isRetained ? present.filter(({ uid }) => uid !== set.metadata.uid) : present;
  return { owners, isAnnotated: isDue(claim, set, ordinal), hasConflict: false };
}

/**
 * True if a claim without a pod is to be deleted because of its annotation. Like the garbage
 * collector, the controller keeps a claim that has another owner.
 */
export function isDue(
  claim: PersistentVolumeClaim,
  set: StatefulSet,
  ordinal: number | undefined,
): boolean {
  if (set.metadata.deletionTimestamp !== undefined) return false;
  const { ownerReferences = [] } = claim.metadata;
  const isShared = ownerReferences.some(({ uid }) => uid !== set.metadata.uid);
  return isAnnotatedBy(claim, set) && losesClaims(set, ordinal) && !isShared;
}

/** True if the claims of the pod with this ordinal are to be deleted with that pod. */
export function losesClaims(set: StatefulSet, ordinal: number | undefined): boolean {
  const { whenScaled } = set.spec.persistentVolumeClaimRetentionPolicy ?? {};
  return whenScaled === 'Delete' && isSurplus(set, ordinal);
}

/** True if the claim has the annotation SCALED_DOWN_BY of this set. */
export function isAnnotatedBy({ metadata }: PersistentVolumeClaim, set: StatefulSet): boolean {
  const uid = metadata.annotations?.[SCALED_DOWN_BY];
  return uid !== undefined && uid === set.metadata.uid;
}

/** True if the pod is among the claim's owners. */
export function isOwnedBy({ metadata }: PersistentVolumeClaim, pod: Pod): boolean {
  return (metadata.ownerReferences ?? []).some(({ uid }) => uid === pod.metadata.uid);
}
