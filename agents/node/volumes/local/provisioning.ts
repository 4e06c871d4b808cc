/** Decides which volumes a node provisions and reclaims, and builds their objects. Pure. */

import { formatQuantity, quantityFromUnits } from '../../../../src/resources/common/quantity.ts';
import {
  affinityTo,
  isFullyBound,
  LOCAL_PROVISIONER,
  nodeOfLocalVolume,
  PROVISIONED_BY,
  PROVISIONER_FINALIZER,
  requestedStorage,
  SELECTED_NODE,
  STORAGE_PROVISIONER,
} from '../../../../src/resources/core/volumes/storage.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../../../src/resources/generated/kinds.ts';
import { enforcesSize, sizedSpecFor } from '../../../../src/resources/storage/sized-local.ts';

/** True if the claim waits for this node to provision its volume. */
export function needsProvisioning(claim: PersistentVolumeClaim, node: string): boolean {
  const { annotations = {}, deletionTimestamp } = claim.metadata;
  if (deletionTimestamp !== undefined || isFullyBound(claim) || claim.spec.volumeName) return false;
  return (
    annotations[STORAGE_PROVISIONER] === LOCAL_PROVISIONER && annotations[SELECTED_NODE] === node
  );
}

/** The name of a claim's volume; the same on every node, so that there is never a second one. */
export function volumeNameOf({ metadata }: Pick<PersistentVolumeClaim, 'metadata'>): string {
  return `pvc-${metadata.uid}`;
}

const NAME = /^pvc-[0-9a-f-]{1,64}$/;

/**
 * True for names from `volumeNameOf`. Other volumes are not this provisioner's, whatever their
 * annotations.
 */
export function isOwnName(name: string): boolean {
  return NAME.test(name);
}

/** The PersistentVolume for a directory at `path` on `node`, pre-bound to the claim. */
export function volumeFor(
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  { node, path }: { readonly node: string; readonly path: string },
): PersistentVolume {
  const { namespace, name, uid, resourceVersion } = claim.metadata;
  const reference = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace, name, uid };
  const sized = enforcesSize(storageClass) ? sizedSpecFor(claim, storageClass) : undefined;
  return {
    metadata: {
      name: volumeNameOf(claim),
      annotations: { [PROVISIONED_BY]: LOCAL_PROVISIONER },
      finalizers: [PROVISIONER_FINALIZER],
    },
    spec: {
      accessModes: claim.spec.accessModes,
      capacity: {
        storage: sized ? storageText(sized.sizeBytes) : formatQuantity(requestedStorage(claim)),
      },
      claimRef: { ...reference, resourceVersion },
      local: { path, ...(sized && { fsType: sized.fsType }) },
      nodeAffinity: affinityTo(node),
      persistentVolumeReclaimPolicy: storageClass.reclaimPolicy ?? 'Delete',
      storageClassName: storageClass.metadata.name,
      volumeMode: 'Filesystem',
    },
  };
}

/** Bytes as a quantity, such as 300Mi. */
export function storageText(bytes: number): string {
  return formatQuantity(quantityFromUnits(bytes, 'BinarySI'));
}

/** `delete` deletes data and object, `retain` only the object, `keep` neither. */
export function decideReclaim(
  volume: PersistentVolume,
  node: string,
): 'keep' | 'delete' | 'retain' {
  if (nodeOfLocalVolume(volume) !== node || !isOwnName(volume.metadata.name)) return 'keep';
  const { phase = 'Pending' } = volume.status ?? {};
  const isDeleted = volume.metadata.deletionTimestamp !== undefined;
  // Removing the uid from `claimRef` offers a released volume to another claim. The phase may still
  // say Released then.
  const isOffered = !volume.spec.claimRef?.uid;
  const isReleased = (phase === 'Released' || phase === 'Failed') && !isOffered;
  // A deleted volume stays while it is bound.
  if (phase === 'Bound' || !(isDeleted || isReleased)) return 'keep';
  if (volume.spec.persistentVolumeReclaimPolicy === 'Delete') return 'delete';
  return isDeleted ? 'retain' : 'keep';
}

/** True for a volume of this node whose data has to be in its place. */
export function needsData(volume: PersistentVolume | undefined, node: string): boolean {
  if (volume === undefined || nodeOfLocalVolume(volume) !== node) return false;
  return isOwnName(volume.metadata.name) && decideReclaim(volume, node) === 'keep';
}
