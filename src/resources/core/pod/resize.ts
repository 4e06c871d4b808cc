/** A pod's resources during an in-place resize (KEPs 1287, 5419), when spec and status differ. Pure. */

import { isDeepStrictEqual } from 'node:util';
import { maxAmounts, podAmounts, readAmounts, writeAmounts } from '../../common/amounts.ts';
import { findCondition } from '../../common/conditions.ts';
import type { Container, Pod, PodSpec, PodStatus } from '../../generated/kinds.ts';

type ResourceList = Readonly<Record<string, string>> | undefined;

/** True if the pod and each container have the same resources in both specs. */
export function sameResources(one: PodSpec, other: PodSpec): boolean {
  const resourcesOf = (spec: PodSpec) =>
    [spec, ...containersOf(spec)].map(({ resources }) => resources ?? {});
  return isDeepStrictEqual(resourcesOf(one), resourcesOf(other));
}

/** Returns `pod` with the resources of `source`, which is another version of the same pod. */
export function withResourcesOf(pod: Pod, source: Pod): Pod {
  if (sameResources(pod.spec, source.spec)) return pod;
  const byName = new Map(containersOf(source.spec).map(({ name, resources }) => [name, resources]));
  const spec = mapResources(pod.spec, ({ name }) => byName.get(name));
  return { ...pod, spec: { ...spec, resources: source.spec.resources } };
}

/** True if the node has permanently refused the resize that the spec asks for. */
export function isResizeInfeasible(pod: Pod): boolean {
  return findCondition(pod, 'PodResizePending')?.reason === 'Infeasible';
}

/**
 * Returns the spec with the resources that the pod holds: the maximum of the desired, allocated and
 * actual resources, for the pod and for each container. The maximum counts because a decrease frees
 * nothing until the node has applied it. `ignoreDesired` (default false) leaves out the desired
 * resources.
 */
export function heldSpec({ spec, status }: Pod, { ignoreDesired = false } = {}): PodSpec {
  if (status?.containerStatuses === undefined) return spec;
  const statuses = [...status.containerStatuses, ...(status.initContainerStatuses ?? [])];
  const held = mapResources(spec, ({ name, resources }) => {
    const { resources: actual, allocatedResources } =
      statuses.find((one) => one.name === name) ?? {};
    if (actual === undefined) return resources;
    const desired = ignoreDesired ? undefined : resources;
    return {
      requests: larger(desired?.requests, larger(allocatedResources, actual.requests)),
      limits: larger(desired?.limits, actual.limits),
    };
  });
  if (spec.resources === undefined) return held;
  return {
    ...held,
    resources: heldByPod(spec.resources, status, { ignoreDesired, containers: held }),
  };
}

function heldByPod(
  resources: NonNullable<PodSpec['resources']>,
  { resources: actual, allocatedResources }: PodStatus,
  { ignoreDesired, containers }: { readonly ignoreDesired: boolean; readonly containers: PodSpec },
): PodSpec['resources'] {
  if (actual === undefined && allocatedResources === undefined) return resources;
  const desired = ignoreDesired ? undefined : resources;
  // Use only the allocated resources that the pod requests at pod level. The other entries are sums
  // over the containers, and using them would hide a resize of the containers.
  const allocated = Object.fromEntries(
    Object.entries(allocatedResources ?? {}).filter(([name]) => resources.requests?.[name]),
  );
  // Until the node has applied a newly added pod-level limit, the containers can still use the sum
  // of their own limits.
  const added = Object.keys(resources.limits ?? {}).filter((name) => !actual?.limits?.[name]);
  const sums =
    added.length === 0
      ? []
      : podAmounts({ ...containers, resources: undefined, overhead: undefined }, 'limits');
  const unbounded = writeAmounts(new Map([...sums].filter(([name]) => added.includes(name))));
  return {
    requests: larger(desired?.requests, larger(allocated, actual?.requests)),
    limits: larger(desired?.limits, larger(actual?.limits, unbounded)),
  };
}

function larger(one: ResourceList, other: ResourceList): ResourceList {
  // Fast path for the usual case: if `other` adds nothing to `one`, no quantity needs parsing.
  if (Object.entries(other ?? {}).every(([name, text]) => one?.[name] === text)) return one;
  return writeAmounts(maxAmounts(readAmounts(one), readAmounts(other)));
}

function containersOf({ containers, initContainers = [] }: PodSpec): readonly Container[] {
  return [...containers, ...initContainers];
}

function mapResources(
  spec: PodSpec,
  resourcesOf: (container: Container) => Container['resources'],
): PodSpec {
  const map = (list: readonly Container[]) =>
    list.map((one) => ({ ...one, resources: resourcesOf(one) }));
  const { containers, initContainers } = spec;
  return {
    ...spec,
    containers: map(containers),
    ...(initContainers && { initContainers: map(initContainers) }),
  };
}
