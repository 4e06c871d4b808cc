/**
 * Volumes of a pod's claims in scheduling: bound ones restrict the node, for others a matching
 * volume must exist or be provisioned. Pure. Messages are upstream's, where it has one.
 */

import { matchesLabelSelector } from '../../../src/resources/common/labels.ts';
import { compareQuantities, quantityOf } from '../../../src/resources/common/quantity.ts';
import {
  isFullyBound,
  requestedStorage,
  storageClassOf,
} from '../../../src/resources/core/volumes/storage.ts';
import {
  REPLICATED_DRIVER,
  type ReplicatedVolume,
} from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { usableCopies } from '../../../src/resources/storage/replicated/summary.ts';
import { awaitsNodes } from '../../../src/resources/storage/restored-claims.ts';
import type {
  CSIDriver,
  CSINode,
  CSIStorageCapacity,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  StorageClass,
  VolumeAttachment,
} from '../../common/kinds.ts';
import { isControlledBy } from '../../common/owners.ts';
import { findVolume, isDelayed, reaches } from '../../common/volume-matching.ts';
import { allowsNode, isDynamic } from '../common/provisioners.ts';
import { NO_SPACE, needOf, type VolumeNeed, whyNoRoom } from '../common/volume-room.ts';

/** The storage objects for decisions. */
export interface StorageView {
  claim(namespace: string, name: string): PersistentVolumeClaim | undefined;
  volume(name: string): PersistentVolume | undefined;
  replicatedVolume(name: string): ReplicatedVolume | undefined;
  storageClass(name: string): StorageClass | undefined;
  csiDriver(name: string): CSIDriver | undefined;
  csiNode(name: string): CSINode | undefined;
  capacitiesOf(storageClass: string): readonly CSIStorageCapacity[];
  attachmentsOn(node: string): readonly VolumeAttachment[];
  /** Candidate volumes: a superset of those that match the claim. */
  volumesFor(claim: PersistentVolumeClaim): readonly PersistentVolume[];
  /** The node selected for the claim's volume, by a written or pending decision. */
  nodeOf(claim: PersistentVolumeClaim): string | undefined;
  /** The space on a node that the volumes of pending decisions will reserve. */
  promisedBytes(node: string): number;
  /** Names of volumes chosen by pending decisions. */
  readonly chosen: ReadonlySet<string>;
}

/** The claims of a pod, or why it cannot be scheduled. */
export type PodClaims =
  | { readonly kind: 'refused'; readonly reason: string }
  | {
      readonly kind: 'usable';
      readonly bound: readonly PersistentVolumeClaim[];
      /** Claims that are bound once the pod's node is chosen (WaitForFirstConsumer). */
      readonly open: readonly PersistentVolumeClaim[];
    };

/** The writes that bind or provision the volumes of a pod's claims on a node. */
export type VolumePlan = {
  readonly bindings: readonly {
    readonly claim: PersistentVolumeClaim;
    readonly volume: PersistentVolume;
  }[];
  /** Claims whose volumes are provisioned there. */
  readonly provisions: readonly PersistentVolumeClaim[];
  /** The space that the provisioned volumes reserve on the node's disk. */
  readonly bytes: number;
  /** Claims that must be bound before the pod can start. */
  readonly awaited: readonly PersistentVolumeClaim[];
};

const NO_MATCH = "node(s) didn't find available persistent volumes to bind";
const CONFLICT = 'node(s) had volume node affinity conflict';
const NO_COPY = 'node(s) had no usable copy of a replicated volume';
const NO_RECORD = 'node(s) unavailable due to a pv whose ReplicatedVolume does not exist';
const NO_VOLUME = 'node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)';

/** Looks up and classifies the claims of a pod. */
export function claimsFor(pod: Pod, storage: StorageView): PodClaims {
  const bound: PersistentVolumeClaim[] = [];
  const open: PersistentVolumeClaim[] = [];
  const { namespace = '', name: podName } = pod.metadata;
  let isLate = false;
  for (const { name: volume, persistentVolumeClaim, ephemeral } of pod.spec.volumes ?? []) {
    if (persistentVolumeClaim === undefined && ephemeral === undefined) continue;
    const name = persistentVolumeClaim?.claimName ?? `${podName}-${volume}`;
    const claim = storage.claim(namespace, name);
    const reason = whyUnusable(pod, { name, claim, isEphemeral: ephemeral !== undefined });
    if (reason !== undefined || claim === undefined) {
      return { kind: 'refused', reason: reason ?? '' };
    }
    if (isFullyBound(claim)) bound.push(claim);
    else if (isOpen(claim, storage)) open.push(claim);
    else isLate = true;
  }
  return isLate
    ? { kind: 'refused', reason: 'pod has unbound immediate PersistentVolumeClaims' }
    : { kind: 'usable', bound, open };
}

