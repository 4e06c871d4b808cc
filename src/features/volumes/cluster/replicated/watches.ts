/** Maps each change in the cluster to the names of the volumes that it concerns. */

import type { ReconcilerWatch } from '../../../../client/reconciler.ts';
import type { Client } from '../../../../client/types.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { SNAPSHOT_CONTENTS, SNAPSHOTS } from '../../kinds/snapshot.ts';
import { handlesOf, unseededClonesOf, volumeNameOf, volumesOf, volumesOn } from './objects.ts';
import { nodeMark } from './observe-nodes.ts';
import { storageOf } from './observe-pods.ts';

/**
 * `waiting` holds the volumes that a change of any Node, StorageClass or snapshot may unblock. They
 * are requeued on each such change.
 */
export function watchesOf(
  client: Client,
  waiting: ReadonlySet<string>,
): readonly ReconcilerWatch[] {
  const nameOf = ({ metadata }: KubeObject) => metadata.name;
  const keysOfVolume = ({ metadata, spec, status }: ReplicatedVolume) => {
    const source = spec.source && !status?.seededAt ? [spec.source] : [];
    return [metadata.name, ...source, ...unseededClonesOf(client, metadata.name).map(nameOf)];
  };
  return [
    { kind: REPLICATED_VOLUMES, keys: keysOfVolume },
    { kind: 'PersistentVolume', prefilter: [REPLICATED_DRIVER], keys: handlesOf },
    {
      kind: 'PersistentVolumeClaim',
      keys(claim) {
        const made = volumesOf(client).get({ name: `pvc-${claim.metadata.uid}` });
        return [made?.metadata.name, volumeNameOf(client, claim)].filter(
          (name) => name !== undefined,
        );
      },
    },
    {
      kind: 'Pod',
      since: 'now',
      prefilter: ['persistentVolumeClaim', 'ephemeral'],
      keys: (pod) => storageOf(client, pod).flatMap(({ volume }) => volume?.metadata.name ?? []),
    },
    {
      kind: 'Node',
      since: 'now',
      filter: (event) =>
        event.type !== 'modified' || nodeMark(event.object) !== nodeMark(event.previous),
      keys: (node) => [...volumesOn(client, nameOf(node)).map(nameOf), ...waiting],
    },
    ...(['StorageClass', SNAPSHOTS, SNAPSHOT_CONTENTS] as const).map(
      (kind) => ({ kind, since: 'now', keys: () => [...waiting] }) as ReconcilerWatch,
    ),
  ];
}
