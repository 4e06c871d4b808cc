/** Accessors for the Pod object. Pure. */

import { createHash } from 'node:crypto';
import type { Container, EphemeralContainer, Pod } from '../kinds.ts';

export type ContainerRole = 'init' | 'sidecar' | 'main' | 'ephemeral';

/** A container of any role, seen through what all of them have. */
export type AnyContainer = Container | EphemeralContainer;

/** Every container of the pod with its role: init and sidecars in order, then main, then ephemeral. */
export function containersOf(pod: Pod): { spec: AnyContainer; role: ContainerRole }[] {
  const { initContainers = [], containers, ephemeralContainers = [] } = pod.spec;
  return [
    ...initContainers.map((spec) => ({
      spec,
      role: spec.restartPolicy === 'Always' ? ('sidecar' as const) : ('init' as const),
    })),
    ...containers.map((spec) => ({ spec, role: 'main' as const })),
    ...ephemeralContainers.map((spec) => ({ spec, role: 'ephemeral' as const })),
  ];
}

/** The definition of the container with this name. */
export function containerSpec(pod: Pod, name: string): AnyContainer | undefined {
  return containersOf(pod).find(({ spec }) => spec.name === name)?.spec;
}

/** Hash of what a change of makes a running container out of date: its name and image. */
export function hashOf(spec: AnyContainer): string {
  const text = JSON.stringify([spec.name, spec.image ?? '']);
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/** Grace period in seconds for ending the pod: what the deletion says, else what the spec says. */
export function graceSecondsOf(pod: Pod): number {
  return (
    pod.metadata.deletionGracePeriodSeconds ?? Number(pod.spec.terminationGracePeriodSeconds ?? 30)
  );
}

/** `name_namespace(uid)`, as messages name a pod. */
export function podLabel(pod: Pod): string {
  const { name, namespace = 'default', uid = '' } = pod.metadata;
  return `${name}_${namespace}(${uid})`;
}

export function uidOf(pod: Pod): string {
  return pod.metadata.uid ?? '';
}

/** The name of the container an ephemeral one debugs. */
export function targetOf(spec: AnyContainer): string | undefined {
  return (spec as EphemeralContainer).targetContainerName || undefined;
}
