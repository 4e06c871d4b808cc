/** Indexes of the storage informers, for binding and attaching. */

import type { Client, Informer } from '../../../src/client/types.ts';
import { claimsOf } from '../../../src/resources/common/protection.ts';
import {
  isFullyBound,
  nodeOfLocalVolume,
  SELECTED_NODE,
  storageClassOf,
} from '../../../src/resources/core/volumes/storage.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  VolumeAttachment,
} from '../../common/kinds.ts';
import { isPodFinished } from './pods.ts';

const VOLUMES = 'cluster/volumes';
const OPEN_CLAIMS = 'cluster/open-claims';
const ATTACHMENTS = 'cluster/attachments-of-nodes';
const USERS = 'cluster/claims-of-pods';

/** Registers the indexes. Idempotent. */
export function addVolumeIndexes(client: Pick<Client, 'informer'>): void {
  client.informer('PersistentVolume').addIndex(VOLUMES, volumeIndex);
  client.informer('PersistentVolumeClaim').addIndex(OPEN_CLAIMS, claimIndex);
  client.informer('Pod').addIndex(USERS, userIndex);
}

/** `<namespace>/<name>` of every claim that a pod uses. */
export function claimKeysOf(pod: Pod): readonly string[] {
  return claimsOf(pod).map((name) => `${pod.metadata.namespace}/${name}`);
}

/** The pods that use a claim and are not finished. */
export function usersOf(pods: Informer<Pod>, { metadata }: PersistentVolumeClaim): readonly Pod[] {
  return pods.byIndex(USERS, `${metadata.namespace}/${metadata.name}`);
}

/** Like `usersOf`, but includes finished pods, which may be thousands. Parsed lazily. */
export function* allUsersOf(pods: Informer<Pod>, claim: PersistentVolumeClaim): Generator<Pod> {
  const key = `${claim.metadata.namespace}/${claim.metadata.name}`;
  yield* pods.scanIndex(USERS, key);
  yield* pods.scanIndex(USERS, finishedWith(key));
}

/**
 * Candidate volumes for a claim, a superset of the matching ones: those reserved for it first, then
 * the available ones of its class.
 */
export function volumesFor(
  volumes: Informer<PersistentVolume>,
  claim: PersistentVolumeClaim,
): readonly PersistentVolume[] {
  const { namespace = '', name } = claim.metadata;
  return [
    ...volumes.byIndex(VOLUMES, reserved(namespace, name)),
    ...volumes.byIndex(VOLUMES, free(storageClassOf(claim) ?? '')),
  ];
}

/** Volumes whose data is on the disk of a node. */
export function volumesOn(
  volumes: Informer<PersistentVolume>,
  node: string,
): readonly PersistentVolume[] {
  return volumes.byIndex(VOLUMES, onNode(node));
}

/** Unbound claims of the StorageClass `name`. Pass '' for claims without a class. */
export function openClaimsOfClass(
  claims: Informer<PersistentVolumeClaim>,
  name: string,
): readonly PersistentVolumeClaim[] {
  return claims.byIndex(OPEN_CLAIMS, ofClass(name));
}

/** Unbound claims whose selected node is `node`. Pass '' for claims without a selected node. */
export function openClaimsOn(
  claims: Informer<PersistentVolumeClaim>,
  node: string,
): readonly PersistentVolumeClaim[] {
  return claims.byIndex(OPEN_CLAIMS, onNode(node));
}

/** Registers the index of `attachmentsOn`. Idempotent. */
export function addAttachmentIndex(client: Pick<Client, 'informer'>): void {
  client.informer('VolumeAttachment').addIndex(ATTACHMENTS, attachmentIndex);
}

/** The VolumeAttachments of a node, in any state. */
export function attachmentsOn(
  attachments: Informer<VolumeAttachment>,
  node: string,
): readonly VolumeAttachment[] {
  return attachments.byIndex(ATTACHMENTS, node);
}

function userIndex(pod: Pod): readonly string[] {
  return isPodFinished(pod) ? claimKeysOf(pod).map(finishedWith) : claimKeysOf(pod);
}

function attachmentIndex({ spec }: VolumeAttachment): readonly string[] {
  return [spec.nodeName];
}

function volumeIndex(volume: PersistentVolume): readonly string[] {
  const { claimRef } = volume.spec;
  const node = nodeOfLocalVolume(volume);
  return [
    claimRef === undefined
      ? free(storageClassOf(volume) ?? '')
      : reserved(claimRef.namespace ?? '', claimRef.name ?? ''),
    ...(node === undefined ? [] : [onNode(node)]),
  ];
}

function claimIndex(claim: PersistentVolumeClaim): readonly string[] {
  if (isFullyBound(claim)) return [];
  const node = claim.metadata.annotations?.[SELECTED_NODE] ?? '';
  return [ofClass(storageClassOf(claim) ?? ''), onNode(node)];
}

const reserved = (namespace: string, name: string) => `reserved for ${namespace}/${name}`;
const finishedWith = (claim: string) => `finished with ${claim}`;
const free = (storageClass: string) => `free of ${storageClass}`;
const ofClass = (storageClass: string) => `of ${storageClass}`;
const onNode = (node: string) => `on ${node}`;
