/**
 * Finalizers that protect storage objects in use from deletion (`kubernetes.io/pvc-protection` and the
 * like), set at creation and removed by a controller.
 */
import type { PersistentVolumeClaim, Pod } from '../generated/kinds.ts';

/** Finalizers by kind. */
export const PROTECTION = {
  PersistentVolume: 'kubernetes.io/pv-protection',
  PersistentVolumeClaim: 'kubernetes.io/pvc-protection',
  VolumeAttributesClass: 'kubernetes.io/vac-protection',
} as const;

/** Names of the PersistentVolumeClaims that a pod uses, generic ephemeral volumes included. */
export function claimsOf({ metadata, spec }: Pod): readonly string[] {
  return (spec.volumes ?? []).flatMap(({ name, persistentVolumeClaim, ephemeral }) => {
    if (persistentVolumeClaim !== undefined) return [persistentVolumeClaim.claimName];
    return ephemeral === undefined ? [] : [`${metadata.name}-${name}`];
  });
}

/**
 * Names of the claims that a pod protects from deletion. Claims of its ephemeral volumes are no
 * longer protected once it has terminated, since its own deletion may wait for them.
 */
export function claimsHeldBy(pod: Pod): readonly string[] {
  // An unscheduled pod has not started, and cannot start with a claim that is being deleted.
  if ((pod.spec.nodeName ?? '') === '') return [];
  const { deletionTimestamp, deletionGracePeriodSeconds } = pod.metadata;
  const hasEnded = deletionTimestamp !== undefined && deletionGracePeriodSeconds === 0;
  const volumes = (pod.spec.volumes ?? []).filter(({ ephemeral }) => !ephemeral || !hasEnded);
  return claimsOf({ ...pod, spec: { ...pod.spec, volumes } });
}

/** The VolumeAttributesClasses of a claim: current, requested and target. */
export function attributesClassesOf({ spec, status }: PersistentVolumeClaim): readonly string[] {
  const names = [
    spec.volumeAttributesClassName,
    status?.currentVolumeAttributesClassName,
    status?.modifyVolumeStatus?.targetVolumeAttributesClassName,
  ];
  return names.flatMap((name) => name || []);
}
