/**
 * The actor that carries out one kind of order from the leader. Orders run concurrently, since a
 * single order may wait for seconds.
 */

import type { Behaviour, ReplyRef } from '../../actors/types.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';

export type Obey = (message: unknown, signal: AbortSignal) => Promise<unknown>;

export type Outcome =
  | { readonly kind: 'obeyed'; readonly report: unknown }
  | { readonly kind: 'refused'; readonly error: SkeinError };

type Delivery = {
  readonly kind: 'order';
  readonly message: unknown;
  /** Fires when the sender cancels the request. */
  readonly signal: AbortSignal;
  readonly replyTo: ReplyRef<Outcome>;
};

export type OrderMessage = Delivery | { readonly kind: 'answered' };

const MAILBOX_CAPACITY = 256;

/**
 * An error thrown by `obey` is sent as the order's answer. If the error indicates a bug, the actor
 * fails as well.
 */
export function orderActor(obey: Obey): Behaviour<OrderMessage, undefined> {
  return {
    mailbox: { capacity: MAILBOX_CAPACITY },
    init: () => undefined,
    receive(_state, message, context) {
      if (message.kind === 'order')
        context.pipe(
          () => answer(obey, message),
          () => ({ kind: 'answered' }),
        );
      return undefined;
    },
  };
}

async function answer(obey: Obey, { message, signal, replyTo }: Delivery): Promise<void> {
  try {
    replyTo.tell({ kind: 'obeyed', report: await obey(message, signal) });
  } catch (cause) {
    // Never pass on remote-failed: the sender takes that code to mean that this node has not seen
    // the order.
    const isPassedOn = cause instanceof SkeinError && cause.code !== 'remote-failed';
    const error = isPassedOn
      ? cause
      : new SkeinError('command-failed', messageOf(cause), { cause });
    replyTo.tell({ kind: 'refused', error });
    const isOperational =
      cause instanceof SkeinError || (cause instanceof Error && 'syscall' in cause);
    if (!isOperational && !signal.aborted) throw cause;
  }
}
