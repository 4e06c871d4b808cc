/** HorizontalPodAutoscalers: scale a workload by the metrics of its pods. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { assignOptional, declareKind, PLAIN, withoutUndefined } from '../common/declare-kind.ts';
import { sameMeaning } from '../common/equality.ts';
import { addedRule, forbidden, invalid, notSupported, required } from '../common/field-errors.ts';
import { validateQuantity } from '../common/resources-validation.ts';
import { validateNonNegative, validateOptionalChoice } from '../common/values-validation.ts';
import type {
  HorizontalPodAutoscaler,
  HorizontalPodAutoscalerStatus,
  HPAScalingRules,
  MetricSpec,
  MetricStatus,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { validateMetric, validateReference } from './metrics-validation.ts';
import { autoscalerVersions, cpuUtilizationMetric } from './versions.ts';

/** The default target if `metrics` is empty, in per cent of the CPU request. */
const DEFAULT_UTILIZATION = 80;
const METRICS_SHOWN_MAX = 2;
const UNKNOWN = '<unknown>';

const PERIOD_SECONDS_MAX = 1800;
const WINDOW_SECONDS_MAX = 3600;

/** The declaration of HorizontalPodAutoscaler. */
export const horizontalPodAutoscalerKind = declareKind<HorizontalPodAutoscaler>({
  ...PLAIN,
  group: 'autoscaling',
  version: 'v2',
  kind: 'HorizontalPodAutoscaler',
  plural: 'horizontalpodautoscalers',
  shortNames: ['hpa'],
  categories: ['all'],
  namespaced: true,
  schema: 'io.k8s.api.autoscaling.v2.HorizontalPodAutoscaler',
  served: autoscalerVersions,
  hasStatus: true,
  countsGeneration: true,
  defaults: (autoscaler) => {
    const spec = autoscaler.spec ?? { maxReplicas: 0 };
    autoscaler.spec = spec;
    spec.minReplicas ??= 1;
    if ((spec.metrics ?? []).length === 0)
      spec.metrics = [cpuUtilizationMetric(DEFAULT_UTILIZATION)];
    if (spec.behavior === undefined) return;
    const { scaleUp, scaleDown } = spec.behavior;
    spec.behavior.scaleUp = withDefaults(scaleUp, {
      stabilizationWindowSeconds: 0,
      selectPolicy: 'Max',
      policies: [
        { type: 'Pods', value: 4, periodSeconds: 15 },
        { type: 'Percent', value: 100, periodSeconds: 15 },
      ],
    });
    spec.behavior.scaleDown = withDefaults(scaleDown, {
      selectPolicy: 'Max',
      policies: [{ type: 'Percent', value: 100, periodSeconds: 15 }],
    });
  },
  prepareCreate: (autoscaler) => {
    autoscaler.status = { desiredReplicas: 0 };
  },
  prepareUpdate: (autoscaler, old) => assignOptional(autoscaler, 'status', old.status),
  validate: validateAutoscaler,
  validateCreate: validateTargetGroup,
  validateUpdate: (autoscaler, { spec: old }) =>
    sameMeaning(autoscaler.spec.scaleTargetRef, old.scaleTargetRef)
      ? []
      : validateTargetGroup(autoscaler),
  validateStatusUpdate: ({ status }) => validateAutoscalerStatus(status),
  columns: [
    NAME_COLUMN,
    column('Reference', 'What it scales.'),
    column('Targets', 'Measured and wanted value of its metrics.'),
    column('MinPods', 'Fewest pods.'),
    column('MaxPods', 'Most pods.'),
    column('Replicas', 'Pods there are.'),
    AGE_COLUMN,
  ],
  cells: (autoscaler, nowMs) => {
    const { metadata, spec, status } = autoscaler;
    const { kind = '', name = '' } = spec?.scaleTargetRef ?? {};
    return [
      metadata.name,
      `${kind}/${name}`,
      metricsCell(spec?.metrics ?? [], status?.currentMetrics ?? []),
      String(spec?.minReplicas ?? '<unset>'),
      spec?.maxReplicas ?? 0,
      status?.currentReplicas ?? 0,
      ageCell(autoscaler, nowMs),
    ];
  },
});

function withDefaults(
  rules: HPAScalingRules | undefined,
  defaults: HPAScalingRules,
): HPAScalingRules {
  return { ...defaults, ...withoutUndefined(rules ?? {}) };
}

/** Formats the Targets column as kubectl shows it: `cpu: 12%/50%, 3/10 (avg) + 1 more...`. */
function metricsCell(metrics: readonly MetricSpec[], current: readonly MetricStatus[]): string {
  if (metrics.length === 0) return '<none>';
  const shown = metrics
    .slice(0, METRICS_SHOWN_MAX)
    .map((metric, index) => metricCell(metric, current[index]));
  const more = metrics.length - shown.length;
  return `${shown.join(', ')}${more > 0 ? ` + ${more} more...` : ''}`;
}

