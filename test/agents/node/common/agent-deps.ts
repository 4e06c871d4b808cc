/** The dependencies of a node's agents in tests. */

import type { Test } from 'tap';
import { type NodeAgentDeps, nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { createActorSystem } from '../../../../src/actors/system.ts';
import type { ActorSystem } from '../../../../src/actors/types.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';

export type TestAgentDeps = NodeAgentDeps & { readonly actors: ActorSystem };

type Given = Pick<NodeAgentDeps, 'client' | 'clock'> & Partial<Pick<NodeAgentDeps, 'log'>>;

/** Gives the node an actor system of its own, which ends with the test. */
export function agentDeps(t: Test, given: Given, nodeName: string): TestAgentDeps {
  const deps = processAgentDeps(given, nodeName);
  t.teardown(() => deps.actors.shutdown());
  return deps;
}

/** The same outside a test: the caller stops its agents, or exits. */
export function processAgentDeps(given: Given, nodeName: string): TestAgentDeps {
  const { client, clock, log = silentLogger } = given;
  const random = seededRandom(1);
  const actors = createActorSystem({ clock, random, logger: log }, { node: nodeName });
  return { actors, client, clock, random, log, nodeName };
}

/** How often each agent has been restarted, by its name. */
export function restartsOf({ actors }: TestAgentDeps): Record<string, number> {
  const { children } = actors.tree();
  return Object.fromEntries(
    children.map(({ path, restarts }) => [path.split('/').pop(), restarts]),
  );
}

/** Starts an agent that does nothing, to show that another's failure leaves it alone. */
export function startBystander(deps: NodeAgentDeps): Promise<void> {
  return nodeAgent(deps, { name: 'bystander' }, () => {}).start();
}
