/**
 * Applies reclaim policies, deletes unfinished volumes that no claim waits for, and manages the
 * finalizers.
 */

import type { PersistentVolume } from '../../../../../agents/common/kinds.ts';
import { localVolumesOf } from '../../../../../agents/common/local-volume-report.ts';
import { deleteIfPresent, getIfPresent } from '../../../../../agents/common/writes.ts';
import type { Client, KindName } from '../../../../client/types.ts';
import { PROVISIONER_FINALIZER } from '../../../../resources/core/volumes/storage.ts';
import { DELETED_ANNOTATION, deletionFor } from '../../../../resources/storage/deleted-volumes.ts';
import type { ReplicatedVolume } from '../../../../resources/storage/replicated/replicated-volume.ts';
import { REPLICATED_VOLUMES } from '../../../../resources/storage/replicated/replicated-volume.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import {
  boundClaimOf,
  FINALIZER,
  PROVISIONING,
  patchUnchanged,
  persistentVolumesOf,
  unseededClonesOf,
  volumesOf,
} from './objects.ts';

type Step = { readonly target: readonly [KindName, KubeObject] } & (
  | { readonly kind: 'delete' }
  | { readonly kind: 'patch'; readonly metadata: object }
);

/** Makes one write for the volume `name` if one is due, and resolves to true then. */
export async function reclaim(client: Client, name: string, nowMs: number): Promise<boolean> {
  if (nextStep(client, name, nowMs) === undefined) return false;
  // A deletion cannot be undone, so it is decided again from the newest state.
  await getIfPresent(client, REPLICATED_VOLUMES, { name });
  const step = nextStep(client, name, nowMs);
  if (step === undefined) return false;
  if (step.kind === 'delete') await deleteUnchanged(client, ...step.target);
  else await patchUnchanged(client, step.target, { metadata: step.metadata });
  return true;
}

/** Deletes `object`. Rejects with a conflict if it has changed. */
export async function deleteUnchanged(
  client: Client,
  kind: KindName,
  object: KubeObject,
): Promise<void> {
  const { resourceVersion = '' } = object.metadata;
  await deleteIfPresent(client, kind, object, { preconditions: { resourceVersion } });
}

function nextStep(client: Client, name: string, nowMs: number): Step | undefined {
  const volume = volumesOf(client).get({ name });
  const handles = persistentVolumesOf(client, name);
  const step = volume && stepOfVolume(client, volume, nowMs);
  if (step) return step;
  const released = handles.find((one) => awaitsRemoval(client, one));
  if (released === undefined) return undefined;
  const target = ['PersistentVolume', released] as const;
  if (!released.metadata.deletionTimestamp) return { kind: 'delete', target };
  return { kind: 'patch', target, metadata: withoutFinalizer(released, PROVISIONER_FINALIZER) };
}

function stepOfVolume(client: Client, volume: ReplicatedVolume, nowMs: number): Step | undefined {
  const { name, deletionTimestamp, finalizers = [], annotations = {} } = volume.metadata;
  const handles = persistentVolumesOf(client, name);
  const target = [REPLICATED_VOLUMES, volume] as const;
  const patch = (metadata: object): Step => ({ kind: 'patch', target, metadata });
  const deleteVolume: Step = { kind: 'delete', target };
  if (deletionTimestamp) {
    const isNeeded = handles.length > 0 || unseededClonesOf(client, name).length > 0;
    if (isNeeded || !finalizers.includes(FINALIZER)) return undefined;
    return patch(withoutFinalizer(volume, FINALIZER));
  }
  if (!finalizers.includes(FINALIZER)) return patch({ finalizers: [...finalizers, FINALIZER] });
  if (volume.spec.owner.kind === 'VolumeSnapshot') return undefined;
  if (annotations[PROVISIONING] !== undefined) {
    if (handles.length > 0) return patch({ annotations: { [PROVISIONING]: null } });
    return isAbandoned(client, volume) ? deleteVolume : undefined;
  }
  const isDiscarded = (one: PersistentVolume) => deletesData(one) && awaitsRemoval(client, one);
  const mark = (text: string | null) => patch({ annotations: { [DELETED_ANNOTATION]: text } });
  const isMarked = annotations[DELETED_ANNOTATION] !== undefined;
  // The deletion mark is removed if a PersistentVolume wants the data again. A terminating
  // PersistentVolume does not count: it may be the very object whose deletion set the mark, still
  // held by another finalizer.
  const isWanted = (one: PersistentVolume) => !isDiscarded(one) && !one.metadata.deletionTimestamp;
  if (isMarked) return handles.some(isWanted) ? mark(null) : undefined;
  const [handle] = handles;
  if (handle === undefined || !handles.every(isDiscarded)) return undefined;
  const deletion = deletionFor(handle, nowMs);
  return deletion && canBeKept(client, volume) ? mark(JSON.stringify(deletion)) : deleteVolume;
}

/**
 * True if the data of a deleted volume may be kept, which needs nodes that give up such copies when
 * their disk fills. A node of release 0.4.0 would evict pods instead.
 */
function canBeKept(client: Client, { status }: ReplicatedVolume): boolean {
  const nodes =
    status?.copies.flatMap(({ node: name }) => client.informer('Node').get({ name }) ?? []) ?? [];
  return nodes.length > 0 && nodes.every((node) => localVolumesOf(node) !== undefined);
}

/** True if the claim for which the volume was created is gone, or is bound to another volume. */
function isAbandoned(client: Client, { metadata, spec: { owner } }: ReplicatedVolume): boolean {
  const claim = client.informer('PersistentVolumeClaim').get(owner);
  if (claim?.metadata.uid !== owner.uid) return true;
  return (claim.spec.volumeName || metadata.name) !== metadata.name;
}

/** True if the PersistentVolume waits for its provisioner to remove it. */
function awaitsRemoval(client: Client, one: PersistentVolume): boolean {
  const { metadata, spec, status } = one;
  if (status?.phase === 'Bound' || boundClaimOf(client, one)) return false;
  if (metadata.deletionTimestamp)
    return metadata.finalizers?.includes(PROVISIONER_FINALIZER) ?? false;
  // An administrator may have offered a released volume to another claim by editing `claimRef`. The
  // phase still says Released for a while then, so check the reference too.
  const { namespace, name = '', uid } = spec.claimRef ?? {};
  const claim = client.informer('PersistentVolumeClaim').get({ namespace, name });
  const isOffered = !uid || (claim?.metadata.uid === uid && !claim.spec.volumeName);
  const isReleased = status?.phase === 'Released' || status?.phase === 'Failed';
  return isReleased && !isOffered && deletesData(one);
}

function deletesData({ spec }: PersistentVolume): boolean {
  return spec.persistentVolumeReclaimPolicy === 'Delete';
}

function withoutFinalizer({ metadata }: KubeObject, finalizer: string): object {
  return { finalizers: metadata.finalizers?.filter((one) => one !== finalizer) };
}
