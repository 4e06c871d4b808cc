/** Finds the volumes that a pod uses, and resolves its claims to PersistentVolumes. Pure. */

import { mountOptionsOf } from '../../../../src/resources/core/volumes/storage.ts';
import { awaitsImport, isImportHelper } from '../../../../src/resources/storage/imported-claims.ts';
import { awaitedRestore } from '../../../../src/resources/storage/restored-claims.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  Volume,
} from '../../../common/kinds.ts';
import { containersOf } from '../common/pod-spec.ts';
import type { ClaimSource } from '../ports.ts';

/** The volume that a claim is bound to. */
export type Claimed =
  | {
      readonly kind: 'bound';
      readonly volume: PersistentVolume;
      /** Set by readOnly, the access mode ReadOnlyMany or the mount option `ro`. */
      readonly readOnly: boolean;
    }
  | { readonly kind: 'refused'; readonly message: string };

type Found =
  | { readonly claim: PersistentVolumeClaim; readonly volume: PersistentVolume }
  | { readonly refused: string };

const PROTECTION = 'kubernetes.io/pvc-protection';

export type Uses = {
  /** Names in volumeMounts: file systems. */
  readonly mounted: ReadonlySet<string>;
  /** Names in volumeDevices: block devices. */
  readonly mapped: ReadonlySet<string>;
};

/** The name of the claim that a volume of the pod refers to; undefined for other volumes. */
export function claimNameOf(pod: Pod, volume: Volume): string | undefined {
  const { persistentVolumeClaim, ephemeral, name } = volume;
  if (persistentVolumeClaim) return persistentVolumeClaim.claimName;
  return ephemeral ? `${pod.metadata.name}-${name}` : undefined;
}

/** Resolves a persistentVolumeClaim or ephemeral volume; errors have the kubelet's messages. */
export function claimedVolume(pod: Pod, volume: Volume, objects: ClaimSource): Claimed {
  const { namespace = 'default' } = pod.metadata;
  const name = claimNameOf(pod, volume) ?? '';
  const found = follow(objects, namespace, name);
  if ('refused' in found) {
    const message = `error processing PVC ${namespace}/${name}: ${found.refused}`;
    return { kind: 'refused', message };
  }
  const { claim } = found;
  if (awaitsImport(claim) && !isImportHelper(pod)) {
    const message = `PVC ${namespace}/${name} has not got all its data yet; stop its workloads in the old cluster, and run skein import --apply again`;
    return { kind: 'refused', message };
  }
  if (volume.ephemeral && !isOwnedBy(claim, pod)) {
    const message = `PVC ${namespace}/${name} was not created for pod ${namespace}/${pod.metadata.name} (pod is not owner)`;
    return { kind: 'refused', message };
  }
  const wrong = wrongMode(pod, volume.name, found.volume);
  if (wrong !== undefined) return { kind: 'refused', message: wrong };
  const modes = claim.spec?.accessModes ?? [];
  const readable = modes.length > 0 && modes.every((mode) => mode === 'ReadOnlyMany');
  const readOnly =
    readable ||
    volume.persistentVolumeClaim?.readOnly === true ||
    mountOptionsOf(found.volume).includes('ro');
  return { kind: 'bound', volume: found.volume, readOnly };
}

/** True if ReadWriteOncePod is the only access mode. */
export function isReadWriteOncePod({ spec }: PersistentVolume): boolean {
  const modes = spec?.accessModes ?? [];
  return modes.length === 1 && modes[0] === 'ReadWriteOncePod';
}

function follow(objects: ClaimSource, namespace: string, name: string): Found {
  const claim = objects.claim(namespace, name);
  if (claim === undefined) {
    const why = `persistentvolumeclaims "${name}" not found`;
    return { refused: `failed to fetch PVC from API server: ${why}` };
  }
  const { deletionTimestamp, finalizers = [], uid = '' } = claim.metadata;
  // A terminating claim with the pvc-protection finalizer stays usable, even after a restart.
  if (deletionTimestamp && !finalizers.includes(PROTECTION)) {
    return { refused: 'PVC is being deleted' };
  }
  const restore = awaitedRestore(claim);
  if (restore !== undefined) {
    return { refused: `PVC has not got its data yet; see skein why restore/${restore}` };
  }
  if (claim.status?.phase !== 'Bound') return { refused: 'PVC is not bound' };
  const volumeName = claim.spec?.volumeName;
  if (!volumeName) return { refused: 'PVC has empty pvc.Spec.VolumeName' };
  const volume = objects.persistentVolume(volumeName);
  if (volume === undefined) {
    const why = `persistentvolumes "${volumeName}" not found`;
    return { refused: `failed to fetch PV ${volumeName} from API server: ${why}` };
  }
  const { claimRef } = volume.spec ?? {};
  if (claimRef === undefined) {
    const why = 'it has a nil pv.Spec.ClaimRef indicating it is not yet bound to the claim';
    return { refused: `found PV object ${volumeName} but ${why}` };
  }
  if (claimRef.uid !== uid) {
    const why = `its pv.Spec.ClaimRef.UID ${claimRef.uid ?? ''} does not point to claim.UID ${uid}`;
    return { refused: `found PV object ${volumeName} but ${why}` };
  }
  return { claim, volume };
}

function isOwnedBy(claim: PersistentVolumeClaim, pod: Pod): boolean {
  return (claim.metadata.ownerReferences ?? []).some(
    ({ uid, controller }) => controller === true && uid === pod.metadata.uid,
  );
}

/** volumeMounts need volumeMode Filesystem, volumeDevices need Block. */
function wrongMode(pod: Pod, name: string, volume: PersistentVolume): string | undefined {
  const mode = volume.spec?.volumeMode ?? 'Filesystem';
  const { mounted, mapped } = usesOf(pod);
  if (mounted.has(name) && mode !== 'Filesystem') {
    return `volume ${name} has volumeMode ${mode}, but is specified in volumeMounts`;
  }
  if (mapped.has(name) && mode !== 'Block') {
    return `volume ${name} has volumeMode ${mode}, but is specified in volumeDevices`;
  }
  return undefined;
}

/** The volume names that containers of any role mount or map as a device. */
function usesOf(pod: Pod): Uses {
  const mounted = new Set<string>();
  const mapped = new Set<string>();
  for (const { spec } of containersOf(pod)) {
    for (const { name } of spec.volumeMounts ?? []) mounted.add(name);
    for (const { name } of spec.volumeDevices ?? []) mapped.add(name);
  }
  return { mounted, mapped };
}

/** The volumes to set up. An unused volume is skipped, so its missing source blocks nothing. */
export function usedVolumes(pod: Pod): readonly Volume[] {
  const { mounted, mapped } = usesOf(pod);
  return (pod.spec.volumes ?? []).filter(({ name }) => mounted.has(name) || mapped.has(name));
}
