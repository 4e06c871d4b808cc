/** Restore (`skein.io/v1`): brings a claim, a namespace or a site back from a run of a backup. */

import type { Condition } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { ImagePart, Part } from '../restic/layout.ts';
import type { Ownership } from '../restic/restic.ts';
import type { RepositorySpec } from './backup-schedule.ts';

/** `restore-definition.ts` describes the fields. */
export type RestoreSpec = {
  readonly schedule?: string | undefined;
  readonly repository?: RepositorySpec;
  readonly run?: string | undefined;
  readonly namespace?: string | undefined;
  readonly claim?: string | undefined;
  readonly newName?: string | undefined;
  readonly keepExisting?: boolean | undefined;
  readonly storageClasses?: Readonly<Record<string, string>> | undefined;
  readonly site?: { readonly nodes?: number; readonly resumeSchedules?: readonly string[] };
};

export type RestoredVolume = {
  /** The new claim. */
  readonly namespace: string;
  readonly claim: string;
  readonly state: (typeof VOLUME_STATES)[number];
  /** With `root` the snapshot has files, and without it an archive. Absent if `Missing`. */
  readonly part?: (Part & { readonly root?: Ownership }) | undefined;
  /** The only node that may fill the volume. `number` rises when node or volume change. */
  readonly attempt?: { readonly number: number; readonly node: string; readonly volume: string };
  readonly message?: string | undefined;
};

export type RestoredObjects = {
  readonly created: number;
  /** They existed, and were left as they are. */
  readonly kept: number;
  readonly refused: number;
  /** The first of the refused ones, each with the API's reason. */
  readonly refusals: readonly string[];
};

export type RestoreStatus = {
  readonly phase?: 'Running' | 'Completed' | 'PartiallyFailed';
  /** Chosen once. `index` is the snapshot of the run's index. */
  readonly run?: { readonly name: string; readonly index: string; readonly time: string };
  readonly objects?: RestoredObjects;
  /** Present once the objects exist. */
  readonly volumes?: readonly RestoredVolume[];
  readonly images?: readonly (ImagePart & { readonly isLoaded?: boolean })[];
  readonly completionTime?: string;
  readonly conditions?: readonly Condition[];
};

export type Restore = KubeObject & { readonly spec: RestoreSpec; readonly status?: RestoreStatus };

/** The name of the definition, by which clients address the kind. */
export const RESTORES = 'restores.skein.io';

/** The Restore with which a rebuilt site starts. */
export const SITE_RESTORE = 'site';

/** The reason of the condition Healthy if less comes back than the run has saved. */
export const BACKUP_DAMAGED = 'BackupDamaged';

/** `Missing` is not in the run. `Skipped` is a claim that no longer waits for this Restore. */
export const VOLUME_STATES = ['Pending', 'Filling', 'Restored', 'Missing', 'Skipped'] as const;
