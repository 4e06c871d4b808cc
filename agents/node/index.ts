/** The registry of node agents. Each runs on every node. Only this file connects them. */

import type { NodeAgent, NodeAgentDeps } from './common/node-agent.ts';
import { createVolumesAgent } from './volumes/local-provisioner.ts';

export type NodeAgentsOptions = {
  /** The parent directory of local volumes. */
  readonly volumesDir: string;
};

/** All node agents, in the order in which they start. They stop in reverse. */
export function createNodeAgents(
  deps: NodeAgentDeps,
  options: NodeAgentsOptions,
): readonly NodeAgent[] {
  return [createVolumesAgent(deps, options.volumesDir)];
}
