/** The CustomResourceDefinition of Restore. */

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
  rule,
  type Schema,
  text,
} from '../../../resources/apiextensions/schema-builders.ts';
import { PART, REPOSITORY } from './definitions.ts';
import { VOLUME_STATES } from './restore.ts';

const string: Schema = { type: 'string' };
const boolean: Schema = { type: 'boolean' };
const integer: Schema = { type: 'integer' };
const name = text(1, 253, '^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$');

const IMMUTABLE = ['run', '__namespace__', 'claim', 'newName', 'keepExisting', 'storageClasses'];

const SPEC = checked(
  object({
    schedule: about('The BackupSchedule whose runs are used. Default: the only one.', name),
    repository: about(
      'Default: that of the schedule.',
      checked(
        REPOSITORY,
        rule('name the node that has the directory', "has(self.node) || !self.url.startsWith('/')"),
      ),
    ),
    run: about('The name or id of a run. Default: the newest complete one.', name),
    namespace: about('The namespace to restore, or that of the claim.', name),
    claim: about('Restore only this claim.', name),
    newName: about('Another name for the claim, or else for the namespace.', name),
    keepExisting: about('Add what an existing namespace lacks.', boolean),
    storageClasses: about('Other classes for claims, by their former class.', map(name, 64)),
    site: about(
      'Set by `skein restore --repository`, which has restored the objects of a whole site.',
      object({
        nodes: about('Volumes are placed once so many nodes are Ready.', int32(1)),
        resumeSchedules: about('BackupSchedules that are resumed at the end.', list(string)),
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
  'namespace!': string,
  'claim!': string,
  'state!': choice(...VOLUME_STATES),
  part: PART,
  attempt: object({ number: integer, node: string, volume: string }),
  message: string,
});

const STATUS = object({
  phase: choice('Running', 'Completed', 'PartiallyFailed'),
  run: object({ name: string, index: string, time: string }),
  objects: object({ created: integer, kept: integer, refused: integer, refusals: list(string) }),
  volumes: list(VOLUME),
  images: list(
    object({ snapshot: string, bytes: integer, names: list(string), isLoaded: boolean }),
  ),
  completionTime: string,
  conditions: CONDITIONS_SCHEMA,
});

const ROOT = rootSchema(
  'Restores a namespace or a claim from a backup. Whoever may create one administers the cluster.',
  { 'spec!': SPEC, status: STATUS },
);

const COLUMNS = [
  { name: 'Namespace', type: 'string', jsonPath: '.spec.namespace' },
  { name: 'Claim', type: 'string', jsonPath: '.spec.claim' },
  { name: 'Run', type: 'string', jsonPath: '.status.run.name' },
  { name: 'Phase', type: 'string', jsonPath: '.status.phase' },
  HEALTHY_COLUMN,
  { name: 'Message', type: 'string', jsonPath: '.status.conditions[0].message', priority: 1 },
  AGE_COLUMN,
];

export const RESTORE_DEFINITION = ownDefinition('Restore', { schema: ROOT, columns: COLUMNS });
