/** Finds the ReplicatedVolume that holds the data of a VolumeSnapshot. */

import type { Client } from '../../../../client/types.ts';
import { REPLICATED_DRIVER } from '../../../../resources/storage/replicated/replicated-volume.ts';
import { contentNameOf, isBoundTo, SNAPSHOT_CONTENTS, SNAPSHOTS } from '../../kinds/snapshot.ts';

export type SnapshotSource =
  | { readonly kind: 'ready'; readonly volume: string }
  | { readonly kind: 'unavailable'; readonly reason: string };

/**
 * The name of the ReplicatedVolume from which a claim in `namespace` may be restored, or why there
 * is none. The result becomes `ready` only when the VolumeSnapshot changes. A snapshot that is
 * being deleted can still be restored, since its deletion waits for the pending claims that name
 * it.
 */
export function sourceOfSnapshot(
  client: Pick<Client, 'informer'>,
  namespace: string,
  name: string,
): SnapshotSource {
  const unavailable = (why: string): SnapshotSource => ({
    kind: 'unavailable',
    reason: `the VolumeSnapshot "${name}" ${why}`,
  });
  const snapshot = client.informer(SNAPSHOTS).get({ namespace, name });
  if (snapshot === undefined) return unavailable(`does not exist in the namespace "${namespace}"`);
  const { readyToUse, error } = snapshot.status ?? {};
  if (!readyToUse) return unavailable(`is not ready${error?.message ? `: ${error.message}` : ''}`);
  const content = client.informer(SNAPSHOT_CONTENTS).get({ name: contentNameOf(snapshot) });
  if (content === undefined || !isBoundTo(content, snapshot))
    return unavailable('is not bound to a VolumeSnapshotContent');
  const { metadata, spec, status } = content;
  if (spec.driver !== REPLICATED_DRIVER)
    return unavailable(`belongs to the driver ${spec.driver}; use a StorageClass of that driver`);
  if (metadata.deletionTimestamp && snapshot.metadata.deletionTimestamp)
    return unavailable('is being deleted');
  if (!status?.readyToUse || !status.snapshotHandle) return unavailable('is not ready');
  return { kind: 'ready', volume: status.snapshotHandle };
}
