/** The sender and receiver of orders on a real mesh, for a leader whose term a test sets. */

import type { Test } from 'tap';
import { createInbox } from '../../src/actors/messages/inbox.ts';
import type { Role } from '../../src/actors/orders/order.ts';
import { OrderReceiver } from '../../src/actors/orders/receiver.ts';
import { createActorSystem } from '../../src/actors/system.ts';
import { systemClock as clock } from '../../src/lib/clock.ts';
import { silentLogger as logger } from '../../src/lib/logger.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { readMembers } from '../../src/membership/members.ts';
import type { Mesh } from '../../src/mesh/types.ts';
import { createOrderSender } from '../../src/node/agents/order-sender.ts';
import type { Store } from '../../src/store/types.ts';
import { inboxOn } from './inbox.ts';

type Node = { readonly mesh: Mesh; readonly store: Store };

/** The members in `store` are the replicas. */
export function receiverOn(t: Pick<Test, 'teardown'>, { mesh, store }: Node, role: Role = 'node') {
  const actors = createActorSystem({ clock, logger, random: seededRandom(1) }, { node: mesh.self });
  t.teardown(() => actors.shutdown());
  const isReplica = (from: string) => readMembers(store).some(({ peer }) => peer === from);
  const inbox = createInbox(mesh, actors);
  return { actors, inbox, orders: new OrderReceiver({ mesh, inbox, actors, isReplica }, role) };
}

/** A leader of term 1. */
export function leaderOn(node: Node) {
  return {
    orders: createOrderSender({ ...node, inbox: inboxOn(node.mesh), ownTerm: () => 1 }),
    term: 1,
  };
}
