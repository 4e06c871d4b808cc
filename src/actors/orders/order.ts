/** The declaration of an order, and the messages that carry it. ../README.md has the protocol. */

import * as v from 'valibot';
import { amount } from '../../lib/schema.ts';
import { declareMessage, type Exchange, type Message, UNCHECKED } from '../messages/message.ts';

/**
 * An order: a request that only the current leader may send to an actor on another node. Work that
 * takes longer than `deadlineMs` goes on in the background, and the leader asks again.
 */
export type Order<
  B extends v.GenericSchema = v.GenericSchema,
  A extends v.GenericSchema = v.GenericSchema,
> = Exchange<B, A> & {
  /** The name of the actor, as `skein actors` shows it. */
  readonly actor: string;
  /** True if the order may be sent to a witness. Default false. */
  readonly reachesWitnesses?: boolean;
  /** The mesh method by which nodes of release 0.4.0 send and receive this order. Default: none. */
  readonly formerly?: {
    readonly method: string;
    /** The body has `term` beside the fields of the order. Default false. */
    readonly hasTerm?: boolean;
  };
};

/** Declares an order. Export the result, so that the test of all messages finds it. */
export function declareOrder<B extends v.GenericSchema, A extends v.GenericSchema>(
  order: Order<B, A>,
): Order<B, A> {
  return order;
}

/**
 * The limits of the messages that carry orders. They are those of the mesh, since each order has
 * limits and a deadline of its own.
 */
const CARRIER = { bytesMax: 16 * 1024 * 1024, concurrentMax: 8192, deadlineMs: 10_000 };

const DELIVERY = {
  ...CARRIER,
  senders: ['replica'],
  body: v.object({ actor: v.string(), term: amount, message: v.unknown() }),
  answer: UNCHECKED,
} as const;

/** Asks the sender of an order whether it still leads in the order's term. */
const CONFIRMATION = {
  /** Null for an order that came by a method of release 0.4.0. */
  body: v.nullable(amount),
  answer: v.boolean(),
  concurrentMax: CARRIER.concurrentMax,
  deadlineMs: CARRIER.deadlineMs,
};

export const DELIVER_ORDER = declareMessage({ ...DELIVERY, method: 'orders.deliver' });
export const DELIVER_TO_WITNESS = declareMessage({ ...DELIVERY, method: 'witness.order' });
export const CONFIRM_TERM = declareMessage({
  ...CONFIRMATION,
  method: 'worker.confirm-term',
  senders: ['replica', 'worker'],
});
export const CONFIRM_TO_WITNESS = declareMessage({
  ...CONFIRMATION,
  method: 'witness.confirm-term',
  senders: ['witness'],
});

/** The messages of an order, by the role of its receiver. */
export const CARRIERS = {
  node: { deliver: DELIVER_ORDER, confirm: CONFIRM_TERM },
  witness: { deliver: DELIVER_TO_WITNESS, confirm: CONFIRM_TO_WITNESS },
};

export type Role = keyof typeof CARRIERS;

/** The message that carries an order to or from a node of release 0.4.0. */
export function formerCarrier(method: string): Message {
  return { ...DELIVERY, method, body: v.unknown() };
}
