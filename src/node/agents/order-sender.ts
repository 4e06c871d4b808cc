/** Connects the sender of orders with a replica's store. */

import { OrderSender, type SenderComponents } from '../../actors/orders/sender.ts';
import { peerOfNode } from '../../membership/members.ts';
import { witnessOfName } from '../../membership/witness-records.ts';
import type { Store, StoreReader } from '../../store/types.ts';

type Components = Pick<SenderComponents, 'mesh' | 'inbox'> & {
  readonly store: StoreReader & Pick<Store, 'readBarrier'>;
  /**
   * Returns the newest term that has claimed the controllers' fence in the local state; undefined
   * if this node does not lead.
   */
  readonly ownTerm: () => number | undefined;
};

export function createOrderSender({ mesh, inbox, store, ownTerm }: Components): OrderSender {
  return new OrderSender({
    mesh,
    inbox,
    peerOfNode: (name) => peerOfNode(store, name),
    peerOfWitness: (name) => witnessOfName(store, name)?.peer,
    async leadsIn(term, signal) {
      // After the barrier, the local state has every claim of the fence made before the question.
      await store.readBarrier({ signal });
      return ownTerm() === term;
    },
  });
}
