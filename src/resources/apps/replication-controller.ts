/**
 * ReplicationControllers: the predecessor of ReplicaSets. Their selector is a plain map of labels.
 */

import { REPLICA_COLUMNS, replicaCells } from '../common/columns.ts';
import { declareKind, PLAIN, replicaScale, specAndStatus } from '../common/declare-kind.ts';
import { required } from '../common/field-errors.ts';
import { formatLabels } from '../common/labels.ts';
import { olderVersion } from '../common/older-version.ts';
import { validateNonNegative } from '../common/values-validation.ts';
import { defaultPodTemplate } from '../core/pod/defaults.ts';
import { validatePodTemplate } from '../core/pod/validation/pod-spec.ts';
import { unselectedError, validateRunsForever } from '../core/pod/validation/templates.ts';
import { podWarnings } from '../core/pod/warnings.ts';
import type { ReplicationController } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { validateReplicaCounts } from './workloads-validation.ts';

/** The declaration of ReplicationController. */
export const replicationControllerKind = declareKind<ReplicationController>({
  ...PLAIN,
  group: '',
  version: 'v1',
  kind: 'ReplicationController',
  plural: 'replicationcontrollers',
  shortNames: ['rc'],
  categories: ['all'],
  namespaced: true,
  schema: 'io.k8s.api.core.v1.ReplicationController',
  orphansByDefault: true,
  ...specAndStatus<ReplicationController>(() => ({ replicas: 0 })),
  scale: replicaScale<ReplicationController>(({ spec }) => plainSelector(spec.selector)),
  scaleVersions: [
    olderVersion('ReplicationController', 'extensions', 'v1beta1', { storage: 'v1' }),
  ],
  defaults: (controller) => {
    const spec = controller.spec ?? {};
    controller.spec = spec;
    spec.replicas ??= 1;
    if (spec.template === undefined) return;
    defaultPodTemplate(spec.template);
    const labels = spec.template.metadata?.labels;
    if (labels === undefined) return;
    if (isEmpty(spec.selector)) spec.selector = { ...labels };
    if (isEmpty(controller.metadata.labels)) controller.metadata.labels = { ...labels };
  },
  validate: validateReplicationController,
  warnings: ({ spec }) => podWarnings(spec.template, 'spec.template'),
  validateStatusUpdate: ({ status }) => validateReplicaCounts(status),
  selectableFields: ({ status }) => ({ 'status.replicas': String(status?.replicas ?? 0) }),
  columns: REPLICA_COLUMNS,
  cells: (controller, nowMs) =>
    replicaCells(controller, formatLabels(controller.spec?.selector), nowMs),
});

type Labels = Readonly<Record<string, string>> | undefined;

function isEmpty(labels: Labels): boolean {
  return Object.keys(labels ?? {}).length === 0;
}

function plainSelector(selector: Labels): string {
  return isEmpty(selector) ? '' : formatLabels(selector);
}

/** Validates a ReplicationController's spec. */
function validateReplicationController({ spec }: ReplicationController): FieldError[] {
  const errors = [
    ...validateNonNegative(spec.minReadySeconds, 'spec.minReadySeconds'),
    ...(Object.keys(spec.selector ?? {}).length === 0 ? [required('spec.selector')] : []),
    ...validateNonNegative(spec.replicas, 'spec.replicas'),
  ];
  const { selector = {}, template } = spec;
  if (template === undefined) return [...errors, required('spec.template')];
  const labels = template.metadata?.labels ?? {};
  const isSelected = Object.entries(selector).every(([key, value]) => labels[key] === value);
  return [
    ...errors,
    ...(isSelected ? [] : [unselectedError(template)]),
    ...validatePodTemplate(template, 'spec.template'),
    ...validateRunsForever(template, 'ReplicationController'),
  ];
}
