/** The ReplicatedVolumes in the local store, and the check that precedes a node's removal. */

import { isHostAlive } from '../../agents/common/host-state.ts';
import type { Clock } from '../lib/clock.ts';
import { collect, runYielding } from '../lib/event-loop/time-budget.ts';
import type { Node } from '../resources/generated/kinds.ts';
import { isDeleted } from '../resources/storage/deleted-volumes.ts';
import type { ReplicatedVolume } from '../resources/storage/replicated/replicated-volume.ts';
import type { SummaryContext } from '../resources/storage/replicated/summary.ts';
import { objectKey, REPLICATED_VOLUMES_PREFIX } from '../store/keys.ts';
import type { StoreReader } from '../store/types.ts';

export type VolumeReader = {
  readonly store: StoreReader;
  readonly cluster: { readonly clusterId: string };
  readonly clock: Clock;
};

const NAMES_MAX = 3;

/**
 * Returns the context needed to summarize the states of a volume's copies. `isNodeUp` reads the
 * Node from the store at each call.
 */
export function volumeContext({ store, cluster }: Omit<VolumeReader, 'clock'>): SummaryContext {
  return { cluster: cluster.clusterId, isNodeUp: (name) => isHostAlive(nodeOf(store, name)) };
}

/**
 * Returns a message that names the volumes which would lose writes if `node` were removed, and the
 * remedy. Undefined if there are none.
 */
export async function volumesAtRisk(
  reader: VolumeReader,
  node: string,
): Promise<string | undefined> {
  const { store, cluster, clock } = reader;
  const { dependsOn } = await import('../resources/storage/replicated/report.ts');
  const hasNode = (name: string) => nodeOf(store, name) !== undefined;
  const context = { cluster: cluster.clusterId, hasNode };
  const search = collect(readVolumes(reader), (volume) => dependsOn(volume, node, context));
  const volumes = await runYielding(search, clock);
  if (volumes.length === 0) return undefined;
  const names = volumes
    .slice(0, NAMES_MAX)
    .map(({ metadata, spec: { owner } }) => `${metadata.name} (${owner.namespace}/${owner.name})`);
  const more = volumes.length > NAMES_MAX ? ` and ${volumes.length - NAMES_MAX} more` : '';
  return `no node but ${node} is known to have all data of the replicated volume ${names.join(', ')}${more}. Wait until "skein volume list" shows another copy in sync, or run "skein volume choose"`;
}

/** The volumes that are not deleted. */
export function* readVolumes({ store, cluster }: VolumeReader): Generator<ReplicatedVolume> {
  for (const item of store.view(REPLICATED_VOLUMES_PREFIX).values()) {
    const volume = item.glance() as ReplicatedVolume;
    if (!isDeleted(volume, cluster.clusterId)) yield volume;
  }
}

function nodeOf(store: StoreReader, name: string): Node | undefined {
  return store.get(objectKey({ group: '', plural: 'nodes', name }))?.object as Node | undefined;
}
