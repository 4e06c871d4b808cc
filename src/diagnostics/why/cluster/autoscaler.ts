/** Explains why a HorizontalPodAutoscaler does not act, from the conditions that it writes. */

import type { ObjectRef } from '../../../contracts/diagnostics.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import type { HorizontalPodAutoscaler as Autoscaler } from '../../../resources/generated/kinds.ts';
import { kubectl, kubectlIn, patching } from '../common/commands.ts';
import {
  type Condition,
  causedBy,
  conditionEvidence,
  diagnose,
  type Finding,
  fine,
  isFault,
  msSince,
  PATIENCE_MS,
  reasonOf,
  unknown,
} from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { countOf, refOf, titleOf } from '../common/refs.ts';

const DECISIONS_MAX = 3;
/**
 * Matches the controller's message, which is the same as upstream's. The condition's reason does
 * not help, since it is the same for all metric failures.
 */
const MISSING_REQUEST = /missing request for (\w+) in container (\S+)/;

export const autoscalerExplainer: Explainer<Autoscaler> = {
  mayHaveProblem: ({ status }) =>
    (status?.conditions ?? []).some(
      ({ type, status }) => (type === 'ScalingLimited') === (status === 'True'),
    ),
  *explain(autoscaler, world) {
    const finding = yield* evaluate(autoscaler, world);
    const decisions = world.journal.read({ topic: 'autoscaling', subject: refOf(autoscaler) });
    const evidence = [
      ...(finding.evidence ?? []),
      ...describeUtilization(autoscaler).map((text) => ({ text })),
      ...(autoscaler.status?.conditions ?? []).map(conditionEvidence),
      ...decisions.slice(0, DECISIONS_MAX).map(({ text, time }) => ({ text, time })),
    ];
    return diagnose(autoscaler, { ...finding, evidence });
  },
};

function* evaluate(autoscaler: Autoscaler, world: World): Steps<Finding> {
  const title = titleOf(autoscaler);
  const target = targetOf(autoscaler);
  const [able, active, limited] = ['AbleToScale', 'ScalingActive', 'ScalingLimited'].map((type) =>
    findCondition(autoscaler, type),
  );
  if (!able) return unknown('NotEvaluated', `${title} has not been evaluated yet`);
  if (able.status === 'False') return yield* unableToScale(autoscaler, able, world);
  if (active?.reason === 'ScalingDisabled') {
    const command = kubectl('scale', target, `--replicas=${autoscaler.spec.minReplicas ?? 1}`);
    const cause = `${title} is paused, because ${titleOf(target)} was scaled to zero`;
    return {
      ...fine('ScaledToZero', cause),
      remedies: [{ text: 'To resume autoscaling', command }],
    };
  }
  if (active?.reason === 'AmbiguousSelector') {
    const command = kubectlIn(target.namespace, 'get', 'hpa');
    return {
      severity: 'error',
      reason: 'AmbiguousSelector',
      cause: `${title} does not scale: ${active.message}`,
      remedies: [
        {
          text: 'Several autoscalers select the same pods. Move all their metrics into one autoscaler, and delete the others',
          command,
        },
      ],
    };
  }
  if (active?.status === 'False') return yield* withoutMetrics(autoscaler, active, world);
  if (limited?.reason === 'TooManyReplicas') return atMaximum(autoscaler);
  const holds = `${title} holds ${countOf(autoscaler.status?.desiredReplicas ?? 0, 'replica')}`;
  if (able.reason === 'ScaleDownStabilized' || able.reason === 'ScaleUpStabilized') {
    const { scaleDown, scaleUp } = autoscaler.spec.behavior ?? {};
    const rules = able.reason === 'ScaleUpStabilized' ? scaleUp : scaleDown;
    const seconds = rules?.stabilizationWindowSeconds ?? 300;
    return fine(
      'Stabilizing',
      `${holds} until the load has been stable for ${seconds} s (stabilizationWindowSeconds)`,
    );
  }
  if (limited?.status === 'True') return fine(reasonOf(limited), `${holds}: ${limited.message}`);
  return fine(
    'OnTarget',
    `${holds}: ${describeUtilization(autoscaler)[0] ?? 'its metrics ask for no change'}`,
  );
}

function* unableToScale(autoscaler: Autoscaler, able: Condition, world: World): Steps<Finding> {
  const target = targetOf(autoscaler);
  const isMissing = world.mayRead(target) && !(yield* world.explain(target));
  const why = isMissing ? `its target ${titleOf(target)} does not exist` : able.message;
  return {
    severity: 'error',
    reason: isMissing ? 'TargetNotFound' : reasonOf(able),
    cause: `${titleOf(autoscaler)} cannot scale: ${why}`,
    remedies: [
      { text: 'Correct spec.scaleTargetRef', command: kubectl('edit', refOf(autoscaler)) },
    ],
  };
}

function* withoutMetrics(autoscaler: Autoscaler, active: Condition, world: World): Steps<Finding> {
  const title = titleOf(autoscaler);
  const target = targetOf(autoscaler);
  const [, resource, container] = MISSING_REQUEST.exec(active.message ?? '') ?? [];
  if (resource && container) {
    const request = `--requests=${resource}=${resource === 'cpu' ? '100m' : '128Mi'}`;
    return {
      severity: 'error',
      reason: 'MissingRequest',
      cause: `${title} cannot compute a utilization: container ${container} of ${titleOf(target)} has no ${resource} request`,
      remedies: [
        {
          text: 'Request what the container normally uses',
          command: kubectl('set resources', target, '-c', container, request),
        },
      ],
    };
  }
  const workload = yield* world.explain(target);
  if (workload && isFault(workload)) return causedBy(workload, `${title} gets no metrics`);
  // New pods have no metrics for a while.
  if (msSince(world, active.lastTransitionTime) < 2 * PATIENCE_MS)
    return fine('WaitingForMetrics', `${title} waits for metrics: ${active.message}`);
  const remedy = active.reason?.endsWith('ResourceMetric')
    ? {
        text: 'Check that the pods are measured',
        command: kubectlIn(target.namespace, 'top', 'pods'),
      }
    : {
        text: 'Check that a metrics adapter serves the metric',
        command: 'kubectl get apiservices',
      };
  const cause = `${title} gets no metrics: ${active.message}`;
  return { severity: 'error', reason: 'NoMetrics', cause, remedies: [remedy] };
}

function atMaximum(autoscaler: Autoscaler): Finding {
  const { maxReplicas } = autoscaler.spec;
  const change = patching(refOf(autoscaler), { spec: { maxReplicas: maxReplicas * 2 } });
  return {
    severity: 'warning',
    reason: 'AtMaximum',
    cause: `${titleOf(autoscaler)} needs more replicas than its maxReplicas of ${maxReplicas}`,
    remedies: [{ text: 'Raise the maximum', ...change }],
  };
}

/** Spec and status list the metrics in the same order. */
function describeUtilization({ spec, status }: Autoscaler): string[] {
  return (spec.metrics ?? []).flatMap(({ resource }, index) => {
    const now = status?.currentMetrics?.[index]?.resource?.current.averageUtilization;
    const wanted = resource?.target.averageUtilization;
    if (now === undefined || wanted === undefined) return [];
    return `${resource?.name} is at ${now} % of the request, the target is ${wanted} %`;
  });
}

function targetOf({ metadata: { namespace = '' }, spec }: Autoscaler): ObjectRef {
  const { apiVersion = 'apps/v1', kind, name } = spec.scaleTargetRef;
  return { apiVersion, kind, namespace, name };
}
