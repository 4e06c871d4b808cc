/** Connects the chaos agent with its node, in either role. */

import type { NodeAgent } from '../../../../agents/node/common/node-agent.ts';
import type { NodeHost } from '../../../extension/host.ts';

import { createChaosAgent } from '../node/chaos-agent.ts';

/**
 * Creates the agent. It must start before the pod agent, so that the pod agent knows from its start
 * which pods a fault keeps not Ready.
 */
export function chaosAgentOf({ agentDeps, pods, config }: NodeHost): NodeAgent {
  const openPorts = async () => ({
    readBarrier: pods.readBarrier,
    holdDown: pods.holdDown,
    watchPods: await pods.running(),
    members: agentDeps.members,
    dataDirectory: config.dataDir,
    runtime: pods.runtime,
  });
  return createChaosAgent({ ...agentDeps, openPorts });
}
