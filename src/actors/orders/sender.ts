/** Sends the orders of a replica's controllers, and confirms their term to those who receive them. */

import type * as v from 'valibot';
import { hasCode, SkeinError } from '../../lib/errors.ts';
import type { Infer } from '../../lib/schema.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';
import type { Inbox } from '../messages/inbox.ts';
import { askPeer, parseMessage } from '../messages/message.ts';
import type { LeadershipScope } from '../types.ts';
import { CARRIERS, formerCarrier, type Order } from './order.ts';

export type SenderComponents = {
  readonly mesh: Pick<Mesh, 'request'>;
  readonly inbox: Inbox;
  /** Returns the peer of a replica or worker. Throws if there is no such node. */
  readonly peerOfNode: (name: string) => PeerId;
  readonly peerOfWitness: (name: string) => PeerId | undefined;
  /** Resolves with true if this node leads in `term`, as a quorum confirms after the call. */
  readonly leadsIn: (term: number, signal: AbortSignal) => Promise<boolean>;
};

export type Addressed<B> = {
  /** The name of a node or witness, which may be this node. */
  readonly node: string;
  readonly body: B;
};

/** What a controller's ports need to give orders in one leadership. */
export type Ordering = { readonly orders: Pick<OrderSender, 'send'>; readonly term: number };

export class OrderSender {
  readonly #components: SenderComponents;

  constructor(components: SenderComponents) {
    const { inbox, leadsIn } = components;
    this.#components = components;
    for (const { confirm } of Object.values(CARRIERS))
      inbox.serve(confirm, (term, _from, signal) => term !== null && leadsIn(term, signal));
  }

  /**
   * Resolves with the actor's answer. Rejects with the actor's error; with fenced if another leader
   * has taken over; with remote-failed if the node is still starting, or its release lacks the order.
   */
  async send<B extends v.GenericSchema, A extends v.GenericSchema>(
    order: Order<B, A>,
    { node, body }: Addressed<Infer<B>>,
    { term, signal }: LeadershipScope,
  ): Promise<Infer<A>> {
    const { mesh, peerOfNode, peerOfWitness, leadsIn } = this.#components;
    const { actor, deadlineMs, formerly } = order;
    const witness = order.reachesWitnesses ? peerOfWitness(node) : undefined;
    const { deliver } = CARRIERS[witness ? 'witness' : 'node'];
    const to = { peer: witness ?? peerOfNode(node), deadlineMs, signal };
    const envelope = { actor, term, message: body };
    const answer = await askPeer(mesh, deliver, { ...to, body: envelope }).catch(
      async (error: unknown) => {
        if (formerly === undefined || witness || !hasCode(error, 'remote-failed')) throw error;
        // Release 0.4.0 checks no term, so the sender does.
        if (!(await leadsIn(term, signal)))
          throw new SkeinError('fenced', 'this node does not lead the cluster');
        const former = formerly.hasTerm ? { ...(body as object), term } : body;
        return askPeer(mesh, formerCarrier(formerly.method), { ...to, body: former });
      },
    );
    return parseMessage(order.answer, answer, `the report of ${node}`);
  }
}
