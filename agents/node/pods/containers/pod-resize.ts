/**
 * The resize of a pod as a whole (KEPs 1287, 5419): its cgroup gets the final limits after its
 * containers have theirs. Pure.
 *
 *     allocated -> applying -> none, or failed -> applying
 */

import {
  type Amounts,
  podAmounts,
  readAmounts,
  writeAmounts,
} from '../../../../src/resources/common/amounts.ts';
import { hasCondition } from '../../../../src/resources/common/conditions.ts';
import { sameMeaning } from '../../../../src/resources/common/equality.ts';
import { sameResources } from '../../../../src/resources/core/pod/resize.ts';
import type { PodSpec, PodStatus } from '../../../common/kinds.ts';
import type { AnyContainer } from '../common/pod-spec.ts';
import type { PodRecord } from '../state/record.ts';
import type { ContainersStep } from './container-state.ts';
import { RESIZE_RETRY_MS, resizingContainers } from './resize.ts';

/** Call this when the record's pod has been allocated resources that differ from `before`. */
export function onResizeAllocated(step: ContainersStep, before: PodSpec): void {
  const { podResize } = step.record;
  // When the running attempt ends, `onPodResized` notices the new resources.
  if (podResize?.kind === 'applying') return;
  const { actual } = podResize ?? { actual: before.resources };
  step.update({ podResize: { kind: 'allocated', actual } });
}

/** Takes up the resize that the pod's status shows as unfinished, after a restart of the agent. */
export function adoptResize(step: ContainersStep): void {
  const { pod } = step.record;
  const actual = pod.status?.resources;
  const differs = actual !== undefined && !sameMeaning(actual, asStored(pod.spec.resources));
  if (differs || hasCondition(pod, 'PodResizeInProgress')) {
    step.update({ podResize: { kind: 'allocated', actual } });
  }
}

/** Limits the pod's cgroup once no container is left to resize. */
export function syncPodResize(step: ContainersStep): void {
  const { podResize, pod } = step.record;
  if (podResize === undefined || podResize.kind === 'applying') return;
  if (resizingContainers(step.record).length > 0) return;
  if (podResize.kind === 'failed' && !step.isDue(podResize.notBeforeMs)) return;
  const failure = podResize.kind === 'failed' ? podResize.failure : undefined;
  step.update({
    podResize: { kind: 'applying', actual: podResize.actual, spec: pod.spec, failure },
  });
  step.emit({ kind: 'resize-pod' });
}

/** Applies the result of `resize-pod`, and records the event ResizeCompleted. */
export function onPodResized(step: ContainersStep, failure: string | undefined): void {
  const { podResize, pod } = step.record;
  if (podResize?.kind !== 'applying') return;
  const actual = failure === undefined ? podResize.spec.resources : podResize.actual;
  if (!sameResources(podResize.spec, pod.spec)) {
    step.update({ podResize: { kind: 'allocated', actual } });
  } else if (failure !== undefined) {
    const notBeforeMs = step.nowMs + RESIZE_RETRY_MS;
    step.update({ podResize: { kind: 'failed', actual, failure, notBeforeMs } });
  } else {
    step.update({ podResize: undefined });
    const message = `Pod resize completed: ${summaryOf(pod.spec)}`;
    step.emit({
      kind: 'record-event',
      event: { type: 'Normal', reason: 'ResizeCompleted', message },
    });
  }
}

/** For the pod's status: its allocated requests, and the pod-level resources that its cgroup has. */
export function podResourcesOf({
  pod,
  podResize,
}: PodRecord): Pick<PodStatus, 'allocatedResources' | 'resources'> {
  const allocatedResources = storedList(podAmounts(pod.spec, 'requests'));
  const resources = asStored(podResize ? podResize.actual : pod.spec.resources);
  return { ...(allocatedResources && { allocatedResources }), ...(resources && { resources }) };
}

function summaryOf({ initContainers, containers, resources }: PodSpec): string {
  const sizes = (list?: readonly AnyContainer[]) =>
    list?.map(({ name, resources }) => ({ name, resources }));
  return JSON.stringify({
    initContainers: sizes(initContainers),
    containers: sizes(containers),
    resources,
  });
}

function asStored(resources: PodSpec['resources']): PodSpec['resources'] {
  if (resources === undefined) return undefined;
  const requests = storedList(readAmounts(resources.requests));
  const limits = storedList(readAmounts(resources.limits));
  return (requests || limits) && { ...(requests && { requests }), ...(limits && { limits }) };
}

/**
 * Formats amounts as the API stores them. The API parses and reformats each quantity, and a status
 * in another format would never match the stored one, so it would be written forever.
 */
function storedList(amounts: Amounts): Record<string, string> | undefined {
  return amounts.size > 0 ? writeAmounts(readAmounts(writeAmounts(amounts))) : undefined;
}
