/** What a new volume of a built-in provisioner needs of a node. The scheduler and the binder share it. Pure. */

import { LOCAL_PROVISIONER } from '../../../src/resources/core/volumes/storage.ts';
import { specFor } from '../../../src/resources/storage/replicated/parameters.ts';
import { REPLICATED_DRIVER } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { enforcesSize, sizedSpecFor } from '../../../src/resources/storage/sized-local.ts';
import type { Node, PersistentVolumeClaim, StorageClass } from '../../common/kinds.ts';
import { volumeSpaceOf } from '../../common/volume-space.ts';

export type VolumeNeed = {
  /** The bytes that the volume reserves on the disk; 0 for a plain directory. */
  readonly bytes: number;
  readonly isReplicated: boolean;
  /** Set if no node can create the volume: the reason. */
  readonly refusal?: string;
};

/** Upstream's message. */
export const NO_SPACE = 'node(s) did not have enough free storage';
const NO_REPORT = 'node(s) did not report their free storage (which needs release 0.4 or later)';

/**
 * What the claim's volume needs of a node. Undefined unless the class has the local or the
 * replicated provisioner.
 */
export function needOf(
  claim: PersistentVolumeClaim,
  storageClass: StorageClass | undefined,
): VolumeNeed | undefined {
  if (storageClass?.provisioner === LOCAL_PROVISIONER) {
    const bytes = enforcesSize(storageClass) ? sizedSpecFor(claim, storageClass).sizeBytes : 0;
    return { bytes, isReplicated: false };
  }
  if (storageClass?.provisioner !== REPLICATED_DRIVER) return undefined;
  const outcome = specFor(claim, storageClass);
  return outcome.kind === 'spec'
    ? { bytes: outcome.spec.sizeBytes, isReplicated: true }
    : { bytes: 0, isReplicated: true, refusal: outcome.message };
}

/**
 * Why `node` cannot create the volume, worded for the scheduler's message; undefined if it can.
 * `promisedBytes` of the node's free space are already meant for other volumes.
 */
export function whyNoRoom(need: VolumeNeed, node: Node, promisedBytes = 0): string | undefined {
  if (need.refusal !== undefined) return `node(s) could not create the volume (${need.refusal})`;
  if (need.bytes === 0) return undefined;
  const space = volumeSpaceOf(node);
  if (space === undefined) return NO_REPORT;
  if (need.isReplicated && space.lacks !== undefined) {
    return `node(s) could not hold replicated volumes (${space.lacks})`;
  }
  return space.freeBytes - promisedBytes < need.bytes ? NO_SPACE : undefined;
}

/**
 * Returns a function that gives a node's free bytes, for ranking `nodes`. A node that has not
 * reported its space counts as average, so that during an upgrade the first upgraded nodes do not
 * get all the volumes.
 */
export function freeBytesAmong(nodes: readonly Node[]): (node: Node) => number {
  const reported = nodes.flatMap((node) => volumeSpaceOf(node)?.freeBytes ?? []);
  const average = reported.reduce((sum, bytes) => sum + bytes / reported.length, 0);
  return (node) => volumeSpaceOf(node)?.freeBytes ?? average;
}

/** True if a node's new report may let it create a volume that the previous one did not. */
export function hasGainedRoom(node: Node, previous: Node): boolean {
  const [now, before] = [volumeSpaceOf(node), volumeSpaceOf(previous)];
  return now?.lacks !== before?.lacks || (now?.freeBytes ?? -1) > (before?.freeBytes ?? -1);
}
