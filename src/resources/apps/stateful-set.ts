/** StatefulSets: pods with stable names, an order, and storage of their own. */

import {
  AGE_COLUMN,
  ageCell,
  column,
  NAME_COLUMN,
  TEMPLATE_COLUMNS,
  templateCells,
} from '../common/columns.ts';
import { declareKind, PLAIN, replicaScale, specAndStatus } from '../common/declare-kind.ts';
import { sameMeaning } from '../common/equality.ts';
import { forbidden, invalid, required } from '../common/field-errors.ts';
import { isZeroShare, validateShare, validateShareMax } from '../common/int-or-string.ts';
import { formatLabelSelector } from '../common/labels.ts';
import { dnsLabelProblems } from '../common/names-validation.ts';
import { fractionWarnings } from '../common/resources-validation.ts';
import { isSoundSelector } from '../common/selectors-validation.ts';
import {
  validateCollisionCount,
  validateNonNegative,
  validateOptionalChoice,
  validateOptionalName,
} from '../common/values-validation.ts';
import { defaultTemplateOf } from '../core/pod/defaults.ts';
import { validatePodTemplate } from '../core/pod/validation/pod-spec.ts';
import {
  validateRunsForever,
  validateTemplateLabels,
  validateWorkloadSelector,
} from '../core/pod/validation/templates.ts';
import { podWarnings } from '../core/pod/warnings.ts';
import { validateClaimSpec } from '../core/volumes/validation/persistent-volume-claims.ts';
import type {
  PersistentVolumeClaim,
  RollingUpdateStatefulSetStrategy,
  StatefulSet,
  StatefulSetSpec,
  StatefulSetStatus,
  StatefulSetUpdateStrategy,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { legacyVersion } from './legacy-workloads.ts';

/** Mutable fields of a StatefulSet's spec. */
const CHANGEABLE = [
  'replicas',
  'ordinals',
  'template',
  'updateStrategy',
  'revisionHistoryLimit',
  'persistentVolumeClaimRetentionPolicy',
  'minReadySeconds',
] as const;

/** The declaration of StatefulSet. */
export const statefulSetKind = declareKind<StatefulSet>({
  ...PLAIN,
  group: 'apps',
  version: 'v1',
  kind: 'StatefulSet',
  plural: 'statefulsets',
  shortNames: ['sts'],
  categories: ['all'],
  namespaced: true,
  schema: 'io.k8s.api.apps.v1.StatefulSet',
  served: [
    legacyVersion<StatefulSet>('StatefulSet', 'apps', 'v1beta1', {
      since: 'v1.9',
      defaults: ({ spec }) => {
        spec.updateStrategy ??= {};
        spec.updateStrategy.type ||= 'OnDelete';
      },
    }),
    legacyVersion<StatefulSet>('StatefulSet', 'apps', 'v1beta2', { since: 'v1.9' }),
  ],
  ...specAndStatus<StatefulSet>(() => ({ replicas: 0, availableReplicas: 0 })),
  scale: replicaScale<StatefulSet>(({ spec }) => formatLabelSelector(spec.selector)),
  nameRule: 'dns-label',
  defaults: (statefulSet) => {
    const spec = statefulSet.spec ?? {};
    statefulSet.spec = spec;
    defaultSpec(spec);
    defaultTemplateOf(spec);
    for (const claim of spec.volumeClaimTemplates ?? []) defaultClaim(claim);
  },
  validate: validateStatefulSet,
  validateCreate: validateNewStatefulSet,
  warnings: ({ spec }) => [
    ...podWarnings(spec.template, 'spec.template'),
    ...(spec.volumeClaimTemplates ?? []).flatMap((claim, index) =>
      fractionWarnings(claim.spec?.resources, `spec.volumeClaimTemplates[${index}].resources`),
    ),
    ...((spec.revisionHistoryLimit ?? 0) < 0
      ? [
          'spec.revisionHistoryLimit: a negative value retains all historical revisions; a value >= 0 is recommended',
        ]
      : []),
  ],
  validateUpdate: validateStatefulSetUpdate,
  validateStatusUpdate: ({ status }, old) => validateStatefulSetStatus(status, old.status),
  columns: [
    NAME_COLUMN,
    column('Ready', 'Ready pods of the pods wanted.'),
    AGE_COLUMN,
    ...TEMPLATE_COLUMNS,
  ],
  cells: (statefulSet, nowMs) => [
    statefulSet.metadata.name,
    `${statefulSet.status?.readyReplicas ?? 0}/${statefulSet.spec?.replicas ?? 0}`,
    ageCell(statefulSet, nowMs),
    ...templateCells(statefulSet.spec?.template),
  ],
});

function defaultSpec(spec: StatefulSetSpec): void {
  spec.podManagementPolicy ||= 'OrderedReady';
  spec.updateStrategy ??= {};
  const strategy = spec.updateStrategy;
  // Only a strategy without a `type` gets a default `rollingUpdate`. A DaemonSet differs: it also
  // gets the default if the type is given as RollingUpdate.
  if (!strategy.type) {
    strategy.type = 'RollingUpdate';
    strategy.rollingUpdate ??= {};
  }
  if (strategy.type === 'RollingUpdate' && strategy.rollingUpdate !== undefined) {
    strategy.rollingUpdate.partition ??= 0;
  }
  spec.persistentVolumeClaimRetentionPolicy ??= {};
  spec.persistentVolumeClaimRetentionPolicy.whenDeleted ||= 'Retain';
  spec.persistentVolumeClaimRetentionPolicy.whenScaled ||= 'Retain';
  spec.replicas ??= 1;
  spec.revisionHistoryLimit ??= 10;
}

/**
 * Each claim in `volumeClaimTemplates` is a whole object, with kind, apiVersion and a Pending
 * status.
 */
function defaultClaim(claim: PersistentVolumeClaim): void {
  claim.apiVersion ||= 'v1';
  claim.kind ||= 'PersistentVolumeClaim';
  claim.spec ??= {};
  claim.spec.volumeMode ??= 'Filesystem';
  claim.status ??= {};
  claim.status.phase ||= 'Pending';
}

/** Validates a StatefulSet's spec, except for the checks that only apply at creation. */
function validateStatefulSet({ spec }: StatefulSet): FieldError[] {
  const { selector, template } = spec;
  const retention = spec.persistentVolumeClaimRetentionPolicy;
  const kept = 'spec.persistentVolumeClaimRetentionPolicy';
  return [
    ...managementErrors(spec.podManagementPolicy, 'spec.podManagementPolicy'),
    ...strategyErrors(spec.updateStrategy ?? {}, 'spec.updateStrategy'),
    ...validateOptionalChoice(retention?.whenDeleted, ['Retain', 'Delete'], `${kept}.whenDeleted`),
    ...validateOptionalChoice(retention?.whenScaled, ['Retain', 'Delete'], `${kept}.whenScaled`),
    ...validateNonNegative(spec.replicas, 'spec.replicas'),
    ...validateNonNegative(spec.minReadySeconds, 'spec.minReadySeconds'),
    ...validateNonNegative(spec.ordinals?.start, 'spec.ordinals.start'),
    ...validateWorkloadSelector(selector, 'statefulset'),
    ...(isSoundSelector(selector) ? [] : [invalid('spec.selector', selector, '')]),
    ...validateTemplateLabels(selector, template),
    ...validateRunsForever(template, 'StatefulSet'),
  ];
}

/**
 * Validates `volumeClaimTemplates`, `serviceName` and `template` of a new StatefulSet. The first
 * two are immutable; a stored template that predates these checks must not block other updates.
 */
function validateNewStatefulSet({ spec }: StatefulSet): FieldError[] {
  return [
    ...(spec.volumeClaimTemplates ?? []).flatMap((claim, index) =>
      validateClaimSpec(claim.spec, `spec.volumeClaimTemplates[${index}].spec`),
    ),
    ...validateOptionalName(spec.serviceName, dnsLabelProblems, 'spec.serviceName'),
    ...templateErrors(spec),
  ];
}

/** Validates the template if it has changed, and the immutable fields. */
function validateStatefulSetUpdate(
  { spec }: StatefulSet,
  { spec: old }: StatefulSet,
): FieldError[] {
  const errors = sameMeaning(spec.template, old.template) ? [] : templateErrors(spec);
  const frozen = { ...spec };
  for (const field of CHANGEABLE) Object.assign(frozen, { [field]: old[field] });
  if (sameMeaning(frozen, old)) return errors;
  const names = CHANGEABLE.map((field) => `'${field}'`);
  const listed = `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
  const why = `updates to statefulset spec for fields other than ${listed} are forbidden`;
  return [...errors, forbidden('spec', why)];
}

/** Validates the counts in a StatefulSet's status. */
function validateStatefulSetStatus(
  status: StatefulSetStatus | undefined,
  old: StatefulSetStatus | undefined,
): FieldError[] {
  if (status === undefined) return [];
  const errors: FieldError[] = [];
  const total = status.replicas ?? 0;
  for (const name of ['replicas', 'observedGeneration'] as const) {
    errors.push(...validateNonNegative(status[name], `status.${name}`));
  }
  const parts = [
    'readyReplicas',
    'currentReplicas',
    'updatedReplicas',
    'availableReplicas',
  ] as const;
  for (const name of parts) {
    const count = status[name] ?? 0;
    errors.push(...validateNonNegative(count, `status.${name}`));
    if (count > total) {
      errors.push(invalid(`status.${name}`, count, 'cannot be greater than status.replicas'));
    }
  }
  const { availableReplicas = 0, readyReplicas = 0 } = status;
  if (availableReplicas > readyReplicas) {
    const why = 'cannot be greater than status.readyReplicas';
    errors.push(invalid('status.availableReplicas', availableReplicas, why));
  }
  return [...errors, ...validateCollisionCount(status.collisionCount, old?.collisionCount)];
}

/**
 * Validates the template as the pods get it: the controller sets hostname and subdomain, and the
 * claims replace volumes of the same name.
 */
function templateErrors({ template, volumeClaimTemplates = [] }: StatefulSetSpec): FieldError[] {
  const claims = new Set(volumeClaimTemplates.map(({ metadata }) => metadata?.name ?? ''));
  const volumes = [
    ...[...claims].map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
    ...(template.spec.volumes ?? []).filter(({ name }) => !claims.has(name)),
  ];
  const spec = { ...template.spec, hostname: undefined, subdomain: undefined, volumes };
  return validatePodTemplate({ ...template, spec }, 'spec.template');
}

function managementErrors(policy: string | undefined, field: string): FieldError[] {
  if (policy === undefined || policy === '') return [required(field)];
  if (policy === 'OrderedReady' || policy === 'Parallel') return [];
  return [invalid(field, policy, "must be 'OrderedReady' or 'Parallel'")];
}

function strategyErrors(strategy: StatefulSetUpdateStrategy, field: string): FieldError[] {
  const { type = '', rollingUpdate } = strategy;
  switch (type) {
    case '':
      return [required(field)];
    case 'OnDelete': {
      if (rollingUpdate === undefined) return [];
      const why = "only allowed for updateStrategy 'RollingUpdate'";
      return [invalid(`${field}.rollingUpdate`, rollingUpdate, why)];
    }
    case 'RollingUpdate':
      return rollingErrors(rollingUpdate ?? {}, `${field}.rollingUpdate`);
    default:
      return [invalid(field, strategy, "must be 'RollingUpdate' or 'OnDelete'")];
  }
}

function rollingErrors(rolling: RollingUpdateStatefulSetStrategy, field: string): FieldError[] {
  const { partition, maxUnavailable } = rolling;
  const errors = validateNonNegative(partition, `${field}.partition`);
  if (maxUnavailable === undefined) return errors;
  const at = `${field}.maxUnavailable`;
  errors.push(...validateShare(maxUnavailable, at));
  if (isZeroShare(maxUnavailable)) errors.push(invalid(at, maxUnavailable, 'cannot be 0'));
  return [...errors, ...validateShareMax(maxUnavailable, at)];
}
