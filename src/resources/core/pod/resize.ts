/** A pod's resources during an in-place resize (KEP 1287), when spec and status differ. Pure. */

import { isDeepStrictEqual } from 'node:util';
import { maxAmounts, readAmounts, writeAmounts } from '../../common/amounts.ts';
import { findCondition } from '../../common/conditions.ts';
import type { Container, Pod, PodSpec } from '../../generated/kinds.ts';

type ResourceList = Readonly<Record<string, string>> | undefined;

/** True if each container has the same resources in both specs. */
export function sameResources(one: PodSpec, other: PodSpec): boolean {
  const resourcesOf = (spec: PodSpec) => containersOf(spec).map(({ resources }) => resources ?? {});
  return isDeepStrictEqual(resourcesOf(one), resourcesOf(other));
}

/** `pod` with the container resources of `source`, another version of it. */
export function withResourcesOf(pod: Pod, source: Pod): Pod {
  if (sameResources(pod.spec, source.spec)) return pod;
  const byName = new Map(containersOf(source.spec).map(({ name, resources }) => [name, resources]));
  return { ...pod, spec: mapResources(pod.spec, ({ name }) => byName.get(name)) };
}

/** True if the node has refused the spec's resources for good. */
export function isResizeInfeasible(pod: Pod): boolean {
  return findCondition(pod, 'PodResizePending')?.reason === 'Infeasible';
}

/**
 * The spec with each container's maximum of desired, allocated and actual resources: a decrease
 * frees nothing before the node has applied it. `ignoreDesired` (default false) leaves out the first.
 */
export function heldSpec({ spec, status }: Pod, { ignoreDesired = false } = {}): PodSpec {
  if (status?.containerStatuses === undefined) return spec;
  const statuses = [...status.containerStatuses, ...(status.initContainerStatuses ?? [])];
  return mapResources(spec, ({ name, resources }) => {
    const { resources: actual, allocatedResources } =
      statuses.find((one) => one.name === name) ?? {};
    if (actual === undefined) return resources;
    const desired = ignoreDesired ? undefined : resources;
    return {
      requests: larger(desired?.requests, larger(allocatedResources, actual.requests)),
      limits: larger(desired?.limits, actual.limits),
    };
  });
}

function larger(one: ResourceList, other: ResourceList): ResourceList {
  // The usual case parses no quantity.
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
