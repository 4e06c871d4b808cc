/** The declaration of an order, and its form between two nodes. README.md has the protocol. */

import * as v from 'valibot';
import { amount } from '../../lib/schema.ts';

/**
 * An order: a message that the leader may send to one actor on another node, and the report with
 * which the actor answers.
 */
export type Order<
  M extends v.GenericSchema = v.GenericSchema,
  R extends v.GenericSchema = v.GenericSchema,
> = {
  /** The name of the actor, as `skein actors` shows it. */
  readonly actor: string;
  readonly message: M;
  readonly report: R;
  /**
   * The deadline of the whole exchange. Longer work goes on in the background, and the leader asks
   * again.
   */
  readonly deadlineMs: number;
  /** True if the order may be sent to a witness. Default false. */
  readonly reachesWitnesses?: boolean;
  /** The mesh method by which nodes of release 0.4.0 send and receive this order. Default: none. */
  readonly formerly?: {
    readonly method: string;
    /** The body has `term` beside the fields of the message. Default false. */
    readonly hasTerm?: boolean;
  };
};

/** Declares an order. */
export function declareOrder<M extends v.GenericSchema, R extends v.GenericSchema>(
  order: Order<M, R>,
): Order<M, R> {
  return order;
}

/**
 * The mesh methods, by the receiver's role. Their prefixes matter, because the mesh opens methods
 * to workers and witnesses by prefix. `deliver` takes an ENVELOPE. `confirm` is called back on the
 * sender with the envelope's term, and answers whether the sender still leads in that term.
 */
export const METHODS = {
  node: { deliver: 'orders.deliver', confirm: 'worker.confirm-term' },
  witness: { deliver: 'witness.order', confirm: 'witness.confirm-term' },
} as const;

export type Role = keyof typeof METHODS;

export const ENVELOPE = v.object({ actor: v.string(), term: amount, message: v.unknown() });
