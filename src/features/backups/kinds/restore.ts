/** The kind Restore: brings a claim, a namespace or a site back from a run of a backup. */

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
  checked,
  choice,
  flag,
  int32,
  integer,
  list,
  map,
  object,
  rule,
  text,
} from '../../../resources/declared/schema.ts';
import { laxObject, PART, REPOSITORY } from './fields.ts';

export type Restore = Stored<typeof RESTORES>;
export type RestoreSpec = Infer<typeof SPEC>;
export type RestoreStatus = Infer<typeof STATUS>;
export type RestoredVolume = Infer<typeof VOLUME>;

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [RESTORES.name]: Restore;
  }
}

/** The name of the Restore that `skein restore --repository` adds to a rebuilt cluster. */
export const SITE_RESTORE = 'site';

const name = text(1, 253, '^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$');

const IMMUTABLE = ['run', '__namespace__', 'claim', 'newName', 'keepExisting', 'storageClasses'];

const SPEC = checked(
  object({
    schedule: about(
      'The name of the BackupSchedule from whose backups to restore. It may be omitted if the cluster has only one BackupSchedule, or if spec.repository is set.',
      name,
    ),
    repository: about(
      'The restic repository to restore from. Default: the repository of the BackupSchedule.',
      checked(
        REPOSITORY,
        rule('name the node that has the directory', "has(self.node) || !self.url.startsWith('/')"),
      ),
    ),
    run: about(
      'The name or id of the backup run to restore from, as "skein restore --list" shows it. Default: the newest complete run.',
      name,
    ),
    namespace: about(
      'The namespace to restore. If spec.claim is set, the namespace of that PersistentVolumeClaim.',
      name,
    ),
    claim: about(
      'The name of a PersistentVolumeClaim in the backup. If set, only this claim is restored, instead of the whole namespace.',
      name,
    ),
    newName: about(
      'A new name for the restored PersistentVolumeClaim if spec.claim is set, and otherwise for the restored namespace. Default: the original name.',
      name,
    ),
    keepExisting: about(
      'If true, the namespace may already exist: only the objects that it lacks are restored, and existing objects are kept. Not allowed with spec.claim.',
      flag,
    ),
    storageClasses: about(
      'Changes the StorageClass of restored PersistentVolumeClaims. Each key is the name of a class in the backup, and its value is the class to use instead.',
      map(name, 64),
    ),
    site: about(
      'Marks the restore of a whole cluster. Set by `skein restore --repository`, which has already restored the objects; this Restore then restores the volumes and images.',
      object({
        nodes: about(
          'How many nodes must be Ready before the restored volumes are assigned to nodes. Default: 1.',
          int32(1),
        ),
        resumeSchedules: about(
          'The names of the BackupSchedules whose spec.suspend is set to false when this Restore has finished.',
          list(text()),
        ),
      }),
    ),
  }),
  rule('name the namespace to restore', 'has(self.__namespace__) || has(self.site)'),
  rule(
    'a site is restored as a whole; remove site',
    '!has(self.site) || ![has(self.__namespace__), has(self.claim), has(self.newName), has(self.keepExisting)].exists(given, given)',
  ),
  rule('keepExisting is for a whole namespace', '!(has(self.claim) && has(self.keepExisting))'),
  rule(
    'only schedule, repository and site can be changed; create another Restore',
    IMMUTABLE.map(
      (field) =>
        `(has(self.${field}) ? has(oldSelf.${field}) && self.${field} == oldSelf.${field} : !has(oldSelf.${field}))`,
    ).join(' && '),
  ),
);

const VOLUME = object({
  // The namespace and name of the new claim.
  'namespace!': text(),
  'claim!': text(),
  // `Missing`: the run has no data for the claim. `Skipped`: the claim no longer waits for this
  // Restore.
  'state!': choice('Pending', 'Filling', 'Restored', 'Missing', 'Skipped'),
  // Absent if `Missing`.
  part: PART,
  // The current attempt. Only its node may fill the volume. `number` increases with each new
  // attempt, as when the node or the volume changes.
  attempt: laxObject({ 'number!': integer(), 'node!': text(), 'volume!': text() }),
  message: text(),
});

const STATUS = object({
  phase: choice('Running', 'Completed', 'PartiallyFailed'),
  // The run to restore, which is chosen once. `index` is the id of the snapshot with its index.
  run: laxObject({ 'name!': text(), 'index!': text(), 'time!': text() }),
  objects: laxObject({
    'created!': integer(),
    // Objects that already existed, and were left unchanged.
    'kept!': integer(),
    'refused!': integer(),
    // The first few refused objects, each with the API's reason.
    'refusals!': list(text()),
  }),
  // Present once the objects exist.
  volumes: list(VOLUME),
  images: list(
    laxObject({ 'snapshot!': text(), 'bytes!': integer(), 'names!': list(text()), isLoaded: flag }),
  ),
  completionTime: text(),
  conditions: CONDITIONS,
});

export const RESTORES = declareCustomKind({
  name: 'restores.skein.io',
  kind: 'Restore',
  schema: rootSchema(
    "Restores a namespace or a PersistentVolumeClaim from a backup. A Restore acts with an administrator's rights, so let only cluster administrators create one.",
    { 'spec!': SPEC, status: STATUS },
  ),
  columns: [
    { name: 'Namespace', type: 'string', jsonPath: '.spec.namespace' },
    { name: 'Claim', type: 'string', jsonPath: '.spec.claim' },
    { name: 'Run', type: 'string', jsonPath: '.status.run.name' },
    { name: 'Phase', type: 'string', jsonPath: '.status.phase' },
    HEALTHY_COLUMN,
    { name: 'Message', type: 'string', jsonPath: '.status.conditions[0].message', priority: 1 },
    AGE_COLUMN,
  ],
});
