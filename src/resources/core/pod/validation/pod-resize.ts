/** In-place resize of a pod's resources through the subresource `resize` (KEP 1287). */

import { sameMeaning } from '../../../common/equality.ts';
import { forbidden, invalid } from '../../../common/field-errors.ts';
import type { Container, Pod } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';
import { qosClassOf } from '../qos.ts';
import { MIRROR_ANNOTATION, validatePod } from './pod-spec.ts';

const LISTS = ['containers', 'initContainers'] as const;
const SIDES = ['requests', 'limits'] as const;

/**
 * Copies the containers' resources and resize policies from `given`; containers that do not match
 * the pod's are copied whole, for validation to refuse. Mutates.
 */
export function takeResources(pod: Pod, given: Pod): void {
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
    ...removals(pod, old, 'initContainers'),
    ...removals(pod, old, 'containers'),
    ...otherChanges(pod, old),
  ];
}

function whyNotResizable({ metadata, spec }: Pod): string | undefined {
  if (metadata.annotations?.[MIRROR_ANNOTATION] !== undefined) return 'static pods';
  if (spec.os?.name === 'windows') return 'windows pods';
  return spec.resources === undefined ? undefined : 'pods with pod-level resources';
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

/** Requests and limits of containers and sidecars may change, but not be removed. */
function removals(pod: Pod, old: Pod, list: (typeof LISTS)[number]): FieldError[] {
  return (pod.spec[list] ?? []).flatMap(({ resources, restartPolicy }, index) => {
    if (list === 'initContainers' && restartPolicy !== 'Always') return [];
    const before = old.spec[list]?.[index]?.resources;
    return SIDES.filter((side) =>
      Object.keys(before?.[side] ?? {}).some((name) => resources?.[side]?.[name] === undefined),
    ).map((side) =>
      forbidden(`spec.${list}[${index}].resources.${side}`, `resource ${side} cannot be removed`),
    );
  });
}

function otherChanges({ spec }: Pod, { spec: old }: Pod): FieldError[] {
  const errors: FieldError[] = [];
  if (!sameMeaning(spec.containers.map(unresizable), old.containers.map(unresizable))) {
    errors.push(forbidden('spec', 'only cpu and memory resources are mutable'));
  }
  (spec.initContainers ?? []).forEach((container, index) => {
    const before = old.initContainers?.[index];
    if (before === undefined) return;
    if (container.restartPolicy !== 'Always') {
      if (sameMeaning(container, before)) return;
      errors.push(forbidden('spec', 'resources for non-sidecar init containers are immutable'));
    } else if (!sameMeaning(unresizable(container), unresizable(before))) {
      const why = 'only cpu and memory resources for sidecar containers are mutable';
      errors.push(forbidden('spec', why));
    }
  });
  return errors;
}

/** The container without its CPU and memory resources. */
function unresizable(container: Container): Container {
  const rest = (amounts: Readonly<Record<string, string>> = {}) => {
    const { cpu: _, memory: __, ...others } = amounts;
    return others;
  };
  const { limits, requests, ...others } = container.resources ?? {};
  return {
    ...container,
    resources: { ...others, limits: rest(limits), requests: rest(requests) },
  };
}
