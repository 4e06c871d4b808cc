/** The kind BackupRun: one run of a BackupSchedule, with the state of each step. */

import type { Infer } from '../../../lib/schema.ts';
import { CONDITIONS } from '../../../resources/declared/conditions.ts';
import {
  AGE_COLUMN,
  declareCustomKind,
  rootSchema,
  type Stored,
} from '../../../resources/declared/kind.ts';
import {
  about,
  checked,
  choice,
  flag,
  integer,
  list,
  object,
  rule,
  text,
} from '../../../resources/declared/schema.ts';
import { PART, time } from './fields.ts';

/** A BackupRun without a status has not started: it is waiting for its turn. */
export type BackupRun = Stored<typeof BACKUP_RUNS>;
export type RunStatus = Infer<typeof STATUS>;
export type Step = Infer<typeof STEP>;
export type Action = Step['action'];

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [BACKUP_RUNS.name]: BackupRun;
  }
}

const SPEC = checked(
  object({
    'schedule!': about('The name of the BackupSchedule.', text(1, 253)),
    verify: about('Whether it ends with a trial restore. Default: if one is due.', flag),
  }),
  rule('is immutable; create another BackupRun', 'self == oldSelf'),
);

const STEP = object({
  'action!': choice(
    'Open',
    'State',
    'PreHook',
    'Snapshot',
    'Volume',
    'PostHook',
    'Image',
    'Index',
    'Verify',
    'Prune',
  ),
  // `<namespace>/<name>` of a claim or pod, or the id of an image.
  subject: about('A claim, a pod or an image.', text()),
  group: about('The steps of a group share hooks.', integer()),
  // The PersistentVolume of a claim.
  volume: text(),
  // An image's names, and the replicas that have it.
  names: list(text()),
  sources: list(text()),
  'state!': choice('Pending', 'Succeeded', 'Failed'),
  // The node of the latest attempt.
  node: text(),
  // `failures` counts failed attempts, and `round` the restarts of the step's group. Default 0.
  failures: integer(),
  round: integer(),
  message: text(),
  saved: about('The restic snapshot that it wrote.', PART),
});

const STATUS = object({
  // `Completed`: the repository has all parts of the run. `PartiallyFailed`: it has some. `Failed`:
  // there is nothing to restore.
  'phase!': choice('Running', 'Completed', 'PartiallyFailed', 'Failed'),
  'startTime!': time,
  completionTime: time,
  repository: about("A digest of the schedule's repository.", text()),
  'steps!': list(STEP),
  conditions: CONDITIONS,
});

export const BACKUP_RUNS = declareCustomKind({
  name: 'backupruns.skein.io',
  kind: 'BackupRun',
  schema: rootSchema(
    'One run of a BackupSchedule. Deleting it ends the run, and deletes no backup.',
    { 'spec!': SPEC, status: STATUS },
  ),
  columns: [
    { name: 'Schedule', type: 'string', jsonPath: '.spec.schedule' },
    { name: 'Phase', type: 'string', jsonPath: '.status.phase' },
    { name: 'Message', type: 'string', jsonPath: '.status.conditions[0].message', priority: 1 },
    AGE_COLUMN,
  ],
});
