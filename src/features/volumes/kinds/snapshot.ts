/** The types of snapshots, and how a snapshot and its content name each other. Pure. */

import type { Stored } from '../../../resources/declared/kind.ts';
import { SNAPSHOT_GROUP, SNAPSHOT_KINDS } from '../../../resources/storage/volume-snapshot.ts';
import type { CLASS_KIND, CONTENT_KIND, SNAPSHOT_KIND } from './snapshot-definitions.ts';

export type VolumeSnapshot = Stored<typeof SNAPSHOT_KIND>;
export type VolumeSnapshotContent = Stored<typeof CONTENT_KIND>;
export type VolumeSnapshotClass = Stored<typeof CLASS_KIND>;
export type SnapshotError = NonNullable<NonNullable<VolumeSnapshot['status']>['error']>;

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [SNAPSHOTS]: VolumeSnapshot;
    [SNAPSHOT_CONTENTS]: VolumeSnapshotContent;
    [SNAPSHOT_CLASSES]: VolumeSnapshotClass;
  }
}

/** The kinds as clients name them. Their informers are empty while a definition is missing. */
export const SNAPSHOTS = SNAPSHOT_KINDS.VolumeSnapshot;
export const SNAPSHOT_CONTENTS = SNAPSHOT_KINDS.VolumeSnapshotContent;
export const SNAPSHOT_CLASSES = SNAPSHOT_KINDS.VolumeSnapshotClass;
export const SNAPSHOT_API_VERSION = `${SNAPSHOT_GROUP}/v1`;
/** With the value `true`, marks the default VolumeSnapshotClass of a driver. */
export const DEFAULT_SNAPSHOT_CLASS = 'snapshot.storage.kubernetes.io/is-default-class';

/** The name of the content that a snapshot asks for, or that snapshot-controller would give it. */
export function contentNameOf({ metadata, spec }: VolumeSnapshot): string {
  return spec.source.volumeSnapshotContentName ?? `snapcontent-${metadata.uid}`;
}

/**
 * True if the content's `volumeSnapshotRef` names this snapshot, including its uid. Only
 * administrators can write that reference.
 */
export function isBoundTo({ spec }: VolumeSnapshotContent, { metadata }: VolumeSnapshot): boolean {
  const { namespace, name, uid } = spec.volumeSnapshotRef;
  return namespace === metadata.namespace && name === metadata.name && uid === metadata.uid;
}
