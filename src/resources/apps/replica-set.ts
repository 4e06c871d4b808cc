/** ReplicaSets. */

import { REPLICA_COLUMNS, replicaCells } from '../common/columns.ts';
import { declareKind, PLAIN, replicaScale, specAndStatus } from '../common/declare-kind.ts';
import { formatLabelSelector } from '../common/labels.ts';
import { validateNonNegative, validateUnchanged } from '../common/values-validation.ts';
import { defaultTemplateOf } from '../core/pod/defaults.ts';
import { nameWarnings, podWarnings } from '../core/pod/warnings.ts';
import type { ReplicaSet } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { legacyVersion } from './legacy-workloads.ts';
import { selectedTemplateErrors, validateReplicaCounts } from './workloads-validation.ts';

/** The declaration of ReplicaSet. */
export const replicaSetKind = declareKind<ReplicaSet>({
  ...PLAIN,
  group: 'apps',
  version: 'v1',
  kind: 'ReplicaSet',
  plural: 'replicasets',
  shortNames: ['rs'],
  categories: ['all'],
  namespaced: true,
  schema: 'io.k8s.api.apps.v1.ReplicaSet',
  served: [
    legacyVersion<ReplicaSet>('ReplicaSet', 'extensions', 'v1beta1', { since: 'v1.8' }),
    legacyVersion<ReplicaSet>('ReplicaSet', 'apps', 'v1beta2', { since: 'v1.9' }),
  ],
  ...specAndStatus<ReplicaSet>(() => ({ replicas: 0 })),
  scale: replicaScale<ReplicaSet>(({ spec }) => formatLabelSelector(spec.selector)),
  defaults: (replicaSet) => {
    const spec = replicaSet.spec ?? {};
    replicaSet.spec = spec;
    spec.replicas ??= 1;
    defaultTemplateOf(spec);
  },
  validate: validateReplicaSet,
  warnings: ({ metadata, spec }) => [
    ...nameWarnings(metadata.name),
    ...podWarnings(spec.template, 'spec.template'),
  ],
  validateUpdate: ({ spec }, old) =>
    validateUnchanged(spec.selector, old.spec.selector, 'spec.selector'),
  validateStatusUpdate: (replicaSet) => validateReplicaCounts(replicaSet.status),
  columns: REPLICA_COLUMNS,
  cells: (replicaSet, nowMs) =>
    replicaCells(replicaSet, formatLabelSelector(replicaSet.spec?.selector), nowMs),
});

/** Validates a ReplicaSet's spec. */
function validateReplicaSet(replicaSet: ReplicaSet): FieldError[] {
  const { spec } = replicaSet;
  return [
    ...validateNonNegative(spec.replicas, 'spec.replicas'),
    ...validateNonNegative(spec.minReadySeconds, 'spec.minReadySeconds'),
    ...selectedTemplateErrors(spec.selector, spec.template),
  ];
}
