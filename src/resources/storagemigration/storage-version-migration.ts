/** StorageVersionMigrations: requests to rewrite every stored object of a resource. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { isConditionTrue } from '../common/conditions.ts';
import { validateConditions } from '../common/conditions-validation.ts';
import { declareKind, PLAIN } from '../common/declare-kind.ts';
import { immutable, invalid, required } from '../common/field-errors.ts';
import { dns1035LabelProblems, dnsSubdomainProblems } from '../common/names-validation.ts';
import {
  validateGrammar,
  validateOptionalName,
  validateUnchanged,
} from '../common/values-validation.ts';
import type { StorageVersionMigration } from '../generated/kinds.ts';
import { METADATA_PARTS } from '../object-meta.ts';
import type { FieldError } from '../types.ts';

/** The field manager whose updates are stored even if they change nothing. */
export const STORAGE_MIGRATOR = 'storage-version-migrator-controller';

const STATES = ['Failed', 'Succeeded', 'Running'];

/** The declaration of StorageVersionMigration. */
export const storageVersionMigrationKind = declareKind<StorageVersionMigration>({
  ...PLAIN,
  group: 'storagemigration.k8s.io',
  version: 'v1',
  kind: 'StorageVersionMigration',
  plural: 'storageversionmigrations',
  namespaced: false,
  schema: 'io.k8s.api.storagemigration.v1.StorageVersionMigration',
  hasStatus: true,
  statusKeeps: METADATA_PARTS,
  prepareCreate: (migration) => {
    migration.status = {};
  },
  validate: validateResource,
  validateUpdate: ({ spec }, old) => validateUnchanged(spec, old.spec, 'spec'),
  validateStatusUpdate: validateStatus,
  columns: [
    NAME_COLUMN,
    column('Resource', 'The resource whose objects are written.'),
    column('Status', 'How far it has come.'),
    AGE_COLUMN,
  ],
  cells: (migration, nowMs) => [
    migration.metadata.name,
    migratedResource(migration),
    STATES.find((type) => isConditionTrue(migration, type)) ?? 'Pending',
    ageCell(migration, nowMs),
  ],
});

/** `secrets`, or `crontabs.example.com`. */
export function migratedResource({ spec }: StorageVersionMigration): string {
  const { group = '', resource = '' } = spec?.resource ?? {};
  return group === '' ? resource : `${resource}.${group}`;
}

function validateResource({ spec }: StorageVersionMigration): FieldError[] {
  const { group, resource } = spec?.resource ?? {};
  return [
    ...(resource
      ? validateGrammar(resource, dns1035LabelProblems, 'spec.resource.resource')
      : [required('spec.resource.resource', 'resource is required to be set')]),
    ...validateOptionalName(group, dnsSubdomainProblems, 'spec.resource.group'),
  ];
}

function validateStatus(
  migration: StorageVersionMigration,
  old: StorageVersionMigration,
): FieldError[] {
  const { resourceVersion = '', conditions = [] } = migration.status ?? {};
  const { resourceVersion: before = '' } = old.status ?? {};
  const at = 'status.resourceVersion';
  const malformed = `resource version is not well formed: ${resourceVersion}`;
  const is = (type: string) => isConditionTrue(migration, type);
  const isUndone = (type: string) => isConditionTrue(old, type) && !is(type);
  const problems = [
    is('Succeeded') &&
      is('Failed') &&
      'Both success and failed conditions cannot be true at the same time',
    isUndone('Succeeded') && 'Success condition cannot be set to false once it is true',
    isUndone('Failed') && 'Failed condition cannot be set to false once it is true',
  ];
  return [
    ...(/^([1-9]\d*)?$/.test(resourceVersion) ? [] : [invalid(at, resourceVersion, malformed)]),
    ...validateConditions(conditions, 'status.conditions'),
    ...(before === '' || before === resourceVersion ? [] : [immutable(at, resourceVersion)]),
    ...problems.flatMap((why) => (why ? invalid('status.conditions', conditions, why) : [])),
  ];
}
