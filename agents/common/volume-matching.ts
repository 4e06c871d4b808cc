/**
 * Matching of volumes and claims: the rule that the volume binder and the scheduler share. Pure.
 */

import { matchesLabelSelector } from '../../src/resources/common/labels.ts';
import { compareQuantities, quantityOf } from '../../src/resources/common/quantity.ts';
import { requestedStorage, storageClassOf } from '../../src/resources/core/volumes/storage.ts';
import type { Node, PersistentVolume, PersistentVolumeClaim, StorageClass } from './kinds.ts';
import { matchesNodeSelector } from './node-selectors.ts';

export type MatchOptions = {
  /** The node that must be able to use the volume. Absent: any. */
  readonly node?: Node;
  /**
   * The claim waits for its first consumer: without a node it only matches a volume that is
   * reserved for it.
   */
  readonly delayed?: boolean;
  /** Names of volumes that are taken. */
  readonly taken?: ReadonlySet<string>;
};

/**
 * The smallest of `volumes` that satisfies the claim. One that is reserved for the claim takes
 * precedence, whatever its class and labels, and excludes all others if `node` cannot use it.
 */
export function findVolume(
  claim: PersistentVolumeClaim,
  volumes: Iterable<PersistentVolume>,
  { node, delayed = false, taken }: MatchOptions = {},
): PersistentVolume | undefined {
  let best: PersistentVolume | undefined;
  for (const volume of volumes) {
    if (taken?.has(volume.metadata.name) || volume.metadata.deletionTimestamp !== undefined) {
      continue;
    }
    const reserved = isReservedFor(volume, claim);
    if (volume.spec.claimRef !== undefined && !reserved) continue;
    const { size, mode, access, attributes } = findMismatches(volume, claim);
    if (size || mode || access || attributes) continue;
    const reachable = node === undefined || reaches(volume, node);
    if (reserved) return reachable ? volume : undefined;
    if (!reachable || (delayed && node === undefined)) continue;
    if (volume.status?.phase !== 'Available' || !isAsked(volume, claim)) continue;
    if (best === undefined || isBetter(volume, best)) best = volume;
  }
  return best;
}

/**
 * Why a claim cannot be bound to the volume in its volumeName, with upstream's message; undefined
 * if it can.
 */
export function whyMismatched(
  volume: PersistentVolume,
  claim: PersistentVolumeClaim,
): string | undefined {
  const { size, mode, access, attributes } = findMismatches(volume, claim);
  if (size) return 'requested PV is too small';
  if ((storageClassOf(volume) ?? '') !== (storageClassOf(claim) ?? '')) {
    return 'storageClassName does not match';
  }
  if (attributes) return 'volumeAttributesClassName does not match';
  if (mode) return 'incompatible volumeMode';
  return access ? 'incompatible accessMode' : undefined;
}

/**
 * True if a volume's claimRef refers to this claim; without a uid, it refers to any claim with the
 * name.
 */
export function isReservedFor(
  { spec: { claimRef } }: PersistentVolume,
  { metadata }: PersistentVolumeClaim,
): boolean {
  if (claimRef?.name !== metadata.name || claimRef.namespace !== metadata.namespace) return false;
  return (claimRef.uid ?? '') === '' || claimRef.uid === metadata.uid;
}

/** True if the volume's node affinity matches the node. */
export function reaches({ spec }: PersistentVolume, node: Node): boolean {
  const required = spec.nodeAffinity?.required;
  return required === undefined || matchesNodeSelector(required, node);
}

/** True if the class has volumeBindingMode WaitForFirstConsumer. */
export function isDelayed(storageClass: StorageClass | undefined): boolean {
  return storageClass?.volumeBindingMode === 'WaitForFirstConsumer';
}

function findMismatches(volume: PersistentVolume, claim: PersistentVolumeClaim) {
  const modes = volume.spec.accessModes ?? [];
  return {
    size: compareQuantities(capacityOf(volume), requestedStorage(claim)) < 0,
    mode: (volume.spec.volumeMode ?? 'Filesystem') !== (claim.spec.volumeMode ?? 'Filesystem'),
    attributes:
      (volume.spec.volumeAttributesClassName ?? '') !==
      (claim.spec.volumeAttributesClassName ?? ''),
    access: (claim.spec.accessModes ?? []).some((mode) => !modes.includes(mode)),
  };
}

function isAsked(volume: PersistentVolume, { metadata, spec }: PersistentVolumeClaim): boolean {
  const { selector } = spec;
  if (selector !== undefined && !matchesLabelSelector(selector, volume.metadata.labels ?? {})) {
    return false;
  }
  return (storageClassOf(volume) ?? '') === (storageClassOf({ metadata, spec }) ?? '');
}

/** Smaller is better; names break ties, so that all callers choose alike. */
function isBetter(volume: PersistentVolume, best: PersistentVolume): boolean {
  const difference = compareQuantities(capacityOf(volume), capacityOf(best));
  return difference < 0 || (difference === 0 && volume.metadata.name < best.metadata.name);
}

function capacityOf({ spec }: PersistentVolume) {
  return quantityOf(spec.capacity?.['storage']);
}
