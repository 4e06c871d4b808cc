/** Starts the node agents, in either role. */

import type { NodeAgents } from '../../../agents/node/index.ts';
import type { Client } from '../../client/types.ts';
import type { NodeParts } from '../../extension/feature.ts';
import { serveContainerStreams } from '../../mesh/container-server.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import { podsWithoutAddress, withoutServiceProxy } from '../../settings/node-settings.ts';
import { reserveProblems } from '../../settings/reserve-problems.ts';
import type { CommonCore, NodeContext } from '../context.ts';
import { announceStop } from './announce-stop.ts';
import type { ClusterImages } from './cluster-images.ts';
import { KEEP_IMAGES } from './image-messages.ts';

/** Starts them in order, then serves the logs, exec and ports of their pods over the mesh. */
export async function startAgents(
  { core, config, shared, stops, signal, begin }: NodeContext<CommonCore>,
  {
    agents,
    pods,
    images,
    client,
    features,
  }: Pick<NodeAgents, 'agents' | 'pods'> & {
    readonly images: ClusterImages;
    readonly client: Client;
    readonly features: readonly NodeParts[];
  },
): Promise<void> {
  await begin('network');
  const shortage = await podsWithoutAddress(config, cidrsOf(core.cluster).clusterCidrs);
  for (const problem of [shortage, withoutServiceProxy(config), ...reserveProblems(config)]) {
    if (problem !== undefined) shared.log.warn({}, problem);
  }
  const early = features.flatMap(({ agentsBeforePods = [] }) => agentsBeforePods);
  const all = [
    ...agents.toSpliced(agents.indexOf(pods), 0, ...early),
    ...features.flatMap((parts) => parts.agents ?? []),
  ];
  for (const agent of all) {
    if (agent === pods) await begin('pods');
    signal.throwIfAborted();
    stops.add(agent.name, () => agent.stop());
    await agent.start();
  }
  stops.add('notice of the stop', () => announceStop({ ...shared, client }, config.nodeName));
  images.whenArrived((names) => pods.imagesArrived(names));
  core.inbox.serve(KEEP_IMAGES, (spares, _from, asked) => pods.keepImages(spares, asked));
  serveContainerStreams(core.mesh, pods.streams);
}
