/**
 * The chaos agent. Until the node has an Injection or a fault lease, the agent only watches for
 * Injections, and the rest of its code is not loaded.
 */

import { readdir } from 'node:fs/promises';
import {
  type NodeAgent,
  type NodeAgentDeps,
  nodeAgent,
} from '../../../../agents/node/common/node-agent.ts';
import { LEASE_DIRECTORY } from '../../../faults/types.ts';
import { ifMissing } from '../../../lib/missing-files.ts';
import { CHAOS_KINDS } from '../kinds/kinds.ts';
import type { ChaosPorts } from './ports.ts';

export type ChaosAgentDeps = NodeAgentDeps & {
  /** Called at first use. */
  readonly openPorts: () => Promise<ChaosPorts>;
};

/** `runDirectory` holds the leases of faults. Default: /run/skein-faults. */
export function createChaosAgent(deps: ChaosAgentDeps, runDirectory = LEASE_DIRECTORY): NodeAgent {
  return nodeAgent(deps, { name: 'chaos' }, async (agent) => {
    const run = async () => {
      const { runInjections } = await import('./injections.ts');
      runInjections(agent, await deps.openPorts(), runDirectory);
    };
    // Leftover leases are adopted before this agent's start completes. The pod agent starts later,
    // and must already know which pods a fault keeps not Ready.
    if ((await readdir(runDirectory).catch(ifMissing([]))).length > 0) return run();
    let isRunning = false;
    const unsubscribe = agent.client.informer(CHAOS_KINDS.Injection).subscribe(
      (event) => {
        if (isRunning || event.object.spec.nodeName !== agent.nodeName) return;
        isRunning = true;
        agent.background(run());
      },
      [agent.nodeName],
    );
    agent.defer(unsubscribe);
  });
}
