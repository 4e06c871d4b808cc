/** This node's copies of deleted volumes, which it gives up when their space is needed. */

import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeAgentContext } from '../../../../agents/node/common/node-agent.ts';
import type { KeptData, VolumeDisk } from '../../../../agents/node/common/volume-disk.ts';
import { removeVolumeData } from '../../../../agents/node/volumes/remove-volume-data.ts';
import { abortableWait } from '../../../lib/async.ts';
import { deletionOf, GIVEN_UP, isDormant } from '../../../resources/storage/deleted-volumes.ts';
import {
  copyOn,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../resources/storage/replicated/replicated-volume.ts';

/** `root` is the parent directory of copies. */
type Options = {
  readonly clusterId: string;
  readonly root: string;
  readonly disk: Pick<VolumeDisk, 'changed'>;
};

/** Giving up a copy needs a quorum. An eviction waits this long for it. */
const QUORUM_WAIT_MS = 3_000;
const CONFLICTS_MAX = 5;

/** As `VolumeDriver.watchDeleted`. */
export function watchDeletedCopies(
  context: NodeAgentContext,
  options: Options,
): () => Promise<readonly KeptData[]> {
  const { nodeName } = context;
  const { disk } = options;
  const dormant = new Map<string, ReplicatedVolume>();
  const volumes = context.client.informer(REPLICATED_VOLUMES);
  const observe = (name: string): void => {
    const volume = volumes.get({ name });
    const wasKept = dormant.delete(name);
    if (volume && copyOn(volume.status, nodeName) && isDormant(volume, options.clusterId)) {
      dormant.set(name, volume);
    }
    if (wasKept !== dormant.has(name)) disk.changed();
  };
  context.defer(volumes.subscribe(({ object }) => observe(object.metadata.name), [nodeName]));
  const keptOf = async ([name, volume]: [string, ReplicatedVolume]): Promise<KeptData[]> => {
    const path = join(options.root, name);
    const image = await stat(join(path, 'image')).catch(() => undefined);
    const { claim = '', deletedAt = '' } = deletionOf(volume) ?? {};
    const giveUp = () => giveUpCopy(context, options, name).finally(() => disk.changed());
    return image ? [{ name, claim, deletedAt, path, bytes: image.blocks * 512, giveUp }] : [];
  };
  return async () => (await Promise.all([...dormant].map(keptOf))).flat();
}

/**
 * Deletes the local copy of a deleted volume, and resolves with true if it did. The status is
 * written before the files are removed, so that a concurrent undelete causes a conflict and the
 * data is kept.
 */
async function giveUpCopy(
  context: NodeAgentContext,
  { clusterId, root }: Options,
  name: string,
): Promise<boolean> {
  const { VolumeApi } = await import('./volume-api.ts');
  const api = new VolumeApi({ ...context, clusterId }, name);
  const report = { kind: 'report', node: api.node, facts: { problem: GIVEN_UP } } as const;
  for (let conflicts = 0; conflicts < CONFLICTS_MAX; conflicts++) {
    const deadline = AbortSignal.timeout(QUORUM_WAIT_MS);
    const volume = await abortableWait(api.read(), deadline);
    if (volume === undefined || !isDormant(volume, clusterId)) return false;
    const outcome = await abortableWait(api.write(volume, report), deadline);
    if (outcome === 'conflict') continue;
    if (outcome === 'written') await removeVolumeData(join(root, name), context.signal);
    return outcome === 'written';
  }
  throw new Error('the volume keeps changing, so its copy stays');
}
