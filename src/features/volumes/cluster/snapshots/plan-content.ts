/** Finds the source volume and the VolumeSnapshotClass for the content of a new snapshot. Pure. */

import {
  isFullyBound,
  LOCAL_PROVISIONER,
  storageClassOf,
} from '../../../../resources/core/volumes/storage.ts';
import { REPLICATED_DRIVER } from '../../../../resources/storage/replicated/replicated-volume.ts';
import {
  DEFAULT_SNAPSHOT_CLASS,
  type VolumeSnapshot,
  type VolumeSnapshotClass,
} from '../../kinds/snapshot.ts';
import type { World } from './step.ts';

export type ContentPlan =
  | {
      readonly kind: 'take';
      readonly volumeHandle: string;
      readonly snapshotClass: VolumeSnapshotClass;
    }
  | { readonly kind: 'foreign'; readonly driver: string }
  | { readonly kind: 'refused'; readonly why: string };

/** Decides which driver the snapshot belongs to, and whether it can be taken now. */
export function planContent({ metadata, spec }: VolumeSnapshot, world: World): ContentPlan {
  const { persistentVolumeClaimName: name = '' } = spec.source;
  const className = spec.volumeSnapshotClassName;
  const named = world.classes().find((one) => one.metadata.name === className);
  const claim = world.claim(metadata.namespace ?? '', name);
  const volume =
    claim && isFullyBound(claim) ? world.persistentVolume(claim.spec.volumeName ?? '') : undefined;
  const csi = volume?.spec.csi;
  const driver = volume ? csi?.driver : claim && world.provisionerOf(storageClassOf(claim) ?? '');
  const asked = named?.driver ?? driver;
  if (asked && !isBuiltIn(asked) && !isBuiltIn(driver)) return { kind: 'foreign', driver: asked };
  if (claim === undefined) return refused(`the claim "${name}" does not exist in this namespace`);
  if ((volume || driver) && driver !== REPLICATED_DRIVER)
    return refused(
      `the claim "${name}" has no replicated volume; for built-in snapshots, use a claim with storageClassName: replicated`,
    );
  // A claim's author can put any name into `volumeName`, so the volume must name the claim too.
  if (csi === undefined || volume?.spec.claimRef?.uid !== claim.metadata.uid)
    return refused(`the claim "${name}" is not bound yet; the snapshot is taken when it is`);

  const [snapshotClass, second] =
    className === undefined ? world.classes().filter(isOurDefault) : [named];
  if (snapshotClass?.driver === REPLICATED_DRIVER && second === undefined)
    return { kind: 'take', volumeHandle: csi.volumeHandle, snapshotClass };
  const problem =
    className === undefined
      ? `${second ? 'more than one' : 'no'} VolumeSnapshotClass is the default`
      : `the VolumeSnapshotClass "${className}" ${named ? `is for ${named.driver}` : 'does not exist'}`;
  return refused(`${problem}; set spec.volumeSnapshotClassName to a class of ${REPLICATED_DRIVER}`);
}

function refused(why: string): ContentPlan {
  return { kind: 'refused', why };
}

function isBuiltIn(driver: string | undefined): boolean {
  return driver === REPLICATED_DRIVER || driver === LOCAL_PROVISIONER;
}

function isOurDefault({ driver, metadata }: VolumeSnapshotClass): boolean {
  return driver === REPLICATED_DRIVER && metadata.annotations?.[DEFAULT_SNAPSHOT_CLASS] === 'true';
}
