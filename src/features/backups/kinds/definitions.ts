/** The definitions of BackupSchedule and BackupRun. `validation.ts` has the rules that they lack. */

import {
  CONDITIONS_SCHEMA,
  HEALTHY_COLUMN,
} from '../../../resources/apiextensions/condition-schema.ts';
import {
  AGE_COLUMN,
  ownDefinition,
  rootSchema,
} from '../../../resources/apiextensions/own-definition.ts';
import {
  about,
  checked,
  choice,
  int32,
  list,
  map,
  object,
  orElse,
  rule,
  type Schema,
  text,
} from '../../../resources/apiextensions/schema-builders.ts';
import { ACTIONS } from './backup-run.ts';

const string: Schema = { type: 'string' };
const boolean: Schema = { type: 'boolean' };
const integer: Schema = { type: 'integer' };
const time: Schema = { type: 'string', format: 'date-time' };
const name = text(1, 253);
const kept = int32(1, 500);

export const REPOSITORY = object({
  'url!': about(
    's3:https://<host>/<bucket>, sftp:<user>@<host>:<path>, or a directory.',
    text(2, 1024),
  ),
  'secretRef!': about(
    'The Secret with RESTIC_PASSWORD and the credentials for the server.',
    object({ 'namespace!': name, 'name!': name }),
  ),
  node: about('The only replica that uses the repository. Required for a directory.', name),
});

export const PART = object({
  snapshot: string,
  bytes: integer,
  entries: about('The files, folders and links of a volume.', integer),
  isTorn: about('The files changed while they were read, or their copies differed.', boolean),
  root: map(integer),
});

const VOLUMES = object({
  namespaces: about('Default: all. An empty list selects no claim.', list(name, 1000)),
  selector: about(
    'Selects claims by their labels. Default: all.',
    object({
      matchLabels: map(string),
      matchExpressions: list(object({ 'key!': string, 'operator!': string, values: list(string) })),
    }),
  ),
  snapshots: about(
    'Read volumes from a temporary snapshot, or from a copy for which their pods freeze briefly.',
    orElse(true, boolean),
  ),
});

const RETENTION: Schema = {
  ...object({ last: kept, hourly: kept, daily: kept, weekly: kept, monthly: kept, yearly: kept }),
  minProperties: 1,
};

const SCHEDULE_SPEC = object({
  'schedule!': about('When runs start, as in a CronJob. The first starts at once.', text(1, 256)),
  timeZone: about('The zone of the schedule and the retention. Default: UTC.', name),
  suspend: about('Start no scheduled runs.', boolean),
  'repository!': about('The restic repository. The first run creates it.', REPOSITORY),
  volumes: about('The claims whose files are saved.', orElse({}, VOLUMES)),
  images: about('Save the loaded images.', orElse(true, boolean)),
  retention: about(
    'Keep the last runs, and the last one of so many hours, days, weeks, months and years.',
    orElse({ last: 3, daily: 7, weekly: 4 }, RETENTION),
  ),
  bytesPerSecond: about('Limits uploads and downloads, such as 500Ki. Default: no limit.', {
    'x-kubernetes-int-or-string': true,
  }),
  timeout: about(
    'The longest time for one step, and after which a run is overdue.',
    orElse('12h', string),
  ),
  verifyEvery: about('The time between trial restores; 0s for none.', orElse('168h', string)),
});

const SCHEDULE_STATUS = object({
  lastScheduleTime: time,
  lastSuccessfulTime: about('The start of the last run that has all its parts.', time),
  lastVerifiedTime: about('The end of the last trial restore, unless one has failed since.', time),
  failingSince: about('Since then each run has had a step that failed in its attempts.', time),
  damagedRuns: about('The ids of the last runs in which a Restore has found damage.', list(string)),
  unreadableSince: about('A run could not be read then. Each has a trial until one passes.', time),
  knownRepository: about('A digest of the repository that has been opened.', string),
  conditions: CONDITIONS_SCHEMA,
});

const RUN_SPEC = checked(
  object({
    'schedule!': about('The name of the BackupSchedule.', name),
    verify: about('Whether it ends with a trial restore. Default: if one is due.', boolean),
  }),
  rule('is immutable; create another BackupRun', 'self == oldSelf'),
);

const STEP = object({
  'action!': choice(...ACTIONS),
  subject: about('A claim, a pod or an image.', string),
  group: about('The steps of a group share hooks.', integer),
  volume: string,
  names: list(string),
  sources: list(string),
  'state!': choice('Pending', 'Succeeded', 'Failed'),
  node: string,
  failures: integer,
  round: integer,
  message: string,
  saved: about('The restic snapshot that it wrote.', PART),
});

const RUN_STATUS = object({
  'phase!': choice('Running', 'Completed', 'PartiallyFailed', 'Failed'),
  'startTime!': time,
  completionTime: time,
  repository: about("A digest of the schedule's repository.", string),
  'steps!': list(STEP),
  conditions: CONDITIONS_SCHEMA,
});

export const BACKUP_SCHEDULE_DEFINITION = ownDefinition('BackupSchedule', {
  schema: rootSchema(
    "Saves the cluster's state, volumes and loaded images to a restic repository.",
    { 'spec!': SCHEDULE_SPEC, status: SCHEDULE_STATUS },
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

export const BACKUP_RUN_DEFINITION = ownDefinition('BackupRun', {
  schema: rootSchema(
    'One run of a BackupSchedule. Deleting it ends the run, and deletes no backup.',
    { 'spec!': RUN_SPEC, status: RUN_STATUS },
  ),
  columns: [
    { name: 'Schedule', type: 'string', jsonPath: '.spec.schedule' },
    { name: 'Phase', type: 'string', jsonPath: '.status.phase' },
    { name: 'Message', type: 'string', jsonPath: '.status.conditions[0].message', priority: 1 },
    AGE_COLUMN,
  ],
});
