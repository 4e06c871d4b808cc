/** Sends the orders of a replica's controllers, and confirms their term to those who receive them. */

import type * as v from 'valibot';
import type { LeadershipScope } from '../../actors/types.ts';
import { hasCode, SkeinError } from '../../lib/errors.ts';
import { expectValid, type Infer } from '../../lib/schema.ts';
import { peerOfNode } from '../../membership/members.ts';
import { witnessOfName } from '../../membership/witness-records.ts';
import type { Mesh } from '../../mesh/types.ts';
import type { Store, StoreReader } from '../../store/types.ts';
import { METHODS, type Order } from './order.ts';

export type SenderComponents = {
  readonly mesh: Pick<Mesh, 'serve' | 'request'>;
  readonly store: StoreReader & Pick<Store, 'readBarrier'>;
  /**
   * Returns the newest term that has claimed the controllers' fence in the local state; undefined
   * if this node does not lead.
   */
  readonly ownTerm: () => number | undefined;
};

export type Addressed<M> = {
  /** The name of a node or witness, which may be this node. */
  readonly node: string;
  readonly message: M;
};

/** What a controller's ports need to give orders in one leadership. */
export type Ordering = { readonly orders: Pick<OrderSender, 'send'>; readonly term: number };

export class OrderSender {
  readonly #components: SenderComponents;

  constructor(components: SenderComponents) {
    this.#components = components;
    for (const { confirm } of Object.values(METHODS))
      components.mesh.serve(confirm, (term, _from, signal) => this.#leadsIn(term, signal));
  }

  /**
   * Resolves with the actor's report. Rejects with the actor's error; with fenced if another leader
   * has taken over; with remote-failed if the node is still starting, or its release lacks the order.
   */
  async send<M extends v.GenericSchema, R extends v.GenericSchema>(
    order: Order<M, R>,
    { node, message }: Addressed<Infer<M>>,
    { term, signal }: LeadershipScope,
  ): Promise<Infer<R>> {
    const { mesh, store } = this.#components;
    const { actor, deadlineMs } = order;
    const witness = order.reachesWitnesses ? witnessOfName(store, node) : undefined;
    const role = witness ? 'witness' : 'node';
    const peer = witness?.peer ?? peerOfNode(store, node);
    const request = (method: string, body: unknown) =>
      mesh.request(peer, method, body, { deadlineMs, signal });
    const report = await request(METHODS[role].deliver, { actor, term, message }).catch(
      async (error: unknown) => {
        const { formerly } = order;
        if (formerly === undefined || witness || !hasCode(error, 'remote-failed')) throw error;
        // Release 0.4.0 checks no term, so the sender does.
        if (!(await this.#leadsIn(term, signal)))
          throw new SkeinError('fenced', 'this node does not lead the cluster');
        return request(
          formerly.method,
          formerly.hasTerm ? { ...(message as object), term } : message,
        );
      },
    );
    return expectValid(order.report, report, `the report of ${node}`);
  }

  /**
   * True if this node leads in `term`. The read barrier ensures that the local state has every
   * claim of the fence made before the question.
   */
  async #leadsIn(term: unknown, signal: AbortSignal): Promise<boolean> {
    const { store, ownTerm } = this.#components;
    if (typeof term !== 'number') return false;
    await store.readBarrier({ signal });
    return ownTerm() === term;
  }
}
