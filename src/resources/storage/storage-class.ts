/**
 * StorageClasses and VolumeAttributesClasses: how volumes are provisioned, and with which
 * attributes.
 */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { declareKind, PLAIN } from '../common/declare-kind.ts';
import { repeats, sameMeaning } from '../common/equality.ts';
import {
  duplicate,
  forbidden,
  immutable,
  invalid,
  notSupported,
  required,
  tooLong,
} from '../common/field-errors.ts';
import { labelKeyProblems } from '../common/names-validation.ts';
import { olderVersion } from '../common/older-version.ts';
import { validateGrammar } from '../common/values-validation.ts';
import { DEFAULT_CLASS_ANNOTATIONS } from '../core/volumes/storage.ts';
import type {
  StorageClass,
  TopologySelectorTerm,
  VolumeAttributesClass,
} from '../generated/kinds.ts';
import type { FieldError, KubeObject } from '../types.ts';

const GROUP = 'storage.k8s.io';
/** Annotations of the default StorageClass. */
const DEFAULT_ANNOTATIONS = [
  ...DEFAULT_CLASS_ANNOTATIONS,
  'volumeattributesclass.alpha.kubernetes.io/is-default-class',
];

const PARAMETERS_MAX = 512;
const PARAMETERS_BYTES_MAX = 256 * 1024;
const RECLAIM_POLICIES: readonly string[] = ['Delete', 'Retain'];
const BINDING_MODES: readonly string[] = ['Immediate', 'WaitForFirstConsumer'];

/** The declaration of StorageClass. */
export const storageClassKind = declareKind<StorageClass>({
  ...PLAIN,
  group: GROUP,
  version: 'v1',
  kind: 'StorageClass',
  plural: 'storageclasses',
  shortNames: ['sc'],
  namespaced: false,
  schema: 'io.k8s.api.storage.v1.StorageClass',
  served: [
    olderVersion('StorageClass', GROUP, 'v1beta1', {
      storage: `${GROUP}/v1`,
      lifetime: ['v1.19', 'v1.22'],
    }),
  ],
  defaults: (storageClass) => {
    storageClass.reclaimPolicy ??= 'Delete';
    storageClass.volumeBindingMode ??= 'Immediate';
  },
  validate: validateStorageClass,
  validateUpdate: validateStorageClassUpdate,
  columns: [
    NAME_COLUMN,
    column('Provisioner', 'Who makes its volumes.'),
    column('ReclaimPolicy', 'What becomes of a volume when its claim goes.'),
    column('VolumeBindingMode', 'When a claim gets its volume.'),
    column('AllowVolumeExpansion', 'Whether volumes can grow.'),
    AGE_COLUMN,
  ],
  cells: (storageClass, nowMs) => [
    nameCell(storageClass),
    storageClass.provisioner ?? '',
    storageClass.reclaimPolicy ?? 'Delete',
    storageClass.volumeBindingMode ?? 'Immediate',
    storageClass.allowVolumeExpansion ?? false,
    ageCell(storageClass, nowMs),
  ],
});

/** The declaration of VolumeAttributesClass. */
export const volumeAttributesClassKind = declareKind<VolumeAttributesClass>({
  ...PLAIN,
  group: GROUP,
  version: 'v1',
  kind: 'VolumeAttributesClass',
  plural: 'volumeattributesclasses',
  shortNames: ['vac'],
  namespaced: false,
  schema: 'io.k8s.api.storage.v1.VolumeAttributesClass',
  served: [olderVersion('VolumeAttributesClass', GROUP, 'v1beta1', { storage: `${GROUP}/v1` })],
  validate: validateVolumeAttributesClass,
  validateUpdate: validateVolumeAttributesClassUpdate,
  columns: [NAME_COLUMN, column('DriverName', 'Who gives the attributes.'), AGE_COLUMN],
  cells: (attributes, nowMs) => [
    nameCell(attributes),
    attributes.driverName ?? '',
    ageCell(attributes, nowMs),
  ],
});

function nameCell({ metadata }: KubeObject): string {
  const { annotations = {} } = metadata;
  const isDefault = DEFAULT_ANNOTATIONS.some((name) => annotations[name] === 'true');
  return isDefault ? `${metadata.name} (default)` : metadata.name;
}

