/** DaemonSets: one pod on every node that fits. */

import { type Int64, toInt64 } from '../../lib/exact-json.ts';
import {
  AGE_COLUMN,
  ageCell,
  column,
  NAME_COLUMN,
  TEMPLATE_COLUMNS,
  templateCells,
  wideColumn,
} from '../common/columns.ts';
import { declareKind, PLAIN, specAndStatus, takeAnnotation } from '../common/declare-kind.ts';
import { sameMeaning } from '../common/equality.ts';
import { invalid, notSupported, required } from '../common/field-errors.ts';
import { isZeroShare, validateShare, validateShareMax } from '../common/int-or-string.ts';
import { parseInt64 } from '../common/int64.ts';
import { formatLabelSelector, formatLabels } from '../common/labels.ts';
import {
  validateCollisionCount,
  validateNonNegative,
  validateUnchanged,
} from '../common/values-validation.ts';
import { defaultTemplateOf } from '../core/pod/defaults.ts';
import { validatePodTemplate } from '../core/pod/validation/pod-spec.ts';
import {
  validateRunsForever,
  validateTemplateLabels,
  validateWorkloadSelector,
} from '../core/pod/validation/templates.ts';
import { podWarnings } from '../core/pod/warnings.ts';
import type {
  DaemonSet,
  DaemonSetSpec,
  DaemonSetStatus,
  DaemonSetUpdateStrategy,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { legacyVersion } from './legacy-workloads.ts';

/**
 * Counts the changes of a DaemonSet's template; older versions show it as
 * `spec.templateGeneration`.
 */
const TEMPLATE_GENERATION = 'deprecated.daemonset.template.generation';

const COUNTS = [
  'currentNumberScheduled',
  'numberMisscheduled',
  'desiredNumberScheduled',
  'numberReady',
  'observedGeneration',
  'updatedNumberScheduled',
  'numberAvailable',
  'numberUnavailable',
] as const;

const lifecycle = specAndStatus<DaemonSet>(() => ({
  currentNumberScheduled: 0,
  desiredNumberScheduled: 0,
  numberMisscheduled: 0,
  numberReady: 0,
}));

/** The declaration of DaemonSet. */
export const daemonSetKind = declareKind<DaemonSet>({
  ...PLAIN,
  group: 'apps',
  version: 'v1',
  kind: 'DaemonSet',
  plural: 'daemonsets',
  shortNames: ['ds'],
  categories: ['all'],
  namespaced: true,
  schema: 'io.k8s.api.apps.v1.DaemonSet',
  served: [
    legacyVersion<DaemonSet>('DaemonSet', 'extensions', 'v1beta1', {
      since: 'v1.8',
      defaults: ({ spec }) => {
        spec.updateStrategy ??= {};
        spec.updateStrategy.type ||= 'OnDelete';
      },
      convert: { toStorage: hideTemplateGeneration, fromStorage: showTemplateGeneration },
    }),
    legacyVersion<DaemonSet>('DaemonSet', 'apps', 'v1beta2', { since: 'v1.9' }),
  ],
  ...lifecycle,
  defaults: (daemonSet) => {
    const spec = daemonSet.spec ?? {};
    daemonSet.spec = spec;
    defaultStrategy(spec);
    spec.revisionHistoryLimit ??= 10;
    defaultTemplateOf(spec);
  },
  prepareCreate: (daemonSet, context) => {
    lifecycle.prepareCreate?.(daemonSet, context);
    const given = templateGeneration(daemonSet);
    setTemplateGeneration(daemonSet, given < 1n ? 1n : given);
  },
  prepareUpdate: (daemonSet, old, context) => {
    lifecycle.prepareUpdate?.(daemonSet, old, context);
    const changed = !sameMeaning(daemonSet.spec.template, old.spec.template);
    setTemplateGeneration(daemonSet, templateGeneration(old) + (changed ? 1n : 0n));
  },
  // A status update in apps/v1 may change annotations, except for this count.
  prepareStatusUpdate: (daemonSet, old) =>
    setTemplateGeneration(daemonSet, templateGeneration(old)),
  validate: validateDaemonSet,
  warnings: ({ spec }) => podWarnings(spec.template, 'spec.template'),
  validateUpdate: ({ spec }, old) =>
    validateUnchanged(spec.selector, old.spec.selector, 'spec.selector'),
  validateStatusUpdate: ({ status }, old) => validateDaemonSetStatus(status, old.status),
  columns: [
    NAME_COLUMN,
    column('Desired', 'Nodes that should run a pod of it.', 'integer'),
    column('Current', 'Nodes that run one and should.', 'integer'),
    column('Ready', 'Nodes whose pod is ready.', 'integer'),
    column('Up-to-date', 'Nodes whose pod is of the current template.', 'integer'),
    column('Available', 'Nodes whose pod has been ready long enough.', 'integer'),
    column('Node Selector', 'Labels of the nodes it runs on.'),
    AGE_COLUMN,
    ...TEMPLATE_COLUMNS,
    wideColumn('Selector', 'Label selector of its pods.'),
  ],
  cells: (daemonSet, nowMs) => [
    daemonSet.metadata.name,
    daemonSet.status?.desiredNumberScheduled ?? 0,
    daemonSet.status?.currentNumberScheduled ?? 0,
    daemonSet.status?.numberReady ?? 0,
    daemonSet.status?.updatedNumberScheduled ?? 0,
    daemonSet.status?.numberAvailable ?? 0,
    formatLabels(daemonSet.spec?.template?.spec?.nodeSelector),
    ageCell(daemonSet, nowMs),
    ...templateCells(daemonSet.spec?.template),
    formatLabelSelector(daemonSet.spec?.selector),
  ],
});

function defaultStrategy(spec: DaemonSetSpec): void {
  spec.updateStrategy ??= {};
  spec.updateStrategy.type ||= 'RollingUpdate';
  if (spec.updateStrategy.type !== 'RollingUpdate') return;
  spec.updateStrategy.rollingUpdate ??= {};
  spec.updateStrategy.rollingUpdate.maxUnavailable ??= 1;
  spec.updateStrategy.rollingUpdate.maxSurge ??= 0;
}

/** A DaemonSet as extensions/v1beta1 has it. */
type OldSpec = DaemonSetSpec & { templateGeneration?: Int64 };

function hideTemplateGeneration(daemonSet: DaemonSet): void {
  const spec: OldSpec = daemonSet.spec;
  if (spec.templateGeneration !== undefined) {
    setTemplateGeneration(daemonSet, parseInt64(String(spec.templateGeneration)) ?? 0n);
  }
  delete spec.templateGeneration;
}

function showTemplateGeneration(daemonSet: DaemonSet): DaemonSet {
  const shown = { ...daemonSet, metadata: { ...daemonSet.metadata } };
  if (takeAnnotation(shown, TEMPLATE_GENERATION) === undefined) return daemonSet;
  const spec: OldSpec = {
    ...daemonSet.spec,
    templateGeneration: toInt64(templateGeneration(daemonSet)),
  };
  return { ...shown, spec };
}

/** The template generation of a DaemonSet; 0 without the annotation. */
function templateGeneration({ metadata }: DaemonSet): bigint {
  return parseInt64(metadata.annotations?.[TEMPLATE_GENERATION]) ?? 0n;
}

function setTemplateGeneration(daemonSet: DaemonSet, generation: bigint): void {
  const { metadata } = daemonSet;
  if (metadata.annotations?.[TEMPLATE_GENERATION] === String(generation)) return;
  metadata.annotations = { ...metadata.annotations, [TEMPLATE_GENERATION]: String(generation) };
}

/** Validates a DaemonSet's spec. */
function validateDaemonSet({ spec }: DaemonSet): FieldError[] {
  const { selector, template } = spec;
  return [
    // Upstream has no message of its own for a missing selector; it reports that the selector does
    // not match the template.
    ...(selector === undefined ? [] : validateWorkloadSelector(selector, 'daemonset')),
    ...validateTemplateLabels(selector, template),
    ...validatePodTemplate(template, 'spec.template'),
    ...validateRunsForever(template, 'DaemonSet'),
    ...validateNonNegative(spec.minReadySeconds, 'spec.minReadySeconds'),
    ...strategyErrors(spec.updateStrategy ?? {}, 'spec.updateStrategy'),
    ...validateNonNegative(spec.revisionHistoryLimit, 'spec.revisionHistoryLimit'),
  ];
}

/** Validates the counts in a DaemonSet's status. */
function validateDaemonSetStatus(
  status: DaemonSetStatus | undefined,
  old: DaemonSetStatus | undefined,
): FieldError[] {
  return [
    ...COUNTS.flatMap((name) => validateNonNegative(status?.[name], `status.${name}`)),
    ...validateCollisionCount(status?.collisionCount, old?.collisionCount),
  ];
}

function strategyErrors(strategy: DaemonSetUpdateStrategy, field: string): FieldError[] {
  if (strategy.type === 'OnDelete') return [];
  if (strategy.type !== 'RollingUpdate') {
    return [notSupported(field, strategy, ['RollingUpdate', 'OnDelete'])];
  }
  const { rollingUpdate } = strategy;
  const at = `${field}.rollingUpdate`;
  if (rollingUpdate === undefined) return [required(at)];
  const { maxUnavailable, maxSurge } = rollingUpdate;
  const errors = [
    ...validateShare(maxUnavailable, `${at}.maxUnavailable`),
    ...validateShare(maxSurge, `${at}.maxSurge`),
    ...validateShareMax(maxUnavailable, `${at}.maxUnavailable`),
    ...validateShareMax(maxSurge, `${at}.maxSurge`),
  ];
  if (!isZeroShare(maxUnavailable) && !isZeroShare(maxSurge)) {
    const why = 'may not be set when maxUnavailable is non-zero';
    errors.push(invalid(`${at}.maxSurge`, maxSurge, why));
  } else if (isZeroShare(maxUnavailable) && isZeroShare(maxSurge)) {
    errors.push(required(`${at}.maxUnavailable`, 'cannot be 0 when maxSurge is 0'));
  }
  return errors;
}
