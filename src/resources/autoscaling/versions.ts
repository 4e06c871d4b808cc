/**
 * HorizontalPodAutoscalers in the versions before autoscaling/v2. Annotations hold the fields that
 * a version lacks, so that reading and writing back an object loses nothing.
 */

import { isRecord } from '../../lib/is-record.ts';
import { takeAnnotation } from '../common/declare-kind.ts';
import { checkStructure } from '../common/decode.ts';
import { olderVersion } from '../common/older-version.ts';
import type {
  HorizontalPodAutoscaler,
  HorizontalPodAutoscalerStatus,
  MetricSpec,
} from '../generated/kinds.ts';
import type { KubeObject, ServedVersion } from '../types.ts';
import {
  type FlatMetric,
  flatOfMetric,
  flatOfStatus,
  metricOfFlat,
  statusOfFlat,
} from './metrics.ts';

const METRICS = 'autoscaling.alpha.kubernetes.io/metrics';
const CURRENT_METRICS = 'autoscaling.alpha.kubernetes.io/current-metrics';
const CONDITIONS = 'autoscaling.alpha.kubernetes.io/conditions';
const BEHAVIOR = 'autoscaling.alpha.kubernetes.io/behavior';

const KIND = 'HorizontalPodAutoscaler';
const STORAGE = 'autoscaling/v2';
const SCHEMA = 'io.k8s.api.autoscaling.v2.';

type Autoscaler = HorizontalPodAutoscaler;
type Json = string | number | boolean | null | readonly Json[] | { readonly [name: string]: Json };
/** The field of autoscaling/v1 in place of `metrics`. */
type ShortSpec = { targetCPUUtilizationPercentage?: number | undefined };
type ShortStatus = { currentCPUUtilizationPercentage?: number | undefined };

/** autoscaling/v1, v2beta2 and v2beta1. */
export const autoscalerVersions: readonly ServedVersion<Autoscaler>[] = [
  olderVersion<Autoscaler>(KIND, 'autoscaling', 'v1', {
    storage: STORAGE,
    convert: { toStorage: fromShort, fromStorage: toShort },
  }),
  olderVersion<Autoscaler>(KIND, 'autoscaling', 'v2beta2', {
    storage: STORAGE,
    lifetime: ['v1.23', 'v1.26'],
  }),
  olderVersion<Autoscaler>(KIND, 'autoscaling', 'v2beta1', {
    storage: STORAGE,
    lifetime: ['v1.22', 'v1.25'],
    convert: { toStorage: fromFlat, fromStorage: toFlat },
  }),
];

function fromFlat(autoscaler: Autoscaler): void {
  const { spec, status } = autoscaler;
  // After the structural check of v2beta1, metrics have that version's types.
  const metrics = spec?.metrics as FlatMetric[] | undefined;
  if (metrics !== undefined) spec.metrics = metrics.map(metricOfFlat);
  const current = status?.currentMetrics as FlatMetric[] | undefined;
  if (status !== undefined && current !== undefined) {
    status.currentMetrics = current.map(statusOfFlat);
  }
  takeBehavior(autoscaler);
}

function toFlat(autoscaler: Autoscaler): void {
  const { spec, status } = autoscaler;
  if (spec?.metrics !== undefined) spec.metrics = spec.metrics.map(flatOfMetric) as never;
  if (status?.currentMetrics !== undefined) {
    status.currentMetrics = status.currentMetrics.map(flatOfStatus) as never;
  }
  putBehavior(autoscaler);
}

function fromShort(autoscaler: Autoscaler): void {
  const spec: (Autoscaler['spec'] & ShortSpec) | undefined = autoscaler.spec;
  const metrics = takeJsonAnnotation<FlatMetric[]>(autoscaler, METRICS) ?? [];
  if (spec !== undefined) {
    const others = Array.isArray(metrics) ? metrics.filter(isMetric).map(metricOfFlat) : [];
    const valid = others.filter((metric) => fits(metric, 'MetricSpec'));
    const percentage = spec.targetCPUUtilizationPercentage;
    delete spec.targetCPUUtilizationPercentage;
    const all = percentage === undefined ? valid : [...valid, cpuUtilizationMetric(percentage)];
    if (all.length > 0) spec.metrics = all;
  }
  statusFromShort(autoscaler);
  takeBehavior(autoscaler);
}

function statusFromShort(autoscaler: Autoscaler): void {
  const status: (HorizontalPodAutoscalerStatus & ShortStatus) | undefined = autoscaler.status;
  const current = takeJsonAnnotation<FlatMetric[]>(autoscaler, CURRENT_METRICS);
  const conditions = takeJsonAnnotation<HorizontalPodAutoscalerStatus['conditions']>(
    autoscaler,
    CONDITIONS,
  );
  if (status === undefined) return;
  if (status.currentReplicas === 0) delete status.currentReplicas;
  const averageUtilization = status.currentCPUUtilizationPercentage;
  delete status.currentCPUUtilizationPercentage;
  if (Array.isArray(current)) {
    const metrics = current.filter(isMetric).map(statusOfFlat);
    status.currentMetrics = metrics.filter((metric) => fits(metric, 'MetricStatus'));
  } else if (averageUtilization !== undefined) {
    const resource = { name: 'cpu', current: { averageUtilization } };
    status.currentMetrics = [{ type: 'Resource', resource }];
  }
  if (!Array.isArray(conditions)) return;
  status.conditions = conditions.filter((one) => fits(one, 'HorizontalPodAutoscalerCondition'));
}

