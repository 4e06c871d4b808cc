/**
 * In-place resize (KEP 1287): brings running containers to the resources in the record's pod, which
 * are those that admission has allocated. Pure.
 */

import { hasCondition } from '../../../../src/resources/common/conditions.ts';
import {
  formatQuantity,
  quantityFromUnits,
  quantityOf,
} from '../../../../src/resources/common/quantity.ts';
import type { ContainerStatus, Pod, PodSpec } from '../../../common/kinds.ts';
import { type AnyContainer, containerSpec, graceSecondsOf } from '../common/pod-spec.ts';
import {
  CPU_PERIOD_US,
  cpuSharesOf,
  limitsOf,
  memoryBytes as memoryBytesOf,
  resizeNeedsRestart,
  sameLimits,
} from '../common/resources.ts';
import type { ContainerLimits } from '../ports.ts';
import type { ContainerRecord } from '../state/containers.ts';
import type { PodRecord } from '../state/record.ts';
import { type ContainersStep, updateContainer } from './container-state.ts';
import { beginStop } from './termination.ts';

/** The wait after a resize has failed. */
export const RESIZE_RETRY_MS = 10_000;

/** Updates or restarts the running container `id` if its limits differ from `spec`. */
export function syncLimits(
  step: ContainersStep,
  { name, limits, resize }: ContainerRecord,
  { id, spec }: { readonly id: string; readonly spec: AnyContainer },
): void {
  const { pod, podResize } = step.record;
  const desired = limitsOf(spec, pod.spec);
  if (limits === undefined || resize?.kind === 'in-progress' || sameLimits(limits, desired)) return;
  const hasFailed = resize?.kind === 'failed' && sameLimits(resize.limits, desired);
  if (hasFailed && !step.isDue(resize.notBeforeMs)) return;
  // Containers created by release 0.4.0 did not inherit the pod-level limits. An upgrade must
  // restart nothing, so they are updated in place whatever their resizePolicy.
  const isUpgrade = podResize === undefined && sameLimits(limits, limitsOf(spec));
  if (!isUpgrade && resizeNeedsRestart(spec, limits, desired)) {
    updateContainer(step, name, { resize: { kind: 'restarting' } });
    beginStop(step, name, { graceMs: graceSecondsOf(pod) * 1000, reason: 'resized' });
    return;
  }
  updateContainer(step, name, { resize: { kind: 'in-progress' } });
  step.emit({ kind: 'resize-container', name, id, limits: desired });
}

/**
 * Adds the memory request, which the runtime does not keep, to the limits of an adopted container.
 * The request differs from the spec's only during a resize, and then the status has it.
 */
export function adoptedLimits(
  pod: Pod,
  { name, limits }: { readonly name: string; readonly limits: ContainerLimits },
  status: ContainerStatus | undefined,
): ContainerLimits {
  const isResizing = hasCondition(pod, 'PodResizeInProgress');
  const source = isResizing && status?.resources ? status : containerSpec(pod, name);
  const memoryRequestBytes = source && memoryBytesOf(source, 'requests');
  return { ...limits, ...(memoryRequestBytes ? { memoryRequestBytes } : {}) };
}

/** The containers that run with other limits than their spec's, or restart for that reason. */
export function resizingContainers({
  containers,
  pod,
  lifecycle,
}: PodRecord): readonly ContainerRecord[] {
  if (lifecycle.kind !== 'active') return [];
  return [...containers.values()].filter(({ name, phase, limits, resize }) => {
    if (resize?.kind === 'restarting') return true;
    const spec = containerSpec(pod, name);
    if (phase.kind !== 'running' || !spec || !limits) return false;
    return !sameLimits(limits, limitsOf(spec, pod.spec));
  });
}

/**
 * The resources for the container's status: the spec's, but with the actual values where a resize
 * has not taken effect yet. Limits inherited from the pod appear only in the pod's status.
 */
export function actualResources(
  { phase, limits: actual }: ContainerRecord,
  spec: AnyContainer,
  ofPod: PodSpec,
): NonNullable<AnyContainer['resources']> {
  const { resources = {} } = spec;
  const desired = limitsOf(spec, ofPod);
  if (!('id' in phase) || actual === undefined || sameLimits(actual, desired)) return resources;
  // The status must be as the API stores it, or it is written again and again.
  const canonical = (text: string) => formatQuantity(quantityOf(text));
  const cpu = (milli: number) => canonical(`${Math.ceil(milli)}m`);
  const [requests, limits] = [{ ...resources.requests }, { ...resources.limits }];
  const bytes = (units: number) => canonical(formatQuantity(quantityFromUnits(units, 'BinarySI')));
  const { cpuShares, cpuQuotaUs, memoryBytes, memoryRequestBytes } = actual;
  if (memoryRequestBytes !== desired.memoryRequestBytes) {
    if (memoryRequestBytes) requests['memory'] = bytes(memoryRequestBytes);
    else delete requests['memory'];
  }
  if (requests['cpu'] && cpuShares !== desired.cpuShares)
    requests['cpu'] = cpu((1000 * cpuShares) / cpuSharesOf(1000));
  if (cpuQuotaUs === 0 || !limits['cpu']) delete limits['cpu'];
  else limits['cpu'] = cpu((1000 * cpuQuotaUs) / CPU_PERIOD_US);
  if (memoryBytes === 0 || !limits['memory']) delete limits['memory'];
  else limits['memory'] = bytes(memoryBytes);
  const unlessEmpty = (list: Record<string, string>) =>
    Object.keys(list).length > 0 ? list : undefined;
  return { ...resources, requests: unlessEmpty(requests), limits: unlessEmpty(limits) };
}
