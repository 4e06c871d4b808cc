/**
 * One evaluation of a HorizontalPodAutoscaler: the target's new size, and the status, with
 * upstream's messages. Pure.
 */

import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { hasCondition, isConditionTrue } from '../../../src/resources/common/conditions.ts';
import type {
  HorizontalPodAutoscaler,
  HorizontalPodAutoscalerCondition,
  HorizontalPodAutoscalerStatus,
} from '../../common/kinds.ts';
import { bound, changed, type History } from './behavior.ts';
import { type Fetched, proposeCustom } from './custom-metrics.ts';
import { type Measured, propose } from './measure.ts';

export type AutoscalerInputs = Omit<Measured, 'replicas' | 'behavior'> & {
  readonly autoscaler: HorizontalPodAutoscaler;
  /** `wanted` is spec.replicas of the target's scale, and `present` is its status.replicas. */
  readonly wanted: number;
  readonly present: number;
  /** Answers of the metrics APIs, in the order of spec.metrics; undefined for CPU and memory. */
  readonly fetched: readonly (Fetched | undefined)[];
  readonly history: History;
  /** Names of the other autoscalers that select one of the pods. Default: none. */
  readonly rivals?: readonly string[];
};

export type AutoscalerDecision = {
  readonly status: HorizontalPodAutoscalerStatus;
  readonly history: History;
  /** Absent: the size does not change. */
  readonly rescale?: { readonly replicas: number; readonly reason: string };
  /** Reported as Warning events. */
  readonly failures?: readonly { readonly reason: string; readonly message: string }[];
};

type ConditionUpdate = Omit<HorizontalPodAutoscalerCondition, 'lastTransitionTime'>;

const SCALED_TO_ZERO = 'ScaledToZero';
const READABLE = conditionUpdate(
  'AbleToScale',
  true,
  'SucceededGetScale',
  "the HPA controller was able to get the target's current scale",
);

/** Computes the decision. */
export function decideSize(inputs: AutoscalerInputs): AutoscalerDecision {
  const { autoscaler, wanted } = inputs;
  const { minReplicas = 1, maxReplicas } = autoscaler.spec;
  // Somebody else has scaled the target to zero, which pauses the autoscaler.
  if (wanted === 0 && !isConditionTrue(autoscaler, SCALED_TO_ZERO)) {
    const text = 'scaling is disabled since the replica count of the target is zero';
    return decideStatus(inputs, 0, [
      READABLE,
      conditionUpdate('ScalingActive', false, 'ScalingDisabled', text),
    ]);
  }
  if (wanted > maxReplicas) {
    return decideRescale(inputs, maxReplicas, 'Current number of replicas above Spec.MaxReplicas', [
      READABLE,
    ]);
  }
  if (wanted < minReplicas) {
    return decideRescale(inputs, minReplicas, 'Current number of replicas below Spec.MinReplicas', [
      READABLE,
    ]);
  }
  const { rivals = [] } = inputs;
  if (rivals.length === 0) return decideByMetrics(inputs);
  const message = `the target's pods are controlled by multiple HPAs, also by ${rivals.join(', ')}: keep one of them`;
  const ambiguous = conditionUpdate('ScalingActive', false, 'AmbiguousSelector', message);
  return {
    ...decideStatus(inputs, wanted, [READABLE, ambiguous]),
    failures: [{ reason: 'AmbiguousSelector', message }],
  };
}

function decideByMetrics(inputs: AutoscalerInputs): AutoscalerDecision {
  const { autoscaler, wanted, history, nowMs } = inputs;
  const metrics = autoscaler.spec.metrics ?? [];
  const measured = { ...inputs, replicas: wanted, behavior: autoscaler.spec.behavior };
  const proposals = metrics.map((metric, index) => {
    const fetched = inputs.fetched[index];
    return fetched === undefined
      ? propose(metric, measured)
      : proposeCustom(metric, fetched, measured);
  });
  const valid = proposals.filter((one) => one.kind === 'replicas');
  const failed = proposals.filter((one) => one.kind === 'failed');
  const most = valid.reduce(
    (best, one) => (one.replicas > best.replicas ? one : best),
    valid[0] ?? NOTHING,
  );
  // A failed metric keeps its place: clients pair spec and status by index.
  const currentMetrics = proposals.map((one) =>
    one.kind === 'failed' ? { type: '' } : one.status,
  );
  const [first] = failed;
  // Do not scale down if a metric is unavailable: it may be the one that needs all the current
  // pods.
  if (first !== undefined && (valid.length === 0 || most.replicas < wanted)) {
    const text = `the HPA was unable to compute the replica count: ${first.message}`;
    const conditions = [READABLE, conditionUpdate('ScalingActive', false, first.reason, text)];
    const message = `invalid metrics (${failed.length} invalid out of ${metrics.length}), first error is: ${first.message}`;
    return {
      ...decideStatus(inputs, wanted, conditions, currentMetrics),
      failures: [...failed, { reason: 'FailedComputeMetricsReplicas', message }],
    };
  }
  const bounded = bound(autoscaler, wanted, most.replicas, history, nowMs);
  const able = bounded.stabilized ?? {
    reason: 'ReadyForNewScale',
    message: 'recommended size matches current size',
  };
  const within = {
    reason: 'DesiredWithinRange',
    message: 'the desired count is within the acceptable range',
  };
  const limits = bounded.limited ?? within;
  const active = `the HPA was able to successfully calculate a replica count from ${most.metric}`;
  const conditions = [
    conditionUpdate('AbleToScale', true, able.reason, able.message),
    conditionUpdate('ScalingActive', true, 'ValidMetricFound', active),
    conditionUpdate('ScalingLimited', bounded.limited !== undefined, limits.reason, limits.message),
  ];
  const next = { ...inputs, history: bounded.history };
  const reason =
    bounded.replicas > wanted ? `${most.metric} above target` : 'All metrics below target';
  const decision =
    bounded.replicas === wanted
      ? decideStatus(next, wanted, conditions, currentMetrics)
      : decideRescale(next, bounded.replicas, reason, conditions, currentMetrics);
  return { ...decision, failures: failed };
}

