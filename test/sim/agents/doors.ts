/** The product's modules that the simulation of agents uses, all from one copy. */

import type * as controllers from '../../../agents/cluster/index.ts';
import type * as fencing from '../../../agents/node/pods/fencing/fenced-runtime.ts';
import type * as podsAgent from '../../../agents/node/pods/pods-agent.ts';
import type * as inbox from '../../../src/actors/messages/inbox.ts';
import type * as singleton from '../../../src/actors/singleton.ts';
import type * as actors from '../../../src/actors/system.ts';
import type * as modes from '../../../src/api/auth/authorization-modes.ts';
import type * as verbs from '../../../src/api/verbs/index.ts';
import type * as localClient from '../../../src/client/local-client.ts';
import type * as errors from '../../../src/lib/errors.ts';
import type * as liveness from '../../../src/membership/liveness/liveness.ts';
import type * as permissions from '../../../src/membership/member-permissions.ts';
import type * as members from '../../../src/membership/members.ts';
import type * as registry from '../../../src/resources/registry.ts';
import type * as memoryNftables from '../../agents/node/common/nftables/memory-nftables.ts';
import type * as memoryRuntime from '../../agents/node/pods/memory-runtime.ts';
import type * as proxy from '../../agents/node/proxy/test-proxy.ts';
import type { Product } from '../world/product.ts';

export type AgentDoors = Pick<typeof controllers, 'createControllers' | 'CLUSTER_FENCE'> &
  Pick<typeof podsAgent, 'createPodsAgent'> &
  Pick<typeof memoryRuntime, 'MemoryRuntime'> &
  Pick<typeof memoryNftables, 'MemoryNftables'> &
  Pick<typeof fencing, 'startFencing'> &
  Pick<typeof proxy, 'testProxy'> &
  Pick<typeof singleton, 'createSingletonHost'> &
  Pick<typeof inbox, 'createInbox'> &
  Pick<typeof actors, 'createActorSystem'> &
  Pick<typeof modes, 'createPermissions'> &
  Pick<typeof verbs, 'createVerbs'> &
  Pick<typeof localClient, 'createLocalClient'> &
  Pick<typeof errors, 'messageOf' | 'SkeinError'> &
  Pick<typeof liveness, 'Liveness'> &
  Pick<typeof permissions, 'memberAuthorizer'> &
  Pick<typeof members, 'putMember'> &
  Pick<typeof registry, 'allKinds'>;

const DOORS = [
  'agents/cluster/index.ts',
  'agents/node/pods/pods-agent.ts',
  'test/agents/node/pods/memory-runtime.ts',
  'test/agents/node/common/nftables/memory-nftables.ts',
  'agents/node/pods/fencing/fenced-runtime.ts',
  'test/agents/node/proxy/test-proxy.ts',
  'src/actors/messages/inbox.ts',
  'src/actors/singleton.ts',
  'src/actors/system.ts',
  'src/api/auth/authorization-modes.ts',
  'src/api/verbs/index.ts',
  'src/client/local-client.ts',
  'src/lib/errors.ts',
  'src/membership/liveness/liveness.ts',
  'src/membership/member-permissions.ts',
  'src/membership/members.ts',
  'src/resources/registry.ts',
];

const opened = new Map<Product, Promise<AgentDoors>>();

/** Returns the agents of this copy. */
export function doorsOf(product: Product): Promise<AgentDoors> {
  let doors = opened.get(product);
  if (doors === undefined) {
    doors = Promise.all(DOORS.map((file) => product.load(file))).then(
      (modules) => Object.assign({}, ...modules) as AgentDoors,
    );
    opened.set(product, doors);
  }
  return doors;
}
