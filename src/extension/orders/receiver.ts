/** Takes the leader's orders on a replica, worker or witness: the one place where they are checked. */

import * as v from 'valibot';
import type { ActorRef, ActorSystem } from '../../actors/types.ts';
import { hasCode, SkeinError } from '../../lib/errors.ts';
import { expectValid, type Infer } from '../../lib/schema.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';
import { ENVELOPE, METHODS, type Order, type Role } from './order.ts';
import { type Obey, type OrderMessage, type Outcome, orderActor } from './order-actor.ts';

export type ReceiverComponents = {
  readonly mesh: Pick<Mesh, 'serve' | 'request'>;
  readonly actors: Pick<ActorSystem, 'spawn'>;
  readonly isReplica: (peer: PeerId) => boolean;
};

type Served = { readonly order: Order; readonly actor: ActorRef<OrderMessage> };

/** `term` is null for an order that came by a method of release 0.4.0. */
type Arrival = {
  readonly from: PeerId;
  readonly term: number | null;
  readonly signal: AbortSignal;
};

/**
 * Restart the actor quickly and without limit, so that an order that keeps failing does not make
 * other orders wait past their deadlines.
 */
const SUPERVISION = { restartsMax: Number.POSITIVE_INFINITY, backoffMaxMs: 500 };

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
    components.mesh.serve(METHODS[role].deliver, async (body, from, signal) => {
      const { actor, term, message } = expectValid(ENVELOPE, body, 'the order');
      const served = this.#served.get(actor);
      if (served !== undefined) return this.#deliver(served, message, { from, term, signal });
      throw new SkeinError('remote-failed', `the node has no actor ${actor}`);
    });
  }

  /** Spawns the order's actor, which calls `obey` for each message that passes the checks. */
  serve<M extends v.GenericSchema, R extends v.GenericSchema>(
    order: Order<M, R>,
    obey: (message: Infer<M>, signal: AbortSignal) => Promise<Infer<R>>,
  ): void {
    const { mesh, actors } = this.#components;
    const actor = actors.spawn(orderActor(obey as Obey), {
      name: order.actor,
      supervision: SUPERVISION,
    });
    const served = { order, actor };
    this.#served.set(order.actor, served);
    if (order.formerly === undefined || this.#role === 'witness') return;
    mesh.serve(order.formerly.method, (message, from, signal) =>
      this.#deliver(served, message, { from, term: null, signal }),
    );
  }

  async #deliver({ order, actor }: Served, body: unknown, arrival: Arrival): Promise<unknown> {
    if (!this.#components.isReplica(arrival.from))
      throw new SkeinError('not-admitted', 'only a replica may give orders');
    const message = expectValid(order.message, body, `the order for ${order.actor}`);
    const { deadlineMs } = order;
    const { term, signal } = arrival;
    const before = this.#confirmed;
    const isConfirmed = await this.#confirm(arrival, deadlineMs);
    // An order from a newer leader may have been confirmed while we waited for this confirmation.
    // Compare only with such a term, not with terms confirmed earlier, because a cluster that was
    // rolled back has lower terms than before.
    const newest = this.#confirmed === before ? undefined : this.#confirmed;
    if (!isConfirmed || (term !== null && term < (newest?.term ?? 0))) throw deposed();
    if (term !== null) this.#confirmed = { term };
    else if (order.formerly?.hasTerm) this.#fenceFormer(body);
    const answer = await actor.ask<Outcome>(
      (replyTo) => ({ kind: 'order', message, signal, replyTo }),
      { deadlineMs, signal },
    );
    if (answer.kind === 'failed') {
      const code = answer.reason === 'rejected' ? 'mailbox-full' : 'deadline-exceeded';
      throw new SkeinError(code, `the actor ${order.actor} gave no answer (${answer.reason})`);
    }
    if (answer.value.kind === 'refused') throw answer.value.error;
    return answer.value.report;
  }

  /**
   * Release 0.4.0 cannot confirm terms, so an order that it sends is refused if its term is below
   * the highest term seen so far.
   */
  #fenceFormer(body: unknown): void {
    const { term } = expectValid(v.pick(ENVELOPE, ['term']), body, 'the order');
    if (term < Math.max(this.#formerTerm, this.#confirmed?.term ?? 0)) throw deposed();
    this.#formerTerm = term;
  }

  /**
   * Asks the sender whether it still leads in the order's term. Asking after the order has arrived
   * ensures that a delayed order is not obeyed in a later term.
   */
  async #confirm({ from, term, signal }: Arrival, deadlineMs: number): Promise<boolean> {
    const { confirm } = METHODS[this.#role];
    try {
      return (
        (await this.#components.mesh.request(from, confirm, term, { deadlineMs, signal })) === true
      );
    } catch (error) {
      // Only release 0.4.0 lacks the confirm method, and no replica runs that release from feature
      // level 5 on. Accept the order only if it came by that release's own method.
      if (hasCode(error, 'remote-failed')) return term === null;
      throw error;
    }
  }
}

const deposed = () => new SkeinError('fenced', 'the sender of the order does not lead the cluster');
