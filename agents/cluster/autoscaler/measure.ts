/**
 * Computes the replicas that one metric recommends. After upstream's algorithm: pods without
 * metrics are counted conservatively, so that they never increase a change. Pure.
 */

import { invariant } from '../../../src/lib/invariant.ts';
import { addAmounts, podAmounts, readAmounts } from '../../../src/resources/common/amounts.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { milliOf, quantityOf } from '../../../src/resources/common/quantity.ts';
import type {
  HorizontalPodAutoscalerBehavior,
  MetricSpec,
  MetricStatus,
  Pod,
} from '../../common/kinds.ts';
import { sinceMs } from '../../common/times.ts';
import { isPodActive } from '../common/pods.ts';

/** Usage of a pod's containers by name, in thousandths of the resource's unit. */
export type PodFigures = {
  readonly cpu: ReadonlyMap<string, number>;
  readonly memory: ReadonlyMap<string, number>;
  /** Start of the averaging window, wall time. */
  readonly sinceMs: number;
};

export type Measured = {
  /** Current replicas. */
  readonly replicas: number;
  /** Pods of the target, including finished ones. */
  readonly pods: readonly Pod[];
  /** By pod name; pods without metrics are absent. */
  readonly figures: ReadonlyMap<string, PodFigures>;
  /** The autoscaler's spec.behavior, which may set a tolerance. */
  readonly behavior?: HorizontalPodAutoscalerBehavior | undefined;
  readonly nowMs: number;
};

/** The recommendation of a metric. For a failure, `reason` becomes the condition's reason. */
export type Proposal =
  | {
      readonly kind: 'replicas';
      readonly replicas: number;
      readonly metric: string;
      readonly status: MetricStatus;
    }
  | { readonly kind: 'failed'; readonly reason: string; readonly message: string };

/** Default tolerance: a ratio of current to target usage this close to 1 changes nothing. */
const TOLERANCE = '0.1';
/**
 * For this long after a pod's start, its CPU usage counts only if the pod was ready during the
 * whole averaging window.
 */
const CPU_INITIALIZATION_MS = 300_000;
/**
 * A pod that is unready, and whose Ready condition last changed within this time after its start,
 * is assumed never to have been ready.
 */
const FIRST_READINESS_MS = 30_000;

type Resource = 'cpu' | 'memory';

export const NO_POD_METRICS = 'did not receive metrics for targeted pods (pods might be unready)';

/** Computes the recommendation of a metric of the type Resource or ContainerResource. */
export function propose(metric: MetricSpec, measured: Measured): Proposal {
  const source = metric.resource ?? metric.containerResource;
  invariant(source !== undefined, 'the metric is of a resource', { type: metric.type });
  const container = metric.containerResource?.container;
  const reason =
    container === undefined ? 'FailedGetResourceMetric' : 'FailedGetContainerResourceMetric';
  const failed = (message: string): Proposal => ({
    kind: 'failed',
    reason,
    message: `failed to get ${source.name} utilization: ${message}`,
  });
  if (source.name !== 'cpu' && source.name !== 'memory')
    return failed('only cpu and memory are measured');
  const resource = source.name;
  const groups = groupPods(
    measured.pods,
    (pod) => usedBy(pod, measured, resource, container) !== undefined,
    (pod) => resource === 'cpu' && isStarting(pod, measured),
  );
  const { averageUtilization, averageValue } = source.target;
  const shares = averageUtilization !== undefined;
  if (groups.sampled.length === 0) return failed(NO_POD_METRICS);
  const wants = new Map<Pod, number>();
  for (const pod of [...groups.sampled, ...groups.unready, ...groups.missing]) {
    const wanted = shares ? requestOf(pod, resource, container) : milliOf(quantityOf(averageValue));
    if (typeof wanted === 'string') return failed(wanted);
    wants.set(pod, shares ? (wanted * averageUtilization) / 100 : wanted);
  }
  const used = (pod: Pod) => usedBy(pod, measured, resource, container) ?? 0;
  const sum = (pods: readonly Pod[], of: (pod: Pod) => number) =>
    pods.reduce((total, pod) => total + of(pod), 0);
  const wantOf = (pod: Pod) => wants.get(pod) ?? 0;
  const total = sum(groups.sampled, used);
  const average = total / groups.sampled.length;
  const utilization = downTo(
    (total / sum(groups.sampled, wantOf)) * (averageUtilization ?? 0) || 0,
  );
  const current = {
    averageValue: resource === 'cpu' ? `${Math.ceil(average)}m` : `${Math.ceil(average / 1000)}`,
    ...(shares ? { averageUtilization: utilization } : {}),
  };
  return {
    kind: 'replicas',
    replicas: replicasFor(measured, groups, {
      used,
      wantOf,
      utilization: averageUtilization,
    }),
    metric: `${resource}${container === undefined ? '' : ' container'} resource${shares ? ' utilization (percentage of request)' : ''}`,
    status:
      container === undefined
        ? { type: 'Resource', resource: { name: resource, current } }
        : { type: 'ContainerResource', containerResource: { name: resource, container, current } },
  };
}

type Groups = {
  /** Ready pods with metrics. */
  readonly sampled: readonly Pod[];
  /** Not started, or still starting. */
  readonly unready: readonly Pod[];
  readonly missing: readonly Pod[];
};

