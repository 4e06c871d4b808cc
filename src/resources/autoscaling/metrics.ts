/**
 * Conversion of HorizontalPodAutoscaler metrics between autoscaling/v2 and v2beta1, which has a
 * field per target; the annotations of autoscaling/v1 use the v2beta1 form, too.
 */
import { withoutUndefined } from '../common/declare-kind.ts';
import type {
  CrossVersionObjectReference,
  LabelSelector,
  MetricSpec,
  MetricStatus,
  MetricTarget,
  Quantity,
} from '../generated/kinds.ts';

/** One metric of v2beta1: the type's name, and below it the fields of that type. */
export type FlatMetric = {
  type: string;
  resource?: FlatSource | undefined;
  containerResource?: FlatSource | undefined;
  pods?: FlatSource | undefined;
  object?: FlatSource | undefined;
  external?: FlatSource | undefined;
};

type FlatSource = {
  name?: string | undefined;
  container?: string | undefined;
  metricName?: string | undefined;
  selector?: LabelSelector | undefined;
  metricSelector?: LabelSelector | undefined;
  target?: CrossVersionObjectReference | undefined;
  averageValue?: Quantity | undefined;
  targetValue?: Quantity | undefined;
  targetAverageValue?: Quantity | undefined;
  targetAverageUtilization?: number | undefined;
  currentValue?: Quantity | undefined;
  currentAverageValue?: Quantity | undefined;
  currentAverageUtilization?: number | undefined;
};

/** Any metric source of v2, in spec or status: the fields of all types. */
type Source = {
  name?: string | undefined;
  container?: string | undefined;
  metric?: { name: string; selector?: LabelSelector | undefined } | undefined;
  describedObject?: CrossVersionObjectReference | undefined;
  target?: Omit<MetricTarget, 'type'> | undefined;
  current?: Omit<MetricTarget, 'type'> | undefined;
};

const SOURCES = ['resource', 'containerResource', 'pods', 'object', 'external'] as const;
type SourceName = (typeof SOURCES)[number];

/** Converts a metric of the spec from v2beta1 to v2. */
export function metricOfFlat(flat: FlatMetric): MetricSpec {
  return convert(flat, (source: FlatSource, name) => {
    const averageValue = name === 'object' ? source.averageValue : source.targetAverageValue;
    // v2beta1 requires `targetValue` in object metrics. So if an average is given too, a
    // `targetValue` of zero means that there is no target value.
    const value = averageValue !== undefined && isZero(source) ? undefined : source.targetValue;
    const averageUtilization = source.targetAverageUtilization;
    const target = withoutUndefined({ type: '', value, averageValue, averageUtilization });
    target.type = typeOf(target);
    return { ...identityOfFlat(source, name), target };
  });
}

/** Converts a metric of the status from v2beta1 to v2. */
export function statusOfFlat(flat: FlatMetric): MetricStatus {
  return convert(flat, (source: FlatSource, name) => {
    const averageValue = name === 'object' ? source.averageValue : source.currentAverageValue;
    const current = withoutUndefined({
      value: source.currentValue,
      averageValue,
      averageUtilization: source.currentAverageUtilization,
    });
    return { ...identityOfFlat(source, name), current };
  });
}

/** Converts a metric of the spec from v2 to v2beta1. */
export function flatOfMetric(metric: MetricSpec): FlatMetric {
  return convert(metric, (source: Source, name) => {
    const { value, averageValue, averageUtilization } = source.target ?? {};
    const average = name === 'object' ? { averageValue } : { targetAverageValue: averageValue };
    const targetAverageUtilization = averageUtilization;
    return withoutUndefined({
      ...flatIdentity(source, name),
      ...average,
      targetValue: value,
      targetAverageUtilization,
    });
  });
}

/** Converts a metric of the status from v2 to v2beta1. */
export function flatOfStatus(metric: MetricStatus): FlatMetric {
  return convert(metric, (source: Source, name) => {
    const { value, averageValue, averageUtilization } = source.current ?? {};
    // In v2beta1 each source has its own fields, and one required quantity.
    const [currentValue, currentAverageValue] = [value ?? '0', averageValue ?? '0'];
    const ofResource = { currentAverageUtilization: averageUtilization, currentAverageValue };
    const fields = {
      resource: ofResource,
      containerResource: ofResource,
      pods: { currentAverageValue },
      object: { currentValue, averageValue },
      external: { currentValue, currentAverageValue: averageValue },
    };
    return withoutUndefined({ ...flatIdentity(source, name), ...fields[name] });
  });
}

/** Converts the source of a metric; the callers know the types of both sides. */
function convert<From, To extends { type: string }>(
  metric: { type: string },
  change: (source: From, name: SourceName) => object,
): To {
  const converted: Record<string, unknown> = { type: metric.type };
  for (const name of SOURCES) {
    const source = (metric as Partial<Record<SourceName, From>>)[name];
    if (source !== undefined) converted[name] = change(source, name);
  }
  return converted as To;
}

function identityOfFlat(source: FlatSource, name: SourceName): object {
  const { metricName = '', selector, metricSelector, target, container } = source;
  if (name === 'resource' || name === 'containerResource') {
    return withoutUndefined({ name: source.name, container });
  }
  const metric = withoutUndefined({ name: metricName, selector: selector ?? metricSelector });
  return withoutUndefined({ metric, describedObject: name === 'object' ? target : undefined });
}

function flatIdentity(source: Source, name: SourceName): object {
  const { metric, describedObject, container } = source;
  if (name === 'resource' || name === 'containerResource') {
    return withoutUndefined({ name: source.name, container });
  }
  const selector = name === 'external' ? 'metricSelector' : 'selector';
  return withoutUndefined({
    metricName: metric?.name,
    [selector]: metric?.selector,
    target: describedObject,
  });
}

function isZero({ targetValue }: FlatSource): boolean {
  return targetValue === undefined || targetValue === '0';
}

function typeOf({ averageValue, averageUtilization }: Omit<MetricTarget, 'type'>): string {
  if (averageUtilization !== undefined) return 'Utilization';
  return averageValue === undefined ? 'Value' : 'AverageValue';
}
