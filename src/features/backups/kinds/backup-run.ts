/** The kind BackupRun: one run of a BackupSchedule, with the state of each step. */

import { CONDITIONS } from '../../../extension/kinds/conditions.ts';
import type { Infer } from '../../../lib/schema.ts';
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
    'schedule!': about(
      'The name of the BackupSchedule whose repository and settings this run uses.',
      text(1, 253),
    ),
    verify: about(
      "Whether this run ends with a trial restore, which reads the backup back to check that it is intact. Default: only if the BackupSchedule's verifyEvery makes a trial due. Suspected damage forces a trial even if this is false.",
      flag,
    ),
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
  subject: about(
    'What this step acts on: a PersistentVolumeClaim or a pod as namespace/name, or the id of an image.',
    text(),
  ),
  group: about(
    'The number of the group that this step belongs to. PersistentVolumeClaims that are used by the same pods with backup hooks form a group, and are saved between the same pre and post hooks.',
    integer(),
  ),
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
  saved: about('The restic snapshot that this step wrote, and the size of its contents.', PART),
});

const STATUS = object({
  // `Completed`: the repository has all parts of the run. `PartiallyFailed`: it has some. `Failed`:
  // there is nothing to restore.
  'phase!': choice('Running', 'Completed', 'PartiallyFailed', 'Failed'),
  'startTime!': time,
  completionTime: time,
  repository: about(
    'A digest of the location of the repository to which this run writes. The run fails if its BackupSchedule changes to another repository.',
    text(),
  ),
  'steps!': list(STEP),
  conditions: CONDITIONS,
});

export const BACKUP_RUNS = declareCustomKind({
  name: 'backupruns.skein.io',
  kind: 'BackupRun',
  schema: rootSchema(
    'One run of a BackupSchedule. Create a BackupRun to start a backup by hand. Deleting it stops the run, but deletes nothing in the repository.',
    { 'spec!': SPEC, status: STATUS },
  ),
  columns: [
    { name: 'Schedule', type: 'string', jsonPath: '.spec.schedule' },
    { name: 'Phase', type: 'string', jsonPath: '.status.phase' },
    { name: 'Message', type: 'string', jsonPath: '.status.conditions[0].message', priority: 1 },
    AGE_COLUMN,
  ],
});
