/** BackupSchedule (`skein.io/v1`): what is backed up, when, and where to. */

import type { Condition, LabelSelector } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';

export type RepositorySpec = {
  /** As restic writes it: `s3:...`, `sftp:...` or an absolute path. */
  readonly url: string;
  readonly secretRef: { readonly namespace: string; readonly name: string };
  /** The only replica that uses the repository. A directory has one. Default: all replicas. */
  readonly node?: string;
};

/** How many runs are kept: the last ones, and the last of so many hours, days and so on. */
export type Retention = {
  readonly [period in 'last' | 'hourly' | 'daily' | 'weekly' | 'monthly' | 'yearly']?: number;
};

/** `definitions.ts` describes the fields, and has their defaults. */
export type ScheduleSpec = {
  readonly schedule: string;
  readonly timeZone?: string;
  readonly suspend?: boolean;
  readonly repository: RepositorySpec;
  readonly volumes: {
    readonly namespaces?: readonly string[];
    readonly selector?: LabelSelector;
    readonly snapshots: boolean;
  };
  readonly images: boolean;
  readonly retention: Retention;
  readonly bytesPerSecond?: string | number;
  readonly timeout: string;
  readonly verifyEvery: string;
};

export type ScheduleStatus = {
  readonly lastScheduleTime?: string | undefined;
  /** The start of the last run that has all its parts. */
  readonly lastSuccessfulTime?: string | undefined;
  readonly lastVerifiedTime?: string | undefined;
  /** A trial or a Restore has failed to read a run, and no trial has passed since. */
  readonly unreadableSince?: string | undefined;
  /** The index snapshots of the last runs in which a Restore has found damage. */
  readonly damagedRuns?: readonly string[];
  readonly failingSince?: string | undefined;
  /** A digest of the last `spec.repository` that was found or created. It is not created again. */
  readonly knownRepository?: string | undefined;
  readonly conditions?: readonly Condition[];
};

export type BackupSchedule = KubeObject & {
  readonly spec: ScheduleSpec;
  readonly status?: ScheduleStatus;
};

/** The name of the definition, by which clients address the kind. */
export const BACKUP_SCHEDULES = 'backupschedules.skein.io';
