/** ReplicatedVolume (`skein.io/v1`): which copies of a volume are in sync, and who may write. Pure. */

import type { Stored } from '../../declared/kind.ts';
import type { REPLICATED_VOLUME_KIND } from './definition.ts';

export type ReplicatedVolume = Stored<typeof REPLICATED_VOLUME_KIND>;
export type VolumeSpec = ReplicatedVolume['spec'];
export type FileSystemType = VolumeSpec['fsType'];
export type VolumeStatus = NonNullable<ReplicatedVolume['status']>;
export type Copy = VolumeStatus['copies'][number];
export type Receiver = NonNullable<Copy['receiver']>;
export type Found = NonNullable<Copy['found']>;
export type Primary = NonNullable<VolumeStatus['primary']>;
export type Scrub = NonNullable<VolumeStatus['scrub']>;
export type Generations = NonNullable<VolumeStatus['generations']>;
/** A stretch of the volume's history with one session and one set of links. */
export type Branch = Generations['branches'][number];
/** A point in the volume's history. The primary writes it into the volume, and so to every copy. */
export type Generation = Omit<PlacedGeneration, 'offset'>;
/**
 * A generation with `offset`, the position in bytes of the block that holds it in each copy's
 * image.
 */
export type PlacedGeneration = NonNullable<Generations['current']>;

declare module '../../declared/kind.ts' {
  interface DeclaredKinds {
    [REPLICATED_VOLUMES]: ReplicatedVolume;
  }
}

/** The name of the definition, by which clients address the kind. */
export const REPLICATED_VOLUMES = 'replicatedvolumes.skein.io';
/**
 * The `provisioner` of StorageClasses, and `spec.csi.driver` of PersistentVolumes. A
 * PersistentVolume's `volumeHandle` is the name of its ReplicatedVolume.
 */
export const REPLICATED_DRIVER = 'replicated.skein.io';
/**
 * This prefix plus a volume's name is an annotation of each Node that has a copy of the volume. Its
 * value is the volume's uid.
 */
export const REGISTRATION_PREFIX = 'copies.volumes.skein.io/';
/**
 * The value of `status.cluster` once a copy has revealed writes that the status has no record of.
 * No cluster has this id, so the volume is then in doubt (see `isInDoubt`).
 */
export const DIVERGED = 'diverged';
export const COPIES_WANTED = 2;
/** A volume has one copy more than COPIES_WANTED while a copy is being moved to another node. */
export const COPIES_MAX = 3;

/** The copy on `node`, if there is one. */
export function copyOn(status: VolumeStatus | undefined, node: string): Copy | undefined {
  return status?.copies.find((copy) => copy.node === node);
}

/** The copies that have every acknowledged write. */
export function copiesInSync(status: VolumeStatus | undefined): readonly Copy[] {
  return status?.copies.filter(({ state }) => state === 'InSync') ?? [];
}

/**
 * True if the status may be missing changes, so that an operator has to choose a copy. That is the
 * case if it is marked DIVERGED, or was written before a restore or recovery, both of which give
 * the cluster a new id. `cluster` is the current id.
 */
export function isInDoubt(status: VolumeStatus, cluster: string): boolean {
  return status.cluster !== cluster;
}
