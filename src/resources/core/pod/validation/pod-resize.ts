/** In-place resize of a pod's resources through the subresource `resize` (KEPs 1287, 5419). */

import { assignOptional } from '../../../common/declare-kind.ts';
import { sameMeaning } from '../../../common/equality.ts';
import { forbidden, invalid } from '../../../common/field-errors.ts';
import type { Container, Pod, ResourceRequirements } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';
import { qosClassOf } from '../qos.ts';
import { MIRROR_ANNOTATION } from './pod-annotations.ts';
import { validatePod } from './pod-spec.ts';

const LISTS = ['containers', 'initContainers'] as const;
const SIDES = ['requests', 'limits'] as const;

/**
 * Copies the pod's resources, and the containers' resources and resize policies, from `given`;
 * containers that do not match the pod's are copied whole, for validation to refuse. Mutates.
 */
export function takeResources(pod: Pod, given: Pod): void {
  assignOptional(pod.spec, 'resources', given.spec.resources);
  for (const list of LISTS) {
    const wanted = given.spec[list]?.map((container, index) => {
      const before = pod.spec[list]?.[index];
      if (before?.name !== container.name) return container;
      const { resources, resizePolicy } = container;
      return { ...before, resources, resizePolicy };
    });
    if (wanted !== undefined || pod.spec[list] !== undefined) pod.spec[list] = wanted ?? [];
  }
}

/** Validates a resize, with upstream's messages. */
export function validateResize(pod: Pod, old: Pod): FieldError[] {
  const never = whyNotResizable(old);
  if (never !== undefined) return [forbidden('[]', `${never} cannot be resized`)];
  const errors = validatePod(pod);
  const others = LISTS.flatMap((list) => otherContainers(pod, old, list));
  if (others.length > 0) return [...errors, ...others];
  const qosClass = qosClassOf(old);
  if (qosClassOf(pod) !== qosClass) {
    const why = 'Pod QOS Class may not change as a result of resizing';
    errors.push(invalid('spec', qosClass, why));
  }
  return [
    ...errors,
    ...podLevelErrors(pod, old),
    ...removals(pod, old, 'initContainers'),
    ...removals(pod, old, 'containers'),
    ...otherChanges(pod, old),
  ];
}

function whyNotResizable({ metadata, spec }: Pod): string | undefined {
  if (metadata.annotations?.[MIRROR_ANNOTATION] !== undefined) return 'static pods';
  return spec.os?.name === 'windows' ? 'windows pods' : undefined;
}

/** Pod-level CPU and memory may be added or changed, but not removed. */
function podLevelErrors({ spec: { resources } }: Pod, { spec: old }: Pod): FieldError[] {
  const errors = removedSides(resources, old.resources).map((side) =>
    forbidden(`spec.resources.${side}`, `pod-level resource ${side} cannot be removed`),
  );
  if (resources === undefined && errors.length > 0) {
    return [forbidden('spec.resources', 'pod-level resources cannot be removed')];
  }
  if (!sameMeaning(unresizable({ resources }), unresizable({ resources: old.resources }))) {
    errors.push(forbidden('spec', 'only cpu and memory resources are mutable at pod-level'));
  }
  return errors;
}

function otherContainers(pod: Pod, old: Pod, list: (typeof LISTS)[number]): FieldError[] {
  const [now = [], before = []] = [pod.spec[list], old.spec[list]];
  const field = `spec.${list}`;
  if (now.length !== before.length) {
    return [forbidden(field, `${list} may not be added or removed on resize`)];
  }
  return now.flatMap(({ name }, index) =>
    name === before[index]?.name
      ? []
      : [forbidden(`${field}[${index}].name`, `${list} may not be renamed or reordered on resize`)],
  );
}

/** Requests and limits of containers may change, but not be removed. */
function removals(pod: Pod, old: Pod, list: (typeof LISTS)[number]): FieldError[] {
  return (pod.spec[list] ?? []).flatMap(({ resources }, index) => {
    const before = old.spec[list]?.[index]?.resources;
    return removedSides(resources, before).map((side) =>
      forbidden(`spec.${list}[${index}].resources.${side}`, `resource ${side} cannot be removed`),
    );
  });
}

function removedSides(
  now: ResourceRequirements | undefined,
  before: ResourceRequirements | undefined,
): (typeof SIDES)[number][] {
  return SIDES.filter((side) =>
    Object.keys(before?.[side] ?? {}).some((name) => now?.[side]?.[name] === undefined),
  );
}

function otherChanges({ spec }: Pod, { spec: old }: Pod): FieldError[] {
  const errors: FieldError[] = [];
  if (!sameMeaning(spec.containers.map(unresizable), old.containers.map(unresizable))) {
    errors.push(forbidden('spec', 'only cpu and memory resources are mutable'));
  }
  (spec.initContainers ?? []).forEach((container, index) => {
    const before = old.initContainers?.[index];
    if (before === undefined || sameMeaning(container, before)) return;
    const field = `spec.initContainers[${index}]`;
    if (!sameMeaning(unresizable(container), unresizable(before))) {
      const why = 'only cpu and memory resources for init or sidecar containers are mutable';
      errors.push(forbidden(field, why));
    }
    const restarts = container.resizePolicy?.some(
      (one) => one.restartPolicy === 'RestartContainer',
    );
    if (restarts && container.restartPolicy !== 'Always') {
      const why =
        'non-sidecar init containers with a resize policy of RestartContainer cannot be resized';
      errors.push(forbidden(field, why));
    }
  });
  return errors;
}

/** A container, or a pod's `resources`, without CPU and memory. */
function unresizable(owner: Pick<Container, 'resources'>): Pick<Container, 'resources'> {
  const rest = (amounts: Readonly<Record<string, string>> = {}) => {
    const { cpu: _, memory: __, ...others } = amounts;
    return others;
  };
  const { limits, requests, ...others } = owner.resources ?? {};
  return {
    ...owner,
    resources: { ...others, limits: rest(limits), requests: rest(requests) },
  };
}
