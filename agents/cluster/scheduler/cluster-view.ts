/** The cluster as the plugins see it for the decision on one pod. */

import type { Client } from '../../../src/client/types.ts';
import type { ClusterView } from './plugin.ts';
import type { PodInfo } from './requests.ts';
import type { Snapshot } from './snapshot.ts';
import type { StorageView } from './storage.ts';

export type ViewSources = {
  readonly client: Pick<Client, 'informer'>;
  readonly snapshot: Snapshot;
  readonly storage: StorageView;
};

export function viewFor(info: PodInfo, { client, snapshot, storage }: ViewSources): ClusterView {
  const nodes = snapshot.nodesFor(info);
  return {
    nodeCount: nodes.length,
    nodes: () => nodes,
    zones: snapshot.zones,
    hasAntiAffinity: snapshot.hasAntiAffinity,
    services: (namespace) => client.informer('Service').list(namespace),
    namespaceLabels: (name) => client.informer('Namespace').get({ name })?.metadata.labels ?? {},
    runtimeHandler: (name) => client.informer('RuntimeClass').get({ name })?.handler,
    storage,
  };
}