const NOTHING = { replicas: 0, metric: '' };

/**
 * Updates some conditions of an autoscaler: lastTransitionTime changes with the status, not with
 * the message.
 */
export function updateConditions(
  autoscaler: HorizontalPodAutoscaler,
  changes: readonly ConditionUpdate[],
  nowMs: number,
): HorizontalPodAutoscalerCondition[] {
  const before = autoscaler.status?.conditions ?? [];
  const kept = before.filter(({ type }) => !changes.some((one) => one.type === type));
  const updates = changes.map((change) => {
    const former = before.find(({ type }) => type === change.type);
    const same = former?.status === change.status && former.lastTransitionTime;
    return { ...change, ...observed(autoscaler), lastTransitionTime: same || isoSeconds(nowMs) };
  });
  return [...updates, ...kept];
}

/** An autoscaler that 0.5.0 stored has no generation until its spec changes. */
export function observed({
  metadata: { generation },
}: HorizontalPodAutoscaler): Pick<HorizontalPodAutoscalerStatus, 'observedGeneration'> {
  return generation === undefined ? {} : { observedGeneration: generation };
}

/** A condition without its time. */
export function conditionUpdate(
  type: string,
  status: boolean,
  reason: string,
  message: string,
): ConditionUpdate {
  return { type, status: status ? 'True' : 'False', reason, message };
}

type CurrentMetrics = HorizontalPodAutoscalerStatus['currentMetrics'];

function decideStatus(
  { autoscaler, wanted, history, nowMs }: AutoscalerInputs,
  desiredReplicas: number,
  conditions: readonly ConditionUpdate[],
  currentMetrics: CurrentMetrics = autoscaler.status?.currentMetrics,
): AutoscalerDecision {
  const { lastScaleTime } = autoscaler.status ?? {};
  const updates = [...conditions, ...zeroCondition(autoscaler, wanted, desiredReplicas)];
  const status = {
    currentReplicas: wanted,
    desiredReplicas,
    ...(lastScaleTime === undefined ? {} : { lastScaleTime }),
    ...observed(autoscaler),
    ...(currentMetrics === undefined ? {} : { currentMetrics }),
    conditions: updateConditions(autoscaler, updates, nowMs),
  };
  return { status, history };
}

/**
 * The update of the ScaledToZero condition, if any. The condition distinguishes a target that the
 * autoscaler scaled to zero, and will scale up again, from a target that somebody else stopped.
 */
function zeroCondition(
  autoscaler: HorizontalPodAutoscaler,
  from: number,
  to: number,
): ConditionUpdate[] {
  if (to === 0) {
    const text = 'the HPA controller scaled the workload to zero';
    return from === 0 ? [] : [conditionUpdate(SCALED_TO_ZERO, true, 'ScaledToZero', text)];
  }
  if (!hasCondition(autoscaler, SCALED_TO_ZERO)) return [];
  const text = 'the HPA controller did not scale the workload to zero';
  return [conditionUpdate(SCALED_TO_ZERO, false, 'NotScaledToZero', text)];
}

function decideRescale(
  inputs: AutoscalerInputs,
  replicas: number,
  reason: string,
  conditions: readonly ConditionUpdate[],
  currentMetrics?: CurrentMetrics,
): AutoscalerDecision {
  const { wanted, nowMs, history } = inputs;
  const text = `the HPA controller was able to update the target scale to ${replicas}`;
  const updates = [
    ...conditions.slice(1),
    conditionUpdate('AbleToScale', true, 'SucceededRescale', text),
  ];
  const { status } = decideStatus(inputs, replicas, updates, currentMetrics);
  return {
    status: { ...status, lastScaleTime: isoSeconds(nowMs) },
    history: changed(history, replicas - wanted, nowMs),
    rescale: { replicas, reason },
  };
}
