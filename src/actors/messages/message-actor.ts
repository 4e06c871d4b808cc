/**
 * The actor that answers one kind of message or order. It answers requests concurrently, since a
 * single request may wait for seconds.
 */

import { SkeinError } from '../../lib/errors.ts';
import type { PeerId } from '../../mesh/types.ts';
import type { ActorRef, ActorSystem, Behaviour, ReplyRef } from '../types.ts';
import { CONCURRENT_MAX } from './message.ts';

/** `signal` fires when the sender cancels the request, loses its link or reaches its deadline. */
export type Handler<B, A> = (body: B, from: PeerId, signal: AbortSignal) => A | Promise<A>;

export type MessageActorOptions = {
  /** The name that `skein actors` shows. */
  readonly name: string;
  /** See `Exchange.concurrentMax`. */
  readonly concurrentMax?: number | undefined;
};

/** The actor replies as soon as it has called the handler, so the reply holds a promise. */
type Started<A> = { readonly answer: Promise<A> };

type Mail<A> =
  | {
      readonly kind: 'request';
      readonly handle: () => Promise<A>;
      readonly signal: AbortSignal;
      readonly replyTo: ReplyRef<Started<A>>;
    }
  | { readonly kind: 'bug'; readonly error: unknown };

/** As many requests as the mesh serves for one peer at a time. */
const MAILBOX_CAPACITY = 8192;
/** A request leaves the mailbox within a few turns of the event loop, unless the process is stuck. */
const WAIT_MS_MAX = 60_000;

/**
 * The actor has no state that a restart could repair. It restarts at once and without limit, so
 * that a request that keeps failing does not delay the requests of other senders.
 */
const SUPERVISION = { restartsMax: Number.POSITIVE_INFINITY, backoffInitialMs: 0, backoffMaxMs: 0 };

const behaviour = <A>(): Behaviour<Mail<A>, undefined> => ({
  mailbox: { capacity: MAILBOX_CAPACITY },
  init: () => undefined,
  receive(_state, mail, { self }) {
    if (mail.kind === 'bug') throw mail.error;
    const answer = mail.handle();
    answer.catch((error: unknown) => {
      if (!isOperational(error) && !mail.signal.aborted) self.tell({ kind: 'bug', error });
    });
    mail.replyTo.tell({ answer });
    return undefined;
  },
});

/** Spawns its actor at the first request, so that a message that nobody sends costs little. */
export class MessageActor<B, A> {
  readonly #actors: Pick<ActorSystem, 'spawn'>;
  readonly #options: MessageActorOptions;
  readonly #handler: Handler<B, A>;
  /** The number of unanswered requests, for each sender that has any. */
  readonly #unanswered = new Map<PeerId, number>();
  #actor: ActorRef<Mail<A>> | undefined;

  constructor(
    actors: Pick<ActorSystem, 'spawn'>,
    options: MessageActorOptions,
    handler: Handler<B, A>,
  ) {
    this.#actors = actors;
    this.#options = options;
    this.#handler = handler;
  }

  /**
   * Resolves or rejects as the handler does. An error that indicates a bug also makes the actor
   * fail, which logs it and shows it in `skein actors`. Rejects with overloaded, mailbox-full or
   * actor-stopped if the handler was not called.
   */
  async ask(body: B, from: PeerId, signal: AbortSignal): Promise<A> {
    const { name, concurrentMax = CONCURRENT_MAX } = this.#options;
    const count = this.#unanswered.get(from) ?? 0;
    if (count >= concurrentMax) {
      const text = `${name} is still answering ${count} requests of this sender`;
      throw new SkeinError('overloaded', text, { retryable: true });
    }
    this.#unanswered.set(from, count + 1);
    try {
      return await this.#deliver(body, from, signal);
    } finally {
      const left = (this.#unanswered.get(from) ?? 1) - 1;
      if (left === 0) this.#unanswered.delete(from);
      else this.#unanswered.set(from, left);
    }
  }

  async #deliver(body: B, from: PeerId, signal: AbortSignal): Promise<A> {
    const { name } = this.#options;
    const handle = async () => this.#handler(body, from, signal);
    this.#actor ??= this.#actors.spawn(behaviour<A>(), { name, supervision: SUPERVISION });
    const started = await this.#actor.ask<Started<A>>(
      (replyTo) => ({ kind: 'request', handle, signal, replyTo }),
      { deadlineMs: WAIT_MS_MAX },
    );
    if (started.kind === 'answered') return started.value.answer;
    if (started.reason === 'dead') throw new SkeinError('actor-stopped', 'the node is stopping');
    const code = started.reason === 'rejected' ? 'mailbox-full' : 'deadline-exceeded';
    throw new SkeinError(code, `too many requests wait for ${name}`, { retryable: true });
  }
}

/** A DOMException is the reason of an AbortSignal. */
const isOperational = (error: unknown): boolean =>
  error instanceof SkeinError ||
  error instanceof DOMException ||
  (error instanceof Error && 'syscall' in error);
