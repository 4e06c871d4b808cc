/** The kind BackupSchedule. `validation.ts` has the rules that its schema lacks. */

import type { Infer } from '../../../lib/schema.ts';
import { CONDITIONS, HEALTHY_COLUMN } from '../../../resources/declared/conditions.ts';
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
  namespaces: about('Default: all. An empty list selects no claim.', list(name, 1000)),
  selector: about(
    'Selects claims by their labels. Default: all.',
    object({
      matchLabels: map(text()),
      matchExpressions: list(object({ 'key!': text(), 'operator!': text(), values: list(text()) })),
    }),
  ),
  snapshots: about(
    'Read volumes from a temporary snapshot, or from a copy for which their pods freeze briefly.',
    orElse(true, flag),
  ),
});

const RETENTION = annotated(
  { minProperties: 1 },
  object({ last: kept, hourly: kept, daily: kept, weekly: kept, monthly: kept, yearly: kept }),
);

const SPEC = object({
  'schedule!': about('When runs start, as in a CronJob. The first starts at once.', text(1, 256)),
  timeZone: about('The zone of the schedule and the retention. Default: UTC.', name),
  suspend: about('Start no scheduled runs.', flag),
  'repository!': about('The restic repository. The first run creates it.', REPOSITORY),
  volumes: about('The claims whose files are saved.', orElse({}, VOLUMES)),
  images: about('Save the loaded images.', orElse(true, flag)),
  retention: about(
    'Keep the last runs, and the last one of so many hours, days, weeks, months and years.',
    orElse({ last: 3, daily: 7, weekly: 4 }, RETENTION),
  ),
  bytesPerSecond: about(
    'Limits uploads and downloads, such as 500Ki. Default: no limit.',
    intOrString,
  ),
  timeout: about(
    'The longest time for one step, and after which a run is overdue.',
    orElse('12h', text()),
  ),
  verifyEvery: about('The time between trial restores; 0s for none.', orElse('168h', text())),
});

const STATUS = object({
  lastScheduleTime: time,
  lastSuccessfulTime: about('The start of the last run that has all its parts.', time),
  lastVerifiedTime: about('The end of the last trial restore, unless one has failed since.', time),
  failingSince: about('Since then each run has had a step that failed in its attempts.', time),
  damagedRuns: about('The ids of the last runs in which a Restore has found damage.', list(text())),
  unreadableSince: about('A run could not be read then. Each has a trial until one passes.', time),
  // If this repository goes missing, as when its disk is not mounted, it is not created again.
  knownRepository: about('A digest of the repository that has been opened.', text()),
  conditions: CONDITIONS,
});

export const BACKUP_SCHEDULES = declareCustomKind({
  name: 'backupschedules.skein.io',
  kind: 'BackupSchedule',
  schema: rootSchema(
    "Saves the cluster's state, volumes and loaded images to a restic repository.",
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
