/** The sender and receiver of orders on a real mesh, for a leader whose term a test sets. */

import type { Test } from 'tap';
import { createActorSystem } from '../../src/actors/system.ts';
import type { Role } from '../../src/extension/orders/order.ts';
import { OrderReceiver } from '../../src/extension/orders/receiver.ts';
import { OrderSender } from '../../src/extension/orders/sender.ts';
import { systemClock as clock } from '../../src/lib/clock.ts';
import { silentLogger as logger } from '../../src/lib/logger.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { readMembers } from '../../src/membership/members.ts';
import type { Mesh } from '../../src/mesh/types.ts';
import type { Store } from '../../src/store/types.ts';

type Node = { readonly mesh: Mesh; readonly store: Store };

/** The members in `store` are the replicas. */
export function receiverOn(t: Pick<Test, 'teardown'>, { mesh, store }: Node, role: Role = 'node') {
  const actors = createActorSystem({ clock, logger, random: seededRandom(1) }, { node: mesh.self });
  t.teardown(() => actors.shutdown());
  const isReplica = (from: string) => readMembers(store).some(({ peer }) => peer === from);
  return { actors, orders: new OrderReceiver({ mesh, actors, isReplica }, role) };
}

/** A leader of term 1. */
export function leaderOn(node: Node) {
  return { orders: new OrderSender({ ...node, ownTerm: () => 1 }), term: 1 };
}