/** Plans the volumes of the pod's claims on `node`, or returns why there are none. */
export function planVolumes(
  { bound, open }: Extract<PodClaims, { kind: 'usable' }>,
  node: Node,
  storage: StorageView,
): VolumePlan | string {
  for (const { spec } of bound) {
    const volume = storage.volume(spec.volumeName ?? '');
    if (volume === undefined) return NO_VOLUME;
    if (!reaches(volume, node)) return CONFLICT;
    const refusal = whyNoCopy(volume, node, storage);
    if (refusal !== undefined) return refusal;
  }
  const bindings: { claim: PersistentVolumeClaim; volume: PersistentVolume }[] = [];
  const provisions: PersistentVolumeClaim[] = [];
  const taken = new Set(storage.chosen);
  let bytes = 0;
  // Smallest claim first, so that a small claim does not take the volume that a larger one needs.
  for (const claim of open.toSorted(bySize)) {
    const selected = storage.nodeOf(claim);
    if (selected !== undefined) {
      if (selected !== node.metadata.name) return NO_MATCH;
      continue;
    }
    // Drop volumes that have no usable copy on this node. Keep a volume that is reserved for the
    // claim, since its reservation rules out provisioning a new volume.
    const volumes = storage
      .volumesFor(claim)
      .filter((one) => one.spec.claimRef || !whyNoCopy(one, node, storage));
    const volume = findVolume(claim, volumes, { node, delayed: true, taken });
    if (volume !== undefined) {
      taken.add(volume.metadata.name);
      bindings.push({ claim, volume });
      continue;
    }
    const need = needOf(claim, storage.storageClass(storageClassOf(claim) ?? ''));
    const promisedBytes = storage.promisedBytes(node.metadata.name) + bytes;
    const refusal =
      whyNotProvisioned(claim, node, storage) ?? (need && whyNoRoom(need, node, promisedBytes));
    if (refusal !== undefined) return refusal;
    provisions.push(claim);
    bytes += need?.bytes ?? 0;
  }
  return { bindings, provisions, bytes, awaited: open };
}

/**
 * Why `node` cannot become the primary of a replicated volume. Undefined if it can, or if the
 * volume is not replicated.
 */
export function whyNoCopy(
  volume: PersistentVolume,
  node: Node,
  storage: StorageView,
): string | undefined {
  const name = replicatedName(volume);
  if (name === undefined) return undefined;
  const replicated = storage.replicatedVolume(name);
  if (replicated === undefined) return NO_RECORD;
  return nodesWithData(replicated).includes(node.metadata.name) ? undefined : NO_COPY;
}

/** The nodes on which pods can use a volume. */
export function nodesWithData(volume: ReplicatedVolume | undefined): readonly string[] {
  return usableCopies(volume?.status).map(({ node }) => node);
}

/** The claim with the key `<namespace>/<name>`. */
export function claimOf(key: string, storage: StorageView): PersistentVolumeClaim | undefined {
  const [namespace = '', name = ''] = key.split('/');
  return storage.claim(namespace, name);
}

/** The name of the ReplicatedVolume to which the claim with this key is bound, if it is. */
export function replicatedVolumeOfClaim(key: string, storage: StorageView): string | undefined {
  return replicatedName(storage.volume(claimOf(key, storage)?.spec.volumeName ?? ''));
}

/** What the claim with this key needs of a node's disk; undefined once it has a volume. */
export function needOfClaim(key: string, storage: StorageView): VolumeNeed | undefined {
  const claim = claimOf(key, storage);
  if (claim === undefined || claim.spec.volumeName) return undefined;
  return needOf(claim, storage.storageClass(storageClassOf(claim) ?? ''));
}

function replicatedName(volume: PersistentVolume | undefined): string | undefined {
  const csi = volume?.spec.csi;
  return csi?.driver === REPLICATED_DRIVER ? csi.volumeHandle : undefined;
}

function whyUnusable(
  pod: Pod,
  asked: {
    readonly name: string;
    readonly claim: PersistentVolumeClaim | undefined;
    readonly isEphemeral: boolean;
  },
): string | undefined {
  const { name, claim, isEphemeral } = asked;
  if (claim === undefined) {
    return isEphemeral
      ? `waiting for ephemeral volume controller to create the persistentvolumeclaim "${name}"`
      : `persistentvolumeclaim "${name}" not found`;
  }
  if (claim.status?.phase === 'Lost') {
    return `persistentvolumeclaim "${name}" bound to non-existent persistentvolume "${claim.spec.volumeName ?? ''}"`;
  }
  if (claim.metadata.deletionTimestamp !== undefined) {
    return `persistentvolumeclaim "${name}" is being deleted`;
  }
  if (awaitsNodes(claim))
    return `persistentvolumeclaim "${name}" is restored once more nodes have joined`;
  if (!isEphemeral || isControlledBy(claim, pod)) return undefined;
  const { namespace, name: podName } = pod.metadata;
  return `PVC ${namespace}/${name} was not created for pod ${namespace}/${podName} (pod is not owner)`;
}

/** A claim with a volumeName does not wait for a consumer, whatever its class says. */
function isOpen(claim: PersistentVolumeClaim, storage: StorageView): boolean {
  const storageClass = storage.storageClass(storageClassOf(claim) ?? '');
  return isDelayed(storageClass) && !claim.spec.volumeName;
}

function whyNotProvisioned(
  claim: PersistentVolumeClaim,
  node: Node,
  storage: StorageView,
): string | undefined {
  const storageClass = storage.storageClass(storageClassOf(claim) ?? '');
  if (storageClass === undefined || !isDynamic(storageClass)) return NO_MATCH;
  const driver = storage.csiDriver(storageClass.provisioner);
  if (!allowsNode(storageClass, node, () => driver !== undefined)) return NO_MATCH;
  if (!driver?.spec.storageCapacity) return undefined;
  const fits = ({ nodeTopology, maximumVolumeSize, capacity }: CSIStorageCapacity): boolean =>
    nodeTopology !== undefined &&
    matchesLabelSelector(nodeTopology, node.metadata.labels ?? {}) &&
    compareQuantities(quantityOf(maximumVolumeSize ?? capacity), requestedStorage(claim)) >= 0;
  return storage.capacitiesOf(storageClass.metadata.name).some(fits) ? undefined : NO_SPACE;
}

function bySize(a: PersistentVolumeClaim, b: PersistentVolumeClaim): number {
  return compareQuantities(requestedStorage(a), requestedStorage(b));
}
