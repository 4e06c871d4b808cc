/** The kind BackupSchedule. `validation.ts` has the rules that its schema lacks. */

import { CONDITIONS, HEALTHY_COLUMN } from '../../../extension/kinds/conditions.ts';
import type { Infer } from '../../../lib/schema.ts';
import {
  AGE_COLUMN,
  declareCustomKind,
  rootSchema,
  type Stored,
} from '../../../resources/declared/kind.ts';
import {
  about,
  annotated,
  flag,
  int32,
  intOrString,
  list,
  map,
  object,
  orElse,
  text,
} from '../../../resources/declared/schema.ts';
import { REPOSITORY, time } from './fields.ts';

export type BackupSchedule = Stored<typeof BACKUP_SCHEDULES>;
export type ScheduleSpec = Infer<typeof SPEC>;
export type ScheduleStatus = Infer<typeof STATUS>;
export type Retention = Infer<typeof RETENTION>;

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [BACKUP_SCHEDULES.name]: BackupSchedule;
  }
}

const name = text(1, 253);
const kept = int32(1, 500);

const VOLUMES = object({
  namespaces: about(
    'The namespaces whose PersistentVolumeClaims are backed up. Default: all namespaces. An empty list selects no claim.',
    list(name, 1000),
  ),
  selector: about(
    'Selects the PersistentVolumeClaims to back up by their labels. Default: all claims.',
    object({
      matchLabels: map(text()),
      matchExpressions: list(object({ 'key!': text(), 'operator!': text(), values: list(text()) })),
    }),
  ),
  snapshots: about(
    'Whether volumes are read from a temporary snapshot or copy, so that the backup of each volume shows one instant. To finish the copy of a local volume, its pods are frozen for up to 10 seconds. A local volume is read without a copy if pre hooks have prepared it. If false, the live files are read.',
    orElse(true, flag),
  ),
});

const RETENTION = annotated(
  { minProperties: 1 },
  object({ last: kept, hourly: kept, daily: kept, weekly: kept, monthly: kept, yearly: kept }),
);

const SPEC = object({
  'schedule!': about(
    'When backups start, in the cron syntax of a CronJob. The first backup starts as soon as the BackupSchedule is created.',
    text(1, 256),
  ),
  timeZone: about(
    'The time zone, such as Europe/Berlin, for spec.schedule and for the periods of spec.retention. Default: UTC.',
    name,
  ),
  suspend: about('If true, no scheduled backups start.', flag),
  'repository!': about(
    'The restic repository in which the backups are stored. The first backup creates the repository.',
    REPOSITORY,
  ),
  volumes: about(
    'Selects the PersistentVolumeClaims whose files are backed up, and says how they are read. Default: all claims.',
    orElse({}, VOLUMES),
  ),
  images: about(
    'Whether backups include the container images that were loaded into Skein (pinned images).',
    orElse(true, flag),
  ),
  retention: about(
    'Which backups are kept. "last" is the number of newest backups to keep. Each other field keeps one backup for each of that many periods: daily: 7 keeps the last backup of each of the last 7 days that have one.',
    orElse({ last: 3, daily: 7, weekly: 4 }, RETENTION),
  ),
  bytesPerSecond: about(
    'The limit on uploads to and downloads from the repository, in bytes per second, such as 500Ki. Default: no limit.',
    intOrString,
  ),
  timeout: about(
    'The time limit for each step of a backup, such as saving one volume. The BackupSchedule also becomes unhealthy if no complete backup has been made this long after one was due.',
    orElse('12h', text()),
  ),
  verifyEvery: about(
    'The time between trial restores, which read a backup back to check that it is intact. 0s turns the periodic trials off.',
    orElse('168h', text()),
  ),
});

const STATUS = object({
  lastScheduleTime: time,
  lastSuccessfulTime: about(
    'When the latest complete backup started. A backup is complete if all its parts are in the repository.',
    time,
  ),
  lastVerifiedTime: about(
    'When the latest trial restore (a test that a backup can be read back) ended successfully. Cleared when a trial fails.',
    time,
  ),
  failingSince: about(
    'The time since which every backup has had a step that was attempted and failed. The delay before a failed backup is repeated grows with the time since then.',
    time,
  ),
  damagedRuns: about(
    'The ids of the backup runs in which a Restore has found damaged data, up to the latest 100.',
    list(text()),
  ),
  unreadableSince: about(
    'When a trial restore or a Restore first failed to read a backup. While this is set, every backup includes a trial restore, and removes old backups only if that trial passes. Cleared when a trial passes.',
    time,
  ),
  // If this repository goes missing, as when its disk is not mounted, it is not created again.
  knownRepository: about(
    'A digest of the location of the repository that a backup has last opened. If that repository goes missing, as when its disk is not mounted, Skein does not create it again.',
    text(),
  ),
  conditions: CONDITIONS,
});

export const BACKUP_SCHEDULES = declareCustomKind({
  name: 'backupschedules.skein.io',
  kind: 'BackupSchedule',
  schema: rootSchema(
    "Regularly backs up the cluster's objects and keys, its volumes, and the images that were loaded into Skein to a restic repository.",
    { 'spec!': SPEC, status: STATUS },
  ),
  columns: [
    { name: 'Schedule', type: 'string', jsonPath: '.spec.schedule' },
    { name: 'Suspend', type: 'boolean', jsonPath: '.spec.suspend' },
    HEALTHY_COLUMN,
    { name: 'Reason', type: 'string', jsonPath: '.status.conditions[0].reason' },
    { name: 'Last Success', type: 'date', jsonPath: '.status.lastSuccessfulTime' },
    { name: 'Verified', type: 'date', jsonPath: '.status.lastVerifiedTime' },
    { name: 'Repository', type: 'string', jsonPath: '.spec.repository.url', priority: 1 },
    AGE_COLUMN,
  ],
});
