/** Finds the objects that belong to a replicated volume, and writes them. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { addNodeIndex } from '../../../../../agents/cluster/common/pod-index.ts';
import { addVolumeIndexes } from '../../../../../agents/cluster/common/volume-index.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../../../../agents/common/kinds.ts';
import type { Client, Informer, KindName } from '../../../../client/types.ts';
import { STORAGE_PROVISIONER, storageClassOf } from '../../../../resources/core/volumes/storage.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import type { KubeObject } from '../../../../resources/types.ts';

export type Context = ControllerContext & {
  readonly clusterId: string;
  readonly defaultTolerationSeconds: number;
  readonly hasIntegrityLevel?: () => boolean;
  readonly hasHadLink?: (node: string) => boolean;
  readonly isSuspect?: (node: string) => boolean;
  /** The monotonic time at which this leader's controller started. */
  readonly startedMs: number;
};

/** Keeps a ReplicatedVolume while a PersistentVolume or a clone needs it. */
export const FINALIZER = 'skein.io/replicated-volume-protection';
/** On a ReplicatedVolume that has never had a PersistentVolume: the id of the cluster that created it. */
export const PROVISIONING = 'skein.io/provisioning';

const INDEX = 'cluster/replicated-volumes';

/** Registers the indexes. Idempotent. */
export function addIndexes(client: Client): void {
  addVolumeIndexes(client);
  addNodeIndex(client.informer('Pod'));
  volumesOf(client).addIndex(INDEX, volumeIndex);
  client.informer('PersistentVolume').addIndex(INDEX, handlesOf, [REPLICATED_DRIVER]);
  client.informer('PersistentVolumeClaim').addIndex(INDEX, claimIndex, [REPLICATED_DRIVER]);
}

/** The informer of ReplicatedVolumes. */
export function volumesOf(client: Client): Informer<ReplicatedVolume> {
  return client.informer(REPLICATED_VOLUMES);
}

/** The volumes that have a copy on `node`. */
export function volumesOn(client: Client, node: string): readonly ReplicatedVolume[] {
  return volumesOf(client).byIndex(INDEX, `on ${node}`);
}

/** The volumes with a copy on `node` that are growing, or have any copy that is out of date. */
export function changingVolumesOn(client: Client, node: string): readonly ReplicatedVolume[] {
  return volumesOf(client).byIndex(INDEX, `changing on ${node}`);
}

/** The volumes that wait for their first contents from the volume `name`. */
export function unseededClonesOf(client: Client, name: string): readonly ReplicatedVolume[] {
  return volumesOf(client).byIndex(INDEX, `clone of ${name}`);
}

/**
 * The PersistentVolumes whose `volumeHandle` is `name`. There is more than one only if an
 * administrator has created another.
 */
export function persistentVolumesOf(client: Client, name: string): readonly PersistentVolume[] {
  return client.informer('PersistentVolume').byIndex(INDEX, name);
}

/** The claim that waits for the volume `name` to be provisioned. */
export function pendingClaimOf(client: Client, name: string): PersistentVolumeClaim | undefined {
  return client.informer('PersistentVolumeClaim').byIndex(INDEX, name)[0];
}

/** The claims that are bound to the volume `name`, or wait for it. */
export function claimsOfVolume(client: Client, name: string): readonly PersistentVolumeClaim[] {
  const bound = persistentVolumesOf(client, name).flatMap((one) => boundClaimOf(client, one) ?? []);
  const pending = pendingClaimOf(client, name);
  return pending ? [...bound, pending] : bound;
}

/** The claim that names the PersistentVolume and is named by it. */
export function boundClaimOf(
  client: Client,
  { metadata, spec }: PersistentVolume,
): PersistentVolumeClaim | undefined {
  const { namespace, name = '', uid } = spec.claimRef ?? {};
  const claim = client.informer('PersistentVolumeClaim').get({ namespace, name });
  return claim?.metadata.uid === uid && claim?.spec.volumeName === metadata.name
    ? claim
    : undefined;
}

/**
 * The PersistentVolume that is bound to a claim. Anybody can put any volume's name into a claim, so
 * the volume's `claimRef` must name the claim too.
 */
export function boundVolumeOf(
  client: Client,
  { metadata, spec }: PersistentVolumeClaim,
): PersistentVolume | undefined {
  const found = client.informer('PersistentVolume').get({ name: spec.volumeName ?? '' });
  return found?.spec.claimRef?.uid === metadata.uid ? found : undefined;
}

/** The name of the ReplicatedVolume that a claim has or waits for. */
export function volumeNameOf(client: Client, claim: PersistentVolumeClaim): string | undefined {
  const bound = boundVolumeOf(client, claim);
  return (bound ? handlesOf(bound) : claimIndex(claim))[0];
}

/** The name of a PersistentVolume's ReplicatedVolume; empty for another driver. */
export function handlesOf({ spec: { csi } }: PersistentVolume): readonly string[] {
  return csi?.driver === REPLICATED_DRIVER ? [csi.volumeHandle] : [];
}

/** The StorageClass of the volume `name`, if it still exists. */
export function classOf(client: Client, name: string): StorageClass | undefined {
  const member = persistentVolumesOf(client, name)[0] ?? pendingClaimOf(client, name);
  return member && client.informer('StorageClass').get({ name: storageClassOf(member) ?? '' });
}

/** A merge patch that conflicts if `object` has changed. One with `status` goes to that subresource. */
export async function patchUnchanged(
  client: Client,
  [kind, object]: readonly [KindName, KubeObject],
  change: { readonly metadata?: object; readonly spec?: object; readonly status?: object },
): Promise<void> {
  const { namespace, name, resourceVersion } = object.metadata;
  const body = { ...change, metadata: { ...change.metadata, resourceVersion } };
  const options = change.status ? ({ subresource: 'status' } as const) : {};
  await client.patch(kind, { namespace, name }, { type: 'merge', body }, options);
}

function volumeIndex({ metadata, spec, status }: ReplicatedVolume): readonly string[] {
  const { copies = [], deviceBytes = 0, seededAt } = status ?? {};
  const isChanging = deviceBytes < spec.sizeBytes || copies.some(({ state }) => state !== 'InSync');
  const isUnseededClone = spec.source && !seededAt && !metadata.deletionTimestamp;
  return [
    ...copies.map(({ node }) => `on ${node}`),
    ...(isChanging ? copies.map(({ node }) => `changing on ${node}`) : []),
    ...(isUnseededClone ? [`clone of ${spec.source}`] : []),
  ];
}

function claimIndex({ metadata, spec }: PersistentVolumeClaim): readonly string[] {
  const isOurs = metadata.annotations?.[STORAGE_PROVISIONER] === REPLICATED_DRIVER;
  return isOurs && !spec.volumeName && !metadata.deletionTimestamp ? [`pvc-${metadata.uid}`] : [];
}
