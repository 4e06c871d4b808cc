/** Explains a pod whose containers run, and that is not ready. */

import { findCondition } from '../../../resources/common/conditions.ts';
import { type Finding, msSince, PATIENCE_MS } from '../common/diagnosis.ts';
import { listOf } from '../common/refs.ts';
import { allowanceMs } from '../common/startup-probes.ts';
import { type ContainerCase, containerCases, lastEvent, type PodCase } from './pod-case.ts';
import { explainProbe } from './probes.ts';
import { changeSpec, readLogs } from './remedies.ts';

/** Undefined if the pod is ready, or may still become so in the time that its probes allow. */
export function explainReadiness(of: PodCase): Finding | undefined {
  const failing = containerCases(of).find(isOverdue);
  if (!failing) return explainGates(of);
  const { text, remedies } = explainProbe(failing, 'Readiness');
  return {
    severity: 'error',
    reason: 'ReadinessProbeFailed',
    cause: `${of.title} is not ready: ${failing.noun} runs, but ${text}`,
    remedies: [...remedies, readLogs(failing)],
  };
}

function isOverdue(of: ContainerCase): boolean {
  const { world, spec, status } = of;
  const { running } = status.state ?? {};
  if (!running || status.ready || !status.started || !spec.readinessProbe) return false;
  const {
    initialDelaySeconds = 0,
    periodSeconds = 10,
    failureThreshold = 3,
    successThreshold = 1,
  } = spec.readinessProbe;
  const seconds = initialDelaySeconds + periodSeconds * (failureThreshold + successThreshold);
  // The status does not say when the startup probe passed. So allow its whole time, unless an Event
  // shows that the readiness probe has already run.
  const failedAt = lastEvent(of, 'Unhealthy', 'Readiness probe ')?.lastTimestamp ?? '';
  const startupMs = failedAt > (running.startedAt ?? '') ? 0 : allowanceMs(spec.startupProbe);
  return msSince(world, running.startedAt) >= startupMs + seconds * 1000;
}

function explainGates(of: PodCase): Finding | undefined {
  const { world, pod, title } = of;
  const containers = findCondition(pod, 'ContainersReady');
  const gates = (pod.spec.readinessGates ?? []).map(({ conditionType }) => conditionType);
  const closed = gates.filter((type) => findCondition(pod, type)?.status !== 'True');
  if (containers?.status !== 'True' || closed.length === 0) return undefined;
  const open = pod.spec.readinessGates?.filter(
    ({ conditionType }) => !closed.includes(conditionType),
  );
  const text = 'Start the controller that sets the condition, or remove the gate';
  return {
    severity: msSince(world, containers.lastTransitionTime) < PATIENCE_MS ? 'ok' : 'error',
    reason: 'ReadinessGateClosed',
    cause: `${title} is not ready: the condition of its readiness gate ${listOf(closed)} is not True`,
    remedies: [changeSpec(of, text, { readinessGates: open })],
  };
}
