/** Finds the deleted volumes that can be brought back: local ones on Nodes, and ReplicatedVolumes. */

import type { Client } from '../../../src/client/types.ts';
import type { Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { affinityTo } from '../../../src/resources/core/volumes/storage.ts';
import {
  type DeletedVolume,
  deletionOf,
  GIVEN_UP,
} from '../../../src/resources/storage/deleted-volumes.ts';
import {
  copiesInSync,
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../src/resources/storage/replicated/replicated-volume.ts';
import type { Node } from '../../common/kinds.ts';
import { localVolumesOf } from '../../common/local-volume-report.ts';

type Replica = Pick<Client, 'informer'>;

/** Lists the deleted volumes, newest first. Reads only local caches, so it needs no quorum. */
export function* listDeleted(client: Replica): Steps<DeletedVolume[]> {
  const found: DeletedVolume[] = [];
  for (const node of client.informer('Node').scan()) {
    found.push(...localOn(node));
    yield;
  }
  for (const volume of client.informer(REPLICATED_VOLUMES).scan()) {
    found.push(...replicated(client, volume));
    yield;
  }
  return found.sort((a, b) => Date.parse(b.deletedAt) - Date.parse(a.deletedAt));
}

/** The members that have all the data of a replicated volume, and are not removing it. */
export function nodesWithData(client: Replica, { metadata, status }: ReplicatedVolume): string[] {
  if (metadata.deletionTimestamp) return [];
  return copiesInSync(status)
    .filter(({ problem }) => problem !== GIVEN_UP)
    .map(({ node }) => node)
    .filter((name) => client.informer('Node').get({ name }));
}

/**
 * The deleted local volumes that a node reports. Their node affinity is always the reporting node,
 * whatever a worker puts in its report.
 */
function localOn(node: Node): DeletedVolume[] {
  const { name } = node.metadata;
  return (localVolumesOf(node)?.deleted ?? []).flatMap(({ local, ...deletion }) => {
    if (!local) return [];
    const policy = deletion.isRetained && ({ persistentVolumeReclaimPolicy: 'Retain' } as const);
    const source = { local, nodeAffinity: affinityTo(name), ...policy };
    return { ...deletion, nodes: [name], source };
  });
}

function replicated(client: Replica, volume: ReplicatedVolume): DeletedVolume[] {
  const { name } = volume.metadata;
  const deletion = deletionOf(volume);
  if (deletion === undefined) return [];
  const nodes = nodesWithData(client, volume);
  const { fsType, mountOptions } = volume.spec;
  const source = {
    csi: { driver: REPLICATED_DRIVER, volumeHandle: name, fsType },
    ...(mountOptions && { mountOptions: [...mountOptions] }),
  };
  return nodes.length > 0 ? [{ ...deletion, name, nodes, source }] : [];
}
