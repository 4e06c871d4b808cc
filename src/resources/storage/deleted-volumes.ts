/**
 * The record of a deleted volume whose data is still kept, and the request to undelete it. Pure.
 */

import { KEEP_ANNOTATION, KEEP_MS_DEFAULT, parseKeepMs } from '../core/volumes/retention.ts';
import { storageClassOf } from '../core/volumes/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../generated/kinds.ts';
import { isInDoubt, type ReplicatedVolume } from './replicated/replicated-volume.ts';

/** The facts about a volume that are kept after its PersistentVolume is gone. */
export type Deletion = {
  /** The last claim, as namespace/name. */
  readonly claim: string;
  /** For display: when its PersistentVolume was created. */
  readonly createdAt?: string;
  /**
   * Only for display and sorting. The end of the retention is decided by `remainingMs`, not by
   * comparing dates.
   */
  readonly deletedAt: string;
  /** For display: the earliest end of the retention. Empty if there is none. */
  readonly keptUntil: string;
  /** How much longer the data is kept. It is counted down only while Skein runs. */
  readonly remainingMs: number;
  readonly storageClass: string;
  readonly storage: string;
  readonly accessModes: readonly string[];
};

export type DeletedVolume = Deletion & {
  readonly name: string;
  /** The nodes that have all of the volume's data. */
  readonly nodes: readonly string[];
  /** The fields of a PersistentVolume's spec that say where the data is. */
  readonly source: PersistentVolume['spec'];
};

export type UndeleteRequest = {
  /** The name of a volume, or namespace/name of its last claim. */
  readonly volume: string;
  /** The claim to create, as namespace/name. Default: the last one. */
  readonly to?: string | undefined;
  /**
   * The uid of an existing claim of that name, which may be deleted together with its pods.
   * Default: no claim may be deleted.
   */
  readonly replaces?: string | undefined;
};

export type UndeleteOutcome = { readonly volume: string; readonly claim: string } & (
  | { readonly kind: 'bound' }
  /** Nothing was changed, since a claim of that name exists. */
  | { readonly kind: 'taken'; readonly uid: string; readonly pods: readonly string[] }
);

/** On a ReplicatedVolume: its Deletion in JSON. */
export const DELETED_ANNOTATION = 'skein.io/deleted';
/** On a local PersistentVolume that was undeleted: the uid of the claim that received it. */
export const UNDELETED_FOR = 'skein.io/undeleted-for';
/** The `problem` of a deleted volume's copy that was given up because its disk space was needed. */
export const GIVEN_UP = 'its node needed the space after the volume was deleted';

/** The record for a volume that is deleted at `nowMs`; undefined if its data is not to be kept. */
export function deletionFor(volume: PersistentVolume, nowMs: number): Deletion | undefined {
  const value = volume.metadata.annotations?.[KEEP_ANNOTATION] ?? '';
  const remainingMs = parseKeepMs(value) ?? KEEP_MS_DEFAULT;
  if (remainingMs === 0) return undefined;
  return {
    ...recordOf(volume),
    deletedAt: new Date(nowMs).toISOString(),
    keptUntil: new Date(nowMs + remainingMs).toISOString(),
    remainingMs,
  };
}

/** The record of a volume that has not been deleted. */
export function recordOf(volume: PersistentVolume): Deletion {
  const { claimRef, capacity, accessModes = [] } = volume.spec;
  return {
    claim: claimRef ? `${claimRef.namespace}/${claimRef.name}` : '',
    createdAt: volume.metadata.creationTimestamp ?? '',
    deletedAt: '',
    keptUntil: '',
    remainingMs: 0,
    storageClass: storageClassOf(volume) ?? '',
    storage: capacity?.['storage'] ?? '',
    accessModes,
  };
}

/**
 * Formats the volume's lifetime as `from <time> to <time>`. This distinguishes several deleted
 * volumes of one claim.
 */
export function timeInUse({ createdAt, deletedAt }: Deletion): string {
  return `${createdAt ? `from ${createdAt} to` : 'until'} ${deletedAt.replace(/\.\d+Z$/, 'Z')}`;
}

/**
 * True if the claim is bound to a volume that was not provisioned for it, such as an undeleted one.
 */
export function hasAdoptedVolume({ metadata, spec }: PersistentVolumeClaim): boolean {
  return Boolean(spec.volumeName) && spec.volumeName !== `pvc-${metadata.uid}`;
}

/** Checks a record from a disk or from a worker. */
export function isDeletion(value: unknown): value is Deletion {
  const {
    claim,
    createdAt = '',
    deletedAt,
    keptUntil,
    remainingMs,
    storageClass,
    storage,
    accessModes,
  } = Object(value);
  if (!Number.isFinite(remainingMs) || !Array.isArray(accessModes)) return false;
  const texts = [claim, createdAt, deletedAt, keptUntil, storageClass, storage, ...accessModes];
  return texts.every((text) => typeof text === 'string' && /^[ -~]*$/.test(text));
}

/** Parses a record from JSON. Undefined if `text` is absent or damaged. */
export function parseDeletion(text: string | undefined): Deletion | undefined {
  try {
    const value: unknown = text && JSON.parse(text);
    return isDeletion(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** The record of a replicated volume that is deleted and kept. */
export function deletionOf({ metadata }: ReplicatedVolume): Deletion | undefined {
  return parseDeletion(metadata.annotations?.[DELETED_ANNOTATION]);
}

/**
 * True for a deleted volume whose data is kept. Such a volume gets no repairs and no warnings. A
 * volume that is in doubt (see `isInDoubt`) does not count, because the record of its undeletion
 * may be among the changes that the cluster has lost.
 */
export function isDeleted(volume: ReplicatedVolume, cluster: string): boolean {
  const { status } = volume;
  if (status === undefined || isInDoubt(status, cluster)) return false;
  return deletionOf(volume) !== undefined;
}

/**
 * True for a deleted volume that has no primary. Its nodes do no work on their copies, except to
 * give them up if they need the space.
 */
export function isDormant(volume: ReplicatedVolume, cluster: string): boolean {
  return volume.status?.primary === undefined && isDeleted(volume, cluster);
}
