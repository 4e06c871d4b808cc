/** The registry of node agents. Each runs on every node. Only this file connects them. */

import type { Members } from './common/members.ts';
import type { RuleHealth } from './common/nftables/rule-health.ts';
import type { NodeAgent, NodeAgentDeps } from './common/node-agent.ts';
import { createVolumesAgent } from './volumes/local-provisioner.ts';

export type NodeAgentsDeps = NodeAgentDeps & {
  readonly members: Members;
  readonly ruleHealth: RuleHealth;
};

export type NodeAgentsOptions = {
  /** The parent directory of local volumes. */
  readonly volumesDir: string;
};

/** All node agents, in the order in which they start. They stop in reverse. */
export function createNodeAgents(
  deps: NodeAgentsDeps,
  options: NodeAgentsOptions,
): readonly NodeAgent[] {
  return [createVolumesAgent(deps, options.volumesDir)];
}
