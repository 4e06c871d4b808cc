/** Starts the node agents, in either role. */

import type { NodeAgents } from '../../../agents/node/index.ts';
import { serveContainerStreams } from '../../mesh/container-server.ts';
import type { CommonCore, NodeContext } from '../context.ts';
import type { ClusterImages } from './cluster-images.ts';

/** Starts them in order, then serves the logs, exec and ports of their pods over the mesh. */
export async function startAgents(
  { core, stops, signal, begin }: NodeContext<CommonCore>,
  {
    agents,
    pods,
    images,
  }: Pick<NodeAgents, 'agents' | 'pods'> & { readonly images: ClusterImages },
): Promise<void> {
  await begin('network');
  for (const agent of agents) {
    if (agent === pods) await begin('pods');
    signal.throwIfAborted();
    stops.add(agent.name, () => agent.stop());
    await agent.start();
  }
  images.whenArrived((names) => pods.imagesArrived(names));
  serveContainerStreams(core.mesh, pods.streams);
}