type Reckoning = {
  readonly used: (pod: Pod) => number;
  readonly wantOf: (pod: Pod) => number;
  /** The target utilization in per cent; absent if the target is an average value. */
  readonly utilization?: number | undefined;
};

/** The replicas that bring the pods' average to the target. */
export function replicasFor(
  { replicas, behavior }: Measured,
  { sampled, unready, missing }: Groups,
  reckoning: Reckoning,
): number {
  const { used, wantOf, utilization } = reckoning;
  const target = utilization ?? 100;
  const ratioOf = (pods: readonly Pod[], figure: (pod: Pod) => number) => {
    const total = pods.reduce((sum, pod) => sum + figure(pod), 0);
    const wanted = pods.reduce((sum, pod) => sum + wantOf(pod), 0);
    // Upstream compares whole per cents, or whole thousandths of an amount.
    const units = utilization ?? wanted / pods.length;
    return downTo((total / wanted) * units) / units;
  };
  const ratio = ratioOf(sampled, used);
  const grows = ratio > 1;
  if (missing.length === 0 && !(grows && unready.length > 0)) {
    return isClose(ratio, behavior) ? replicas : upTo(ratio * sampled.length);
  }
  // Pods without metrics count as using nothing when scaling up, and as using the target or their
  // request when scaling down.
  const known = new Set(sampled);
  const all = [...sampled, ...missing, ...(grows ? unready : [])];
  const assumed = (pod: Pod) => {
    if (known.has(pod)) return used(pod);
    return grows ? 0 : wantOf(pod) * (Math.max(100, target) / target);
  };
  const careful = ratioOf(all, assumed);
  if (isClose(careful, behavior) || careful > 1 !== grows) return replicas;
  const wanted = upTo(careful * all.length);
  return wanted > replicas === grows ? wanted : replicas;
}

/** True if a ratio of current to target value is within the tolerance. */
export function isClose(ratio: number, behavior: Measured['behavior']): boolean {
  const { tolerance = TOLERANCE } = (ratio > 1 ? behavior?.scaleUp : behavior?.scaleDown) ?? {};
  const allowed = milliOf(quantityOf(tolerance)) / 1000;
  return ratio >= 1 - allowed && ratio <= 1 + allowed;
}

/** Rounds up, except for floating-point error. */
export function upTo(pods: number): number {
  return Math.max(0, Math.ceil(pods - 1e-9));
}

/** Rounds down, except for floating-point error. */
function downTo(amount: number): number {
  return Math.floor(amount + 1e-9);
}

/**
 * Groups the active pods into sampled, unready and missing a metric. `isTooEarly` says that a pod's
 * metric is not meaningful yet.
 */
export function groupPods(
  pods: readonly Pod[],
  hasMetric: (pod: Pod) => boolean,
  isTooEarly?: (pod: Pod) => boolean,
): Groups {
  const sampled: Pod[] = [];
  const unready: Pod[] = [];
  const missing: Pod[] = [];
  for (const pod of pods) {
    if (!isPodActive(pod)) continue;
    if (pod.status?.phase !== 'Running') unready.push(pod);
    else if (!hasMetric(pod)) missing.push(pod);
    else if (isTooEarly?.(pod)) unready.push(pod);
    else sampled.push(pod);
  }
  return { sampled, unready, missing };
}

/** True while a pod's CPU metrics cover its initialization, or are missing. */
function isStarting(pod: Pod, { figures, nowMs }: Measured): boolean {
  const ready = findCondition(pod, 'Ready');
  const startMs = sinceMs(pod, pod.status?.startTime, nowMs);
  if (ready === undefined || Number.isNaN(startMs)) return true;
  const turnedMs = sinceMs(pod, ready.lastTransitionTime, nowMs) || startMs;
  if (nowMs < startMs + CPU_INITIALIZATION_MS) {
    const windowStartMs = figures.get(pod.metadata.name)?.sinceMs ?? 0;
    return ready.status !== 'True' || windowStartMs < turnedMs;
  }
  return ready.status !== 'True' && turnedMs < startMs + FIRST_READINESS_MS;
}

function usedBy(
  pod: Pod,
  { figures }: Measured,
  resource: Resource,
  container: string | undefined,
): number | undefined {
  const used = figures.get(pod.metadata.name)?.[resource];
  if (container !== undefined) return used?.get(container);
  return used && [...used.values()].reduce((sum, one) => sum + one, 0);
}

/**
 * The request of the pod or of its containers, in thousandths of the resource's unit. Returns an
 * error message if a request is missing.
 */
function requestOf(pod: Pod, resource: Resource, container: string | undefined): number | string {
  const { spec, metadata } = pod;
  if (container === undefined && Object.keys(spec.resources?.requests ?? {}).length > 0) {
    const request = addAmounts(podAmounts(spec, 'requests'), readAmounts(spec.overhead)).get(
      resource,
    );
    if (request !== undefined) return milliOf(request);
    return `missing pod-level request for ${resource} in Pod ${metadata.name}`;
  }
  const lasting = (spec.initContainers ?? []).filter(
    ({ restartPolicy }) => restartPolicy === 'Always',
  );
  const all = [...spec.containers, ...lasting];
  let sum = 0;
  for (const { name, resources } of all) {
    if (container !== undefined && container !== name) continue;
    const request = resources?.requests?.[resource];
    if (request === undefined) {
      return `missing request for ${resource} in container ${name} of Pod ${metadata.name}`;
    }
    sum += milliOf(quantityOf(request));
  }
  return sum;
}
