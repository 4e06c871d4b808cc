/** Accessors for the Pod object. Pure. */

import { createHash } from 'node:crypto';
import type { Container, EphemeralContainer, Pod } from '../../../common/kinds.ts';

export type ContainerRole = 'init' | 'sidecar' | 'main' | 'ephemeral';

/** A regular, init or ephemeral container. */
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

/** The spec of the container with this name. */
export function containerSpec(pod: Pod, name: string): AnyContainer | undefined {
  return containersOf(pod).find(({ spec }) => spec.name === name)?.spec;
}

/** The hash of the fields whose change restarts a container: name and image. */
export function hashOf(spec: AnyContainer): string {
  const text = JSON.stringify([spec.name, spec.image ?? '']);
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/** deletionGracePeriodSeconds if set, else terminationGracePeriodSeconds. */
export function graceSecondsOf(pod: Pod): number {
  return (
    pod.metadata.deletionGracePeriodSeconds ?? Number(pod.spec.terminationGracePeriodSeconds ?? 30)
  );
}

/** `name_namespace(uid)`, the kubelet's format for a pod in messages. */
export function podLabel(pod: Pod): string {
  const { name, namespace = 'default', uid = '' } = pod.metadata;
  return `${name}_${namespace}(${uid})`;
}

export function uidOf(pod: Pod): string {
  return pod.metadata.uid ?? '';
}

/** The targetContainerName of an ephemeral container. */
export function targetOf(spec: AnyContainer): string | undefined {
  return (spec as EphemeralContainer).targetContainerName || undefined;
}