/** Validates a StorageClass. */
function validateStorageClass(given: StorageClass): FieldError[] {
  const { reclaimPolicy = '', volumeBindingMode } = given;
  const errors = [
    ...driverErrors(given.provisioner, 'provisioner'),
    ...parameterErrors(given.parameters),
  ];
  if (reclaimPolicy !== '' && !RECLAIM_POLICIES.includes(reclaimPolicy)) {
    errors.push(notSupported('reclaimPolicy', reclaimPolicy, RECLAIM_POLICIES));
  }
  if (volumeBindingMode === undefined) errors.push(required('volumeBindingMode'));
  else if (!BINDING_MODES.includes(volumeBindingMode)) {
    errors.push(notSupported('volumeBindingMode', volumeBindingMode, BINDING_MODES));
  }
  return [...errors, ...topologyErrors(given.allowedTopologies ?? [])];
}

/** Failures of an update to a StorageClass. */
function validateStorageClassUpdate(given: StorageClass, old: StorageClass): FieldError[] {
  const errors = keptErrors(given, old, ['parameters', 'provisioner', 'reclaimPolicy']);
  if (given.volumeBindingMode === old.volumeBindingMode) return errors;
  return [...errors, immutable('volumeBindingMode', given.volumeBindingMode)];
}

/** Validates a VolumeAttributesClass. */
function validateVolumeAttributesClass(given: VolumeAttributesClass): FieldError[] {
  const errors = [
    ...driverErrors(given.driverName, 'driverName'),
    ...parameterErrors(given.parameters),
  ];
  if (Object.keys(given.parameters ?? {}).length > 0) return errors;
  return [...errors, required('parameters', 'must contain at least one key/value pair')];
}

/** Failures of an update to a VolumeAttributesClass. */
function validateVolumeAttributesClassUpdate(
  given: VolumeAttributesClass,
  old: VolumeAttributesClass,
): FieldError[] {
  return keptErrors(given, old, ['driverName', 'parameters']);
}

function keptErrors<T extends object>(given: T, old: T, names: readonly (keyof T & string)[]) {
  return names
    .filter((name) => !sameMeaning(given[name], old[name]))
    .map((name) => forbidden(name, `updates to ${name} are forbidden.`));
}

function driverErrors(name: string | undefined, at: string): FieldError[] {
  if (name === undefined || name === '') return [required(at)];
  const folded = name.toLowerCase();
  return validateGrammar(folded, labelKeyProblems, at);
}

function parameterErrors(parameters: Readonly<Record<string, string>> = {}): FieldError[] {
  const entries = Object.entries(parameters);
  if (entries.length > PARAMETERS_MAX) return [tooLong('parameters', PARAMETERS_MAX)];
  const errors = entries
    .filter(([name]) => name === '')
    .map(([name]) => invalid('parameters', name, 'field can not be empty.'));
  const bytes = entries.reduce((sum, pair) => sum + Buffer.byteLength(pair.join('')), 0);
  if (bytes > PARAMETERS_BYTES_MAX) errors.push(tooLong('parameters', PARAMETERS_BYTES_MAX));
  return errors;
}

function topologyErrors(terms: readonly TopologySelectorTerm[]): FieldError[] {
  const errors: FieldError[] = [];
  // An empty term counts as a duplicate.
  const seen = new Set<string>(['[]']);
  terms.forEach(({ matchLabelExpressions = [] }, index) => {
    const field = `allowedTopologies[${index}].matchLabelExpressions`;
    const keys = new Set<string>();
    matchLabelExpressions.forEach(({ key = '', values = [] }, position) => {
      const at = `${field}[${position}]`;
      if (values.length === 0) errors.push(required(`${at}.values`));
      const isRepeated = repeats(values);
      values.forEach((value, place) => {
        if (isRepeated[place]) errors.push(duplicate(`${at}.values[${place}]`, value));
      });
      errors.push(...validateGrammar(key, labelKeyProblems, `${at}.key`));
      if (keys.has(key)) errors.push(duplicate(`${at}.key`, key));
      keys.add(key);
    });
    const term = JSON.stringify(
      matchLabelExpressions.map(({ key, values }) => [key, [...(values ?? [])].sort()]).sort(),
    );
    if (seen.has(term)) errors.push(duplicate(field, ''));
    seen.add(term);
  });
  return errors;
}