function toShort(autoscaler: Autoscaler): void {
  const spec: Autoscaler['spec'] & ShortSpec = autoscaler.spec;
  const { metrics = [] } = spec ?? {};
  const short = metrics.find(isProcessorShare);
  const others = metrics.filter((metric) => metric !== short);
  if (short !== undefined) {
    spec.targetCPUUtilizationPercentage = short.resource?.target.averageUtilization;
  }
  delete spec?.metrics;
  if (others.length > 0) put(autoscaler, METRICS, others.map(flatOfMetric));
  putBehavior(autoscaler);
  const status: (HorizontalPodAutoscalerStatus & ShortStatus) | undefined = autoscaler.status;
  if (status === undefined) return;
  // Required in autoscaling/v1, while autoscaling/v2 omits a zero.
  status.currentReplicas ??= 0;
  const { currentMetrics = [], conditions = [] } = status;
  const percentage = currentMetrics
    .filter(({ type, resource }) => type === 'Resource' && resource?.name === 'cpu')
    .map(({ resource }) => resource?.current?.averageUtilization)
    .findLast((utilization) => utilization !== undefined);
  if (percentage !== undefined) status.currentCPUUtilizationPercentage = percentage;
  if (currentMetrics.length > 0) put(autoscaler, CURRENT_METRICS, currentMetrics.map(flatOfStatus));
  if (conditions.length > 0) put(autoscaler, CONDITIONS, conditions);
  delete status.currentMetrics;
  delete status.conditions;
}

/**
 * Moves the behavior annotation into `spec.behavior`. The annotation uses Go's field names
 * (`ScaleUp`), which upstream reads case-insensitively.
 */
function takeBehavior(autoscaler: Autoscaler): void {
  const found = takeJsonAnnotation<Json>(autoscaler, BEHAVIOR);
  const behavior = renameFields(found, lowered) as Autoscaler['spec']['behavior'];
  if (behavior === undefined || autoscaler.spec === undefined) return;
  if (fits(behavior, 'HorizontalPodAutoscalerBehavior')) autoscaler.spec.behavior = behavior;
}

function putBehavior(autoscaler: Autoscaler): void {
  const behavior = autoscaler.spec?.behavior;
  if (behavior !== undefined) put(autoscaler, BEHAVIOR, renameFields(behavior as Json, raised));
  delete autoscaler.spec?.behavior;
}

const lowered = (name: string): string => name.charAt(0).toLowerCase() + name.slice(1);
const raised = (name: string): string => name.charAt(0).toUpperCase() + name.slice(1);

/** Returns a copy with renamed fields and without nulls. */
function renameFields(value: Json | undefined, rename: (name: string) => string): Json | undefined {
  if (Array.isArray(value)) return value.map((one) => renameFields(one, rename) ?? null);
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).filter(([, of]) => of !== null);
  return Object.fromEntries(
    fields.map(([name, of]) => [rename(name), renameFields(of, rename) ?? null]),
  );
}

/** Removes an annotation and returns its parsed JSON; undefined if it is absent or malformed. */
function takeJsonAnnotation<T>(autoscaler: Autoscaler, annotation: string): T | undefined {
  const text = takeAnnotation(autoscaler, annotation);
  if (text === undefined) return undefined;
  try {
    return JSON.parse(text) as T;
  } catch {
    return undefined;
  }
}

function put({ metadata }: KubeObject, annotation: string, value: unknown): void {
  metadata.annotations = { ...metadata.annotations, [annotation]: JSON.stringify(value) };
}

/** Annotations are free text: values that do not fit the schema of `type` are ignored. */
function fits(value: unknown, type: string): boolean {
  return isRecord(value) && checkStructure(value as never, SCHEMA + type).length === 0;
}

function isMetric(value: FlatMetric): boolean {
  return (
    isRecord(value) && Object.values(value).every((one) => typeof one === 'string' || isRecord(one))
  );
}

function isProcessorShare({ type, resource }: MetricSpec): boolean {
  return (
    type === 'Resource' &&
    resource?.name === 'cpu' &&
    resource.target?.averageUtilization !== undefined
  );
}

/**
 * The CPU utilization metric that `targetCPUUtilizationPercentage` of autoscaling/v1 stands for; v2
 * defaults to it, too.
 */
export function cpuUtilizationMetric(averageUtilization: number): MetricSpec {
  const target = { type: 'Utilization', averageUtilization };
  return { type: 'Resource', resource: { name: 'cpu', target } };
}