function metricCell(metric: MetricSpec, status: MetricStatus | undefined): string {
  const resource = metric.resource ?? metric.containerResource;
  if (resource !== undefined) {
    const current = (status?.resource ?? status?.containerResource)?.current;
    const { averageValue, averageUtilization } = resource.target ?? {};
    if (averageValue !== undefined) {
      return `${resource.name}: ${current?.averageValue ?? UNKNOWN}/${averageValue}`;
    }
    const target = averageUtilization === undefined ? '<auto>' : `${averageUtilization}%`;
    const share = current?.averageUtilization;
    return `${resource.name}: ${share === undefined ? UNKNOWN : `${share}%`}/${target}`;
  }
  const { target } = metric.pods ?? metric.object ?? metric.external ?? {};
  const current = (status?.pods ?? status?.object ?? status?.external)?.current;
  if (target?.averageValue === undefined) {
    return `${current?.value ?? UNKNOWN}/${target?.value ?? UNKNOWN}`;
  }
  const ratio = `${current?.averageValue ?? UNKNOWN}/${target.averageValue}`;
  return metric.pods === undefined ? `${ratio} (avg)` : ratio;
}

/** Validates an autoscaler's spec. */
function validateAutoscaler({ spec }: HorizontalPodAutoscaler): FieldError[] {
  const { minReplicas = 1, maxReplicas = 0, metrics = [], behavior } = spec;
  const errors: FieldError[] = [];
  if (minReplicas < 0) {
    errors.push(invalid('spec.minReplicas', minReplicas, 'must be greater than or equal to 0'));
  }
  if (maxReplicas < 1) {
    errors.push(invalid('spec.maxReplicas', maxReplicas, 'must be greater than 0'));
  }
  if (maxReplicas < minReplicas) {
    const why = 'must be greater than or equal to `minReplicas`';
    errors.push(invalid('spec.maxReplicas', maxReplicas, why));
  }
  errors.push(...validateReference(spec.scaleTargetRef, 'spec.scaleTargetRef'));
  metrics.forEach((metric, index) => {
    errors.push(...validateMetric(metric, `spec.metrics[${index}]`));
  });
  if (minReplicas === 0 && !metrics.some(({ object, external }) => object ?? external)) {
    const why =
      'must specify at least one Object or External metric to support scaling to zero replicas';
    errors.push(forbidden('spec.metrics', why));
  }
  return [
    ...errors,
    ...rulesErrors(behavior?.scaleUp, 'spec.behavior.scaleUp'),
    ...rulesErrors(behavior?.scaleDown, 'spec.behavior.scaleDown'),
  ];
}

/**
 * Refuses a scaleTargetRef without an API group, unless its kind is ReplicationController. Only
 * checked if the target is new, so that stored autoscalers without a group can still be updated.
 */
function validateTargetGroup({ spec }: HorizontalPodAutoscaler): FieldError[] {
  const { kind, apiVersion = '' } = spec.scaleTargetRef ?? {};
  if (kind === 'ReplicationController' || apiVersion.indexOf('/') > 0) return [];
  const why = 'apiVersion must specify API group';
  return [invalid('spec.scaleTargetRef.apiVersion', apiVersion, why)];
}

/** Validates the counts in a HorizontalPodAutoscaler's status. */
function validateAutoscalerStatus(status: HorizontalPodAutoscalerStatus | undefined): FieldError[] {
  return [
    ...validateNonNegative(status?.currentReplicas, 'status.currentReplicas'),
    ...validateNonNegative(status?.desiredReplicas, 'status.desiredReplicas'),
  ];
}

function rulesErrors(rules: HPAScalingRules | undefined, field: string): FieldError[] {
  if (rules === undefined) return [];
  const { stabilizationWindowSeconds: window = 0, selectPolicy, policies = [] } = rules;
  const errors: FieldError[] = [];
  const at = `${field}.stabilizationWindowSeconds`;
  if (window < 0) errors.push(invalid(at, window, 'must be greater than or equal to zero'));
  if (window > WINDOW_SECONDS_MAX) {
    errors.push(invalid(at, window, `must be less than or equal to ${WINDOW_SECONDS_MAX}`));
  }
  const choices = ['Disabled', 'Max', 'Min'];
  errors.push(...validateOptionalChoice(selectPolicy, choices, `${field}.selectPolicy`));
  if (policies.length === 0) {
    errors.push(required(`${field}.policies`, 'must specify at least one Policy'));
  }
  policies.forEach(({ type = '', value = 0, periodSeconds = 0 }, index) => {
    const policy = `${field}.policies[${index}]`;
    if (type !== 'Pods' && type !== 'Percent') {
      errors.push(notSupported(`${policy}.type`, type, ['Percent', 'Pods']));
    }
    if (value <= 0) errors.push(invalid(`${policy}.value`, value, 'must be greater than zero'));
    if (periodSeconds <= 0) {
      errors.push(invalid(`${policy}.periodSeconds`, periodSeconds, 'must be greater than zero'));
    }
    if (periodSeconds > PERIOD_SECONDS_MAX) {
      const why = `must be less than or equal to ${PERIOD_SECONDS_MAX}`;
      errors.push(invalid(`${policy}.periodSeconds`, periodSeconds, why));
    }
  });
  const tolerance = validateQuantity(rules.tolerance ?? 0, 'tolerance', `${field}.tolerance`);
  return [...errors, ...addedRule(tolerance)];
}
