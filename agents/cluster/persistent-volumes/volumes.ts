/**
 * Decides the next step of a PersistentVolume: its phase, and its reclaim policy when its claim is
 * gone. Pure.
 */

import {
  BOUND_BY_CONTROLLER,
  nodeOfLocalVolume,
  PROVISIONED_BY,
} from '../../../src/resources/core/volumes/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../common/kinds.ts';
import type { Note } from './claims.ts';

export type VolumeDecision =
  | { readonly kind: 'nothing' }
  | {
      readonly kind: 'phase';
      readonly phase: 'Available' | 'Bound' | 'Released' | 'Failed';
      readonly note?: Note;
    }
  /**
   * Its claim is bound to another volume: this one becomes available again, or stays reserved for
   * it if a user set the claimRef.
   */
  | { readonly kind: 'unbind'; readonly reserved: boolean }
  /** Remove the volume object: its node has left the cluster, so nobody can delete the data. */
  | { readonly kind: 'forget' };

const NOTHING: VolumeDecision = { kind: 'nothing' };

/**
 * The next step for a volume. `claim` is the one in its claimRef, if that exists; `isMember` tells
 * whether a node belongs to the cluster.
 */
export function decideVolume(
  volume: PersistentVolume,
  claim: PersistentVolumeClaim | undefined,
  isMember: (node: string) => boolean,
): VolumeDecision {
  const { claimRef } = volume.spec;
  if (hasLostNode(volume, isMember)) return { kind: 'forget' };
  // Without a uid, it is reserved for any claim with that name.
  if ((claimRef?.uid ?? '') === '') return enter(volume, 'Available');
  if (claim === undefined || claim.metadata.uid !== claimRef?.uid) return release(volume, isMember);
  // The claim will be bound when it is reconciled.
  if (!claim.spec.volumeName) return NOTHING;
  if (claim.spec.volumeName === volume.metadata.name) return enter(volume, 'Bound');
  const { annotations = {} } = volume.metadata;
  const made = annotations[PROVISIONED_BY] !== undefined;
  if (made && volume.spec.persistentVolumeReclaimPolicy === 'Delete') {
    return release(volume, isMember);
  }
  return { kind: 'unbind', reserved: annotations[BOUND_BY_CONTROLLER] === undefined };
}

/** True for a deleted volume whose finalizer nobody is left to remove. */
function hasLostNode(volume: PersistentVolume, isMember: (node: string) => boolean): boolean {
  const node = nodeOfLocalVolume(volume);
  const { metadata, status } = volume;
  if (metadata.deletionTimestamp === undefined || status?.phase === 'Bound') return false;
  return node !== undefined && !isMember(node);
}

/** A volume whose claim is gone: first the phase Released, then the reclaim policy. */
function release(volume: PersistentVolume, isMember: (node: string) => boolean): VolumeDecision {
  const { phase } = volume.status ?? {};
  // Failed stays visible while the provisioner retries.
  if (phase !== 'Released' && phase !== 'Failed') return { kind: 'phase', phase: 'Released' };
  const { persistentVolumeReclaimPolicy: policy } = volume.spec;
  switch (policy) {
    case 'Retain':
      return NOTHING;
    case 'Delete':
      return decideDeletion(volume, isMember);
    case 'Recycle':
      return fail(volume, 'VolumeFailedRecycle', 'No recycler plugin found for the volume!');
    default:
      return fail(
        volume,
        'VolumeUnknownReclaimPolicy',
        'Volume has an unrecognized reclaim policy',
      );
  }
}

function decideDeletion(
  volume: PersistentVolume,
  isMember: (node: string) => boolean,
): VolumeDecision {
  const node = nodeOfLocalVolume(volume);
  // The node with the data deletes it, and the volume afterwards.
  if (node !== undefined) return isMember(node) ? NOTHING : { kind: 'forget' };
  // An external provisioner deletes it.
  if (volume.spec.csi || volume.metadata.annotations?.[PROVISIONED_BY] !== undefined)
    return NOTHING;
  const { name } = volume.metadata;
  const message = `error getting deleter volume plugin for volume "${name}": no deletable volume plugin matched`;
  return fail(volume, 'VolumeFailedDelete', message);
}

function enter(volume: PersistentVolume, phase: 'Available' | 'Bound'): VolumeDecision {
  return volume.status?.phase === phase ? NOTHING : { kind: 'phase', phase };
}

function fail(volume: PersistentVolume, reason: string, message: string): VolumeDecision {
  if (volume.status?.phase === 'Failed') return NOTHING;
  return { kind: 'phase', phase: 'Failed', note: { type: 'Warning', reason, message } };
}
