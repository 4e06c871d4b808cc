/** Validation of `spec.metrics` of HorizontalPodAutoscalers. */
import { forbidden, invalid, notSupported, required } from '../common/field-errors.ts';
import { pathSegmentProblems } from '../common/names-validation.ts';
import { parseQuantity } from '../common/quantity.ts';
import { containerResourceNameErrors } from '../common/resource-names.ts';
import { validateDnsLabel, validateGrammar, validateName } from '../common/values-validation.ts';
import type {
  CrossVersionObjectReference,
  MetricIdentifier,
  MetricSpec,
  MetricTarget,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

/** Metric types with the source that each needs. */
const SOURCES = {
  Object: 'object',
  External: 'external',
  Pods: 'pods',
  Resource: 'resource',
  ContainerResource: 'containerResource',
} as const;
type Source = (typeof SOURCES)[keyof typeof SOURCES];
const TYPES = Object.keys(SOURCES).sort();

/**
 * Validates one metric: type, source and target. If several sources are set, which is an error,
 * only the first is checked.
 */
export function validateMetric(metric: MetricSpec, field: string): FieldError[] {
  const { type = '' } = metric;
  const errors: FieldError[] = [];
  if (type === '') errors.push(required(`${field}.type`, 'must specify a metric source type'));
  if (!TYPES.includes(type)) errors.push(notSupported(`${field}.type`, type, TYPES));
  const given = Object.values(SOURCES).filter((name) => metric[name] !== undefined);
  const [first] = given;
  if (first !== undefined) errors.push(...sourceErrors(metric, first, `${field}.${first}`));
  const wanted: Source | undefined = SOURCES[type as keyof typeof SOURCES];
  if (wanted !== undefined && !given.includes(wanted)) {
    const why = 'must populate information for the given metric source';
    errors.push(required(`${field}.${wanted}`, why));
  }
  if (given.length < 2) return errors;
  const why = 'must populate the given metric source only';
  const others = given.filter((name) => name !== wanted);
  return [...errors, ...others.map((name) => forbidden(`${field}.${name}`, why))];
}

/** Validates a reference to an object of any version. */
export function validateReference(
  reference: CrossVersionObjectReference | undefined,
  field: string,
): FieldError[] {
  return [
    ...validateName(reference?.kind, pathSegmentProblems, `${field}.kind`),
    ...validateName(reference?.name, pathSegmentProblems, `${field}.name`),
    ...versionErrors(reference?.apiVersion, `${field}.apiVersion`),
  ];
}

function versionErrors(apiVersion = '', field: string): FieldError[] {
  if (apiVersion.split('/').length <= 2) return [];
  return [invalid(field, apiVersion, `unexpected GroupVersion string: ${apiVersion}`)];
}

function sourceErrors(metric: MetricSpec, name: Source, field: string): FieldError[] {
  const source = metric[name];
  const target = source?.target ?? { type: '' };
  const errors: FieldError[] = [];
  if (name === 'object') {
    errors.push(...validateReference(metric.object?.describedObject, `${field}.describedObject`));
  }
  if (name === 'resource' || name === 'containerResource') {
    if (!metric[name]?.name) errors.push(required(`${field}.name`, 'must specify a resource name'));
  } else {
    errors.push(...metricErrors(metric[name]?.metric, `${field}.metric`));
  }
  if (name === 'containerResource') {
    const { container = '', name: resource = '' } = metric.containerResource ?? {};
    if (resource !== '') errors.push(...containerResourceNameErrors(resource, `${field}.name`));
    errors.push(
      ...(container === ''
        ? [required(`${field}.container`, 'must specify a container')]
        : validateDnsLabel(container, `${field}.container`)),
    );
  }
  errors.push(...targetErrors(target, `${field}.target`));
  return [...errors, ...aimErrors(target, name, `${field}.target`)];
}

/** Validates that a metric's target sets a value that its source supports. */
function aimErrors(target: MetricTarget, name: Source, field: string): FieldError[] {
  const { value, averageValue, averageUtilization } = target;
  switch (name) {
    case 'object': {
      const why = 'must set either a target value or averageValue';
      const none = value === undefined && averageValue === undefined;
      return none ? [required(`${field}.averageValue`, why)] : [];
    }
    case 'external': {
      if (value === undefined && averageValue === undefined) {
        const why = 'must set either a target value for metric or a per-pod target';
        return [required(`${field}.averageValue`, why)];
      }
      if (value === undefined || averageValue === undefined) return [];
      const why = 'may not set both a target value for metric and a per-pod target';
      return [forbidden(`${field}.value`, why)];
    }
    case 'pods': {
      const why = 'must specify a positive target averageValue';
      return averageValue === undefined ? [required(`${field}.averageValue`, why)] : [];
    }
    default: {
      if (averageUtilization === undefined && averageValue === undefined) {
        const why = 'must set either a target raw value or a target utilization';
        return [required(`${field}.averageUtilization`, why)];
      }
      if (averageUtilization === undefined || averageValue === undefined) return [];
      const why = 'may not set both a target raw value and a target utilization';
      return [forbidden(`${field}.averageValue`, why)];
    }
  }
}

function targetErrors(target: MetricTarget, field: string): FieldError[] {
  const { type = '', averageUtilization } = target;
  const errors: FieldError[] = [];
  if (type === '') errors.push(required(`${field}.type`, 'must specify a metric target type'));
  if (!['Utilization', 'Value', 'AverageValue'].includes(type)) {
    const why = 'must be either Utilization, Value, or AverageValue';
    errors.push(invalid(`${field}.type`, type, why));
  }
  for (const name of ['value', 'averageValue'] as const) {
    const quantity = target[name];
    if (quantity === undefined || (parseQuantity(quantity)?.nanos ?? 0n) > 0n) continue;
    errors.push(invalid(`${field}.${name}`, quantity, 'must be positive'));
  }
  if (averageUtilization !== undefined && averageUtilization < 1) {
    const why = 'must be greater than 0';
    errors.push(invalid(`${field}.averageUtilization`, averageUtilization, why));
  }
  return errors;
}

function metricErrors(metric: MetricIdentifier | undefined, field: string): FieldError[] {
  const name = metric?.name ?? '';
  if (name === '') return [required(`${field}.name`, 'must specify a metric name')];
  return validateGrammar(name, pathSegmentProblems, `${field}.name`);
}
