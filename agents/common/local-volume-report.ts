/** The report on its local volumes that a node publishes in an annotation of its Node. Pure. */

import { type Deletion, isDeletion } from '../../src/resources/storage/deleted-volumes.ts';
import type { Node, PersistentVolume } from './kinds.ts';

export type DeletedLocalVolume = Deletion & {
  readonly name: string;
  readonly local: PersistentVolume['spec']['local'];
  /** For an orphan, whose data stays in place for good: the node's directory of volumes. */
  readonly orphanedIn?: string;
  /** True for an orphan that had the reclaim policy Retain. */
  readonly isRetained?: boolean;
};

export type LocalVolumeProblem = {
  readonly name: string;
  readonly reason: 'VolumeDataMissing' | 'VolumeDiskFailed' | 'VolumeNotMounted';
  readonly message: string;
};

/** A mounted volume with a file system of its own, local or replicated, that is almost full. */
export type FullVolume = { readonly name: string; readonly hasRoom: boolean };

export type LocalVolumeReport = {
  readonly deleted: readonly DeletedLocalVolume[];
  readonly problems: readonly LocalVolumeProblem[];
  /** Omitted if no volume is almost full. */
  readonly full?: readonly FullVolume[];
  /** True if the report is incomplete: a volume that is not listed may have a problem too. */
  readonly isPartial?: boolean;
};

/** A volume is almost full when it uses this percentage of its space or of its inodes. */
export const ALMOST_FULL_PERCENT = 97;

/**
 * The Node annotation that holds a LocalVolumeReport as JSON. The report names claims, so the key
 * avoids the prefix `skein.io/`: workers can see all annotations with that prefix.
 */
export const LOCAL_VOLUMES = 'volumes.skein.io/local';
/** The subdirectory, of a node's directory of volumes, that holds one record for each volume. */
export const RECORDS_DIRECTORY = 'records';

const NAME = /^pvc-[0-9a-f-]{1,64}$/;

/** The file by which a node knows that the volume `name` below `root` has not been reclaimed. */
export function recordPathOf(root: string, name: string): string {
  return `${root}/${RECORDS_DIRECTORY}/${name}.json`;
}

/**
 * Parses the node's report. Returns undefined if the report is malformed or absent. Nodes of
 * release 0.4.0 publish none.
 */
export function localVolumesOf(node: Node | undefined): LocalVolumeReport | undefined {
  const text = node?.metadata.annotations?.[LOCAL_VOLUMES];
  if (text === undefined) return undefined;
  try {
    const { deleted, problems, full, isPartial }: LocalVolumeReport = JSON.parse(text);
    return {
      deleted: deleted.filter(isWellFormed),
      problems: problems.filter(({ message }) => typeof message === 'string'),
      ...(full && { full: full.filter(({ name }) => typeof name === 'string') }),
      ...(isPartial && { isPartial }),
    };
  } catch {
    return undefined;
  }
}

/**
 * Validates a reported volume. Its name and directory end up as arguments of commands, and the
 * report may come from an untrusted worker.
 */
function isWellFormed(volume: DeletedLocalVolume): boolean {
  if (!isDeletion(volume)) return false;
  const { name, orphanedIn = '/' } = volume;
  const isPath = typeof orphanedIn === 'string' && !/\p{C}/u.test(orphanedIn);
  return isPath && typeof name === 'string' && NAME.test(name);
}
