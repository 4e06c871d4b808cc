/**
 * Keeps a volume's files available on one node without a pod, for backups and restores. A hold is
 * no lock: a replicated volume still follows its pods, and fails over.
 */

import type { PersistentVolume } from '../../agents/common/kinds.ts';
import type { Client } from '../client/types.ts';
import type { VolumeRef } from '../contracts/volume-ref.ts';
import { nodeOfLocalVolume } from '../resources/core/volumes/storage.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
} from '../resources/storage/replicated/replicated-volume.ts';
import { OBSTACLE_ANNOTATION } from '../resources/storage/replicated/summary.ts';
import type { KubeObject } from '../resources/types.ts';

export type Holder = 'backup' | 'restore';

export type Hold =
  | { readonly kind: 'held'; readonly node: string; readonly volume: VolumeRef }
  | { readonly kind: 'waiting' | 'unsupported'; readonly why: string };

const annotationOf = (holder: Holder): string => `skein.io/held-for-${holder}`;

/** Where Skein keeps the data of a volume; undefined if it does not. */
export function volumeRefOf(volume: PersistentVolume): VolumeRef | undefined {
  const { csi, local } = volume.spec;
  if (csi?.driver === REPLICATED_DRIVER) return { kind: 'replicated', name: csi.volumeHandle };
  if (nodeOfLocalVolume(volume) === undefined) return undefined;
  return { kind: local?.fsType ? 'sized' : 'directory', name: volume.metadata.name };
}

/** Holds a volume and returns the node that has it. Call again while the result is `waiting`. */
export async function holdVolume(
  client: Client,
  persistent: PersistentVolume,
  holder: Holder,
): Promise<Hold> {
  const [volume, node] = [volumeRefOf(persistent), nodeOfLocalVolume(persistent)];
  if (volume?.kind === 'replicated') return holdReplicated(client, volume.name, holder);
  if (volume && node) return { kind: 'held', node, volume };
  return { kind: 'unsupported', why: `Skein did not provision volume ${persistent.metadata.name}` };
}

/** As `holdVolume`, by the name of a ReplicatedVolume. */
export async function holdReplicated(client: Client, name: string, holder: Holder): Promise<Hold> {
  const volume = client.informer(REPLICATED_VOLUMES).get({ name });
  if (volume === undefined) return { kind: 'waiting', why: `there is no ReplicatedVolume ${name}` };
  if (!isHeld(volume, holder)) await annotate(client, name, { [annotationOf(holder)]: 'true' });
  const primary = volume.status?.primary;
  if (primary?.isMounted && !primary.isClosing) {
    return { kind: 'held', node: primary.node, volume: { kind: 'replicated', name } };
  }
  const obstacle = volume.metadata.annotations?.[OBSTACLE_ANNOTATION];
  return { kind: 'waiting', why: obstacle ?? `no node has mounted volume ${name}` };
}

/** Ends all holds of `holder`, except those of the volumes whose `VolumeRef.name` is in `kept`. */
export async function releaseVolumes(
  client: Client,
  holder: Holder,
  kept: readonly string[] = [],
): Promise<void> {
  for (const volume of client.informer(REPLICATED_VOLUMES).scan()) {
    const { name } = volume.metadata;
    if (!isHeld(volume, holder) || kept.includes(name)) continue;
    await annotate(client, name, { [annotationOf(holder)]: null });
  }
}

/** True if `holder` wants the ReplicatedVolume mounted. */
export function isHeld({ metadata }: Pick<KubeObject, 'metadata'>, holder: Holder): boolean {
  return metadata.annotations?.[annotationOf(holder)] !== undefined;
}

function annotate(client: Client, name: string, annotations: object): Promise<unknown> {
  return client.patch(
    REPLICATED_VOLUMES,
    { name },
    { type: 'merge', body: { metadata: { annotations } } },
  );
}
