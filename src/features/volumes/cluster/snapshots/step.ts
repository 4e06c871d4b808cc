/** What the decisions about snapshots read, and the steps that they return. Pure. */

import type {
  PersistentVolume,
  PersistentVolumeClaim,
} from '../../../../../agents/common/kinds.ts';
import type { EventType } from '../../../../client/events.ts';
import type { ReplicatedVolume } from '../../../../resources/storage/replicated/replicated-volume.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import type {
  SnapshotError,
  VolumeSnapshot,
  VolumeSnapshotClass,
  VolumeSnapshotContent,
} from '../../kinds/snapshot.ts';

/** The cluster's objects. */
export type World = {
  /** An RFC 3339 time. */
  now(): string;
  snapshot(namespace: string, name: string): VolumeSnapshot | undefined;
  content(name: string): VolumeSnapshotContent | undefined;
  classes(): readonly VolumeSnapshotClass[];
  claim(namespace: string, name: string): PersistentVolumeClaim | undefined;
  /** A pending claim that has the snapshot as its data source. */
  restoringClaim(snapshot: VolumeSnapshot): PersistentVolumeClaim | undefined;
  persistentVolume(name: string): PersistentVolume | undefined;
  provisionerOf(storageClass: string): string | undefined;
  volume(name: string): ReplicatedVolume | undefined;
};

export type Written = VolumeSnapshot | VolumeSnapshotContent | ReplicatedVolume;

export type Note = readonly [type: EventType, reason: string, message: string];

/** At most one write, and then events about the object that was decided on. */
export type Step = {
  readonly write?: readonly [
    verb: 'create' | 'update' | 'updateStatus' | 'delete',
    object: Written,
  ];
  readonly notes?: readonly Note[];
};

export const NOTHING: Step = {};

/** True if the object has the finalizer. */
export function hasFinalizer({ metadata }: KubeObject, finalizer: string): boolean {
  return metadata.finalizers?.includes(finalizer) ?? false;
}

/** The step that adds a finalizer, or removes it. */
export function setFinalizer(object: Written, finalizer: string, isWanted: boolean): Step {
  const others = object.metadata.finalizers?.filter((one) => one !== finalizer) ?? [];
  const finalizers = isWanted ? [...others, finalizer] : others;
  return { write: ['update', { ...object, metadata: { ...object.metadata, finalizers } }] };
}

/**
 * Returns a status error with this message. If `present` has the same message, it is returned
 * unchanged, so that its time is kept.
 */
export function errorOf(
  message: string,
  present: SnapshotError | undefined,
  world: World,
): SnapshotError {
  return present?.message === message ? present : { message, time: world.now() };
}
