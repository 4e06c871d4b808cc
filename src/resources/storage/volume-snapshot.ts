/** The names of the kinds of `snapshot.storage.k8s.io/v1`, which are custom resources. Pure. */

export const SNAPSHOT_GROUP = 'snapshot.storage.k8s.io';
/** The names of the definitions, by which clients address the kinds. */
export const SNAPSHOT_KINDS = {
  VolumeSnapshotClass: `volumesnapshotclasses.${SNAPSHOT_GROUP}`,
  VolumeSnapshotContent: `volumesnapshotcontents.${SNAPSHOT_GROUP}`,
  VolumeSnapshot: `volumesnapshots.${SNAPSHOT_GROUP}`,
} as const;
