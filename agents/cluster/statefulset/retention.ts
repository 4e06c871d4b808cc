/**
 * persistentVolumeClaimRetentionPolicy as ownerReferences. The controller deletes no claim: it
 * names the set or a scaled-down pod as the owner, and the garbage collector does the rest. Pure.
 */

import type { OwnerReference } from '../../../src/resources/types.ts';
import type { PersistentVolumeClaim, Pod, StatefulSet } from '../../common/kinds.ts';
import { controllerReference } from '../../common/owners.ts';
import { isSurplus, ordinalOf } from './identity.ts';

export type Retention = {
  readonly owners: readonly OwnerReference[];
  /** True if the policy is ignored, because the claim has another controller. */
  readonly hasConflict: boolean;
};

/** The owners that a claim of `pod` needs. */
export function decideOwners(claim: PersistentVolumeClaim, set: StatefulSet, pod: Pod): Retention {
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
  if (whenScaled === 'Delete' && isSurplus(set, ordinalOf(set, pod.metadata.name))) {
    return { owners: [...others, ofPod], hasConflict: false };
  }
  return { owners: whenDeleted === 'Delete' ? [...others, ofSet] : others, hasConflict: false };
}

/**
 * The owners that a claim without a pod needs. It gets no new owner, since the set may never have
 * used it. It loses the set as its owner if the policy is back at Retain.
 */
export function decideIdleOwners(claim: PersistentVolumeClaim, set: StatefulSet): Retention {
  const { ownerReferences: present = [] } = claim.metadata;
  const isRetained = set.spec.persistentVolumeClaimRetentionPolicy?.whenDeleted !== 'Delete';
  const owners = isRetained ? present.filter(({ uid }) => uid !== set.metadata.uid) : present;
  return { owners, hasConflict: false };
}
