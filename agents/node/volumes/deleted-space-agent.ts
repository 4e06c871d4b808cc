/** Watches the free space while the node keeps deleted volumes, and finds the replicated ones. */

import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { KindName } from '../../../src/client/types.ts';
import { abortableWait } from '../../../src/lib/async.ts';
import { deletionOf, GIVEN_UP, isDormant } from '../../../src/resources/storage/deleted-volumes.ts';
import {
  copyOn,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../src/resources/storage/replicated/replicated-volume.ts';
import {
  type CallableAgent,
  type NodeAgentContext,
  type NodeAgentDeps,
  nodeAgent,
} from '../common/node-agent.ts';
import type { KeptData, VolumeDisk } from '../common/volume-disk.ts';
import type { DeletedSpace } from './deleted-space.ts';
import { removeTree } from './remove-tree.ts';

export type DeletedSpaceApi = {
  /** This node's copies of deleted replicated volumes. */
  kept(): Promise<readonly KeptData[]>;
  /** Records a local or replicated one in the log, and in an event of the Node. */
  reportGivenUp(volume: KeptData): void;
};

type Deps = NodeAgentDeps & {
  readonly space: Pick<DeletedSpace, 'keepHeadroom'>;
  readonly disk: Pick<VolumeDisk, 'changed'> & { follow(changed: () => void): () => void };
};

/** `root` is the parent directory of copies. */
type Options = { readonly clusterId: string; readonly root: string };

const CHECK_MS = 2_000;
/** An eviction waits this long for a quorum that allows giving up a copy. */
const QUORUM_WAIT_MS = 3_000;

/** Returns the agent. It has no timer while nothing is kept. */
export function createDeletedSpaceAgent(
  deps: Deps,
  options: Options,
): CallableAgent<DeletedSpaceApi> {
  const { space, disk, nodeName } = deps;
  return nodeAgent(deps, { name: 'deleted-space' }, (context) => {
    const dormant = new Map<string, ReplicatedVolume>();
    const checks = context.reconcile({
      name: 'deleted-space',
      watches: [],
      reconcile: async () =>
        (await space.keepHeadroom()) ? { kind: 'again', afterMs: CHECK_MS } : { kind: 'done' },
    });
    context.defer(disk.follow(() => checks.add('disk')));
    checks.add('disk');
    const volumes = context.client.informer(REPLICATED_VOLUMES as KindName);
    const observe = (name: string): void => {
      const volume = volumes.get({ name }) as ReplicatedVolume | undefined;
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
    return {
      kept: async () => (await Promise.all([...dormant].map(keptOf))).flat(),
      reportGivenUp: (volume) => reportGivenUp(context, volume),
    };
  });
}

function reportGivenUp(
  { nodeName, events, log }: NodeAgentContext,
  { name, claim }: KeptData,
): void {
  const node = { apiVersion: 'v1', kind: 'Node', metadata: { name: nodeName, uid: nodeName } };
  const message = `Removed the data of the deleted volume ${name} early, since its space was needed`;
  events.event(node, 'Warning', 'DeletedVolumeGivenUp', message);
  log.warn({ volume: name, claim }, 'gave up a deleted volume, since its space was needed');
}

/** The report comes first: it conflicts if the volume has been brought back meanwhile. */
async function giveUpCopy(
  context: NodeAgentContext,
  { clusterId, root }: Options,
  name: string,
): Promise<boolean> {
  const { VolumeApi } = await import('../../../src/features/volumes/node/volume-api.ts');
  const api = new VolumeApi({ ...context, clusterId }, name);
  const deadline = AbortSignal.timeout(QUORUM_WAIT_MS);
  const volume = await abortableWait(api.read(), deadline);
  if (volume === undefined || !isDormant(volume, clusterId)) return false;
  const report = { kind: 'report', node: api.node, facts: { problem: GIVEN_UP } } as const;
  const outcome = await abortableWait(api.write(volume, report), deadline);
  if (outcome === 'conflict') return giveUpCopy(context, { clusterId, root }, name);
  if (outcome === 'refused') return false;
  await removeTree(join(root, name), context.signal);
  return true;
}
