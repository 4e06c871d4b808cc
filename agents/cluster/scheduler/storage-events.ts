/** Turns the changes of claims, volumes and disks into the events that requeue waiting pods. */

import { keyOf } from '../../../src/client/keys.ts';
import type { Client } from '../../../src/client/types.ts';
import { sameJson } from '../../../src/resources/common/equality.ts';
import { isFullyBound, SELECTED_NODE } from '../../../src/resources/core/volumes/storage.ts';
import { awaitsNodes } from '../../../src/resources/storage/restored-claims.ts';
import type { PersistentVolumeClaim } from '../../common/kinds.ts';
import { hasGainedRoom } from '../common/volume-room.ts';
import type { ClusterEvent } from './plugin.ts';
import {
  needOfClaim,
  nodesWithData,
  replicatedVolumeOfClaim,
  type StorageView,
} from './storage.ts';
import { replicatedVolumesOf, STORAGE_KINDS, type VolumeBinder } from './volume-binder.ts';

/** Events of existing objects help no waiting pod while the queue is empty. */
export const CHANGES_ONLY = { changesOnly: true };

/**
 * Subscribes to storage changes, and notifies `volumes` when a claim or its volume changes. Returns
 * the functions that unsubscribe.
 */
export function subscribeToStorage(
  client: Client,
  volumes: VolumeBinder,
  onEvent: (event: ClusterEvent) => void,
): (() => void)[] {
  return [
    client.informer('PersistentVolumeClaim').subscribe(
      (event) => {
        const key = keyOf(event.object);
        volumes.notice(key);
        if (event.type === 'modified' && !bindingChanged(event.object, event.previous)) return;
        onEvent({ kind: 'claim-changed', key });
      },
      undefined,
      CHANGES_ONLY,
    ),
    client.informer('PersistentVolume').subscribe(
      ({ type, object }) => {
        const { namespace, name } = object.spec.claimRef ?? {};
        if (name !== undefined) volumes.notice(`${namespace}/${name}`);
        else if (type !== 'deleted') onEvent({ kind: 'storage-changed' });
      },
      undefined,
      CHANGES_ONLY,
    ),
    ...STORAGE_KINDS.map((kind) =>
      client
        .informer(kind)
        .subscribe(() => onEvent({ kind: 'storage-changed' }), undefined, CHANGES_ONLY),
    ),

    client.informer('Node').subscribe(
      (event) => {
        if (event.type === 'modified' && hasGainedRoom(event.object, event.previous)) {
          onEvent(roomGained(volumes.view()));
        }
      },
      undefined,
      CHANGES_ONLY,
    ),
    replicatedVolumesOf(client).subscribe(
      (event) => {
        // Requeue only if the set of nodes with a usable copy changed. Each attempt lengthens a
        // pod's backoff, so mere progress of a copy that is catching up must not cause an attempt.
        const before = event.type === 'modified' ? nodesWithData(event.previous) : [];
        if (sameJson(before, nodesWithData(event.object))) return;
        onEvent(copiesChanged(event.key.name, volumes.view()));
      },
      undefined,
      CHANGES_ONLY,
    ),
  ];
}

/** The event for the pods whose new volumes reserve space. */
export function roomGained(storage: StorageView): ClusterEvent {
  return { kind: 'disks-changed', helps: (key) => Boolean(needOfClaim(key, storage)?.bytes) };
}

/**
 * The event for a change of a replicated volume's usable copies. It helps the claim bound to the
 * volume, and also unbound replicated claims, which may match the volume if it was retained.
 */
function copiesChanged(volume: string, storage: StorageView): ClusterEvent {
  const helps = (key: string) =>
    needOfClaim(key, storage)?.isReplicated ?? replicatedVolumeOfClaim(key, storage) === volume;
  return { kind: 'disks-changed', helps };
}

/** True if a claim changed so that its pods can be scheduled, or scheduled again. */
function bindingChanged(claim: PersistentVolumeClaim, previous: PersistentVolumeClaim): boolean {
  const read = (one: PersistentVolumeClaim) =>
    JSON.stringify([
      isFullyBound(one),
      awaitsNodes(one),
      one.metadata.uid,
      one.metadata.annotations?.[SELECTED_NODE],
    ]);
  return read(claim) !== read(previous);
}
