/** Takes the leader's orders on a replica, worker or witness: the one place where they are checked. */

import * as v from 'valibot';
import { encode } from '../../lib/codec.ts';
import { hasCode, messageOf, SkeinError } from '../../lib/errors.ts';
import { amount, type Infer } from '../../lib/schema.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';
import type { Inbox } from '../messages/inbox.ts';
import { askPeer, BYTES_MAX, parseMessage } from '../messages/message.ts';
import { MessageActor } from '../messages/message-actor.ts';
import type { ActorSystem } from '../types.ts';
import { CARRIERS, formerCarrier, type Order, type Role } from './order.ts';

export type ReceiverComponents = {
  readonly mesh: Pick<Mesh, 'request'>;
  readonly inbox: Inbox;
  readonly actors: Pick<ActorSystem, 'spawn'>;
  readonly isReplica: (peer: PeerId) => boolean;
};

type Served = { readonly order: Order; readonly actor: MessageActor<unknown, unknown> };

/** `term` is null for an order that came by a method of release 0.4.0. */
type Arrival = {
  readonly from: PeerId;
  readonly term: number | null;
  readonly signal: AbortSignal;
};

const FORMER_TERM = v.object({ term: amount });

export class OrderReceiver {
  readonly #components: ReceiverComponents;
  readonly #role: Role;
  readonly #served = new Map<string, Served>();
  /** The term of the last order that its sender confirmed. */
  #confirmed: { readonly term: number } | undefined;
  #formerTerm = 0;

  constructor(components: ReceiverComponents, role: Role) {
    this.#components = components;
    this.#role = role;
    components.inbox.serve(CARRIERS[role].deliver, ({ actor, term, message }, from, signal) => {
      const served = this.#served.get(actor);
      if (served !== undefined) return this.#deliver(served, message, { from, term, signal });
      throw new SkeinError('remote-failed', `the node has no actor ${actor}`);
    });
  }

  /** The order's actor calls `obey` for each order that passes the checks. */
  serve<B extends v.GenericSchema, A extends v.GenericSchema>(
    order: Order<B, A>,
    obey: (body: Infer<B>, signal: AbortSignal) => Promise<Infer<A>>,
  ): void {
    const { inbox, actors } = this.#components;
    const actor = new MessageActor(
      actors,
      { name: order.actor, concurrentMax: order.concurrentMax },
      (body: unknown, _from, signal) => obey(body as Infer<B>, signal),
    );
    const served = { order, actor };
    this.#served.set(order.actor, served);
    if (order.formerly === undefined || this.#role === 'witness') return;
    inbox.serve(formerCarrier(order.formerly.method), (body, from, signal) =>
      this.#deliver(served, body, { from, term: null, signal }),
    );
  }

  async #deliver({ order, actor }: Served, received: unknown, arrival: Arrival): Promise<unknown> {
    const { from, term, signal } = arrival;
    if (!this.#components.isReplica(from))
      throw new SkeinError('not-admitted', 'only a replica may give orders');
    const body = parseOrder(order, received);
    const before = this.#confirmed;
    const isConfirmed = await this.#confirm(arrival, order.deadlineMs);
    // An order from a newer leader may have been confirmed while we waited for this confirmation.
    // Compare only with such a term, not with terms confirmed earlier, because a cluster that was
    // rolled back has lower terms than before.
    const newest = this.#confirmed === before ? undefined : this.#confirmed;
    if (!isConfirmed || (term !== null && term < (newest?.term ?? 0))) throw deposed();
    if (term !== null) this.#confirmed = { term };
    else if (order.formerly?.hasTerm) this.#fenceFormer(received);
    return actor.ask(body, from, signal).catch((cause: unknown) => {
      // Never pass on remote-failed: the sender takes that code to mean that this node has not seen
      // the order.
      if (cause instanceof SkeinError && cause.code !== 'remote-failed') throw cause;
      throw new SkeinError('command-failed', messageOf(cause), { cause });
    });
  }

  /**
   * Release 0.4.0 cannot confirm terms, so an order that it sends is refused if its term is below
   * the highest term seen so far.
   */
  #fenceFormer(received: unknown): void {
    const { term } = parseMessage(FORMER_TERM, received, 'the order');
    if (term < Math.max(this.#formerTerm, this.#confirmed?.term ?? 0)) throw deposed();
    this.#formerTerm = term;
  }

  /**
   * Asks the sender whether it still leads in the order's term. Asking after the order has arrived
   * ensures that a delayed order is not obeyed in a later term.
   */
  async #confirm({ from, term, signal }: Arrival, deadlineMs: number): Promise<boolean> {
    const { confirm } = CARRIERS[this.#role];
    try {
      const question = { peer: from, body: term, deadlineMs, signal };
      return await askPeer(this.#components.mesh, confirm, question);
    } catch (error) {
      // Only release 0.4.0 lacks the confirm method, and no replica runs that release from feature
      // level 5 on. Accept the order only if it came by that release's own method.
      if (hasCode(error, 'remote-failed')) return term === null;
      throw error;
    }
  }
}

/** The mesh cannot check an order's size, because one message carries all kinds of orders. */
function parseOrder({ actor, body, bytesMax = BYTES_MAX }: Order, received: unknown): unknown {
  const what = `the order for ${actor}`;
  if (encode(received).length <= bytesMax) return parseMessage(body, received, what);
  throw new SkeinError('frame-too-large', `${what} exceeds its limit of ${bytesMax} bytes`);
}

const deposed = () => new SkeinError('fenced', 'the sender of the order does not lead the cluster');
