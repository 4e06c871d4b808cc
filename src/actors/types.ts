/**
 * Actors: state plus a function from message to next state, a bounded mailbox, a parent that
 * supervises. Delivery failures are values, not exceptions.
 */
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';

export type TellOutcome = 'queued' | 'coalesced' | 'rejected' | 'dead';

export type AskResult<R> =
  | { readonly kind: 'answered'; readonly value: R }
  | { readonly kind: 'failed'; readonly reason: AskFailure };

/**
 * `unreachable`: the actor is on another node, and `ask` works only locally. To get an answer from
 * another node, declare a message: see messages/message.ts.
 */
export type AskFailure = 'timeout' | 'rejected' | 'dead' | 'unreachable' | 'aborted';

export type AskOptions = { readonly deadlineMs: number; readonly signal?: AbortSignal };

export interface ActorRef<M> {
  /** `skein://<node>/<path>`. */
  readonly path: string;
  /**
   * Sends a message without waiting; never throws. For remote actors 'queued' means queued for the
   * stream.
   */
  tell(message: M): TellOutcome;
  /** Sends a local actor the message that `make` builds around a one-shot reply reference. */
  ask<R>(make: (replyTo: ReplyRef<R>) => M, options: AskOptions): Promise<AskResult<R>>;
}

/**
 * A reference with any message type: every `ActorRef<M>` is one. For watching, stopping and storing
 * references.
 */
export type AnyRef = ActorRef<never>;

/** Receives the answer of an ask. */
export interface ReplyRef<R> {
  tell(value: R): void;
}

/** Policy for a message that arrives when the mailbox is full. */
export type OverflowPolicy = 'reject' | 'drop-oldest' | { readonly coalesce: string };

export type MailboxOptions<M> = {
  /** Most queued messages. Default 1024. */
  readonly capacity?: number;
  /**
   * Chosen per message; a coalesce key replaces a queued message with the same key even when not
   * full. Default reject.
   */
  readonly onFull?: (message: M) => OverflowPolicy;
};

export type SupervisionOptions = {
  /** Restarts allowed within windowMs before the failure escalates to the parent (Infinity: never). Default 10. */
  readonly restartsMax?: number;
  /** Default 60 s. */
  readonly windowMs?: number;
  /** Default 100 ms, doubling to 10 s, with jitter. */
  readonly backoffInitialMs?: number;
  readonly backoffMaxMs?: number;
};

export type ActorOptions = { readonly name: string; readonly supervision?: SupervisionOptions };

export interface ActorContext<M> {
  readonly self: ActorRef<M>;
  readonly log: Logger;
  readonly clock: Clock;
  readonly random: Random;
  /** Fires when the actor stops or restarts; all work that it starts must honour it. */
  readonly signal: AbortSignal;
  spawn<N, S>(behaviour: Behaviour<N, S>, options: ActorOptions): ActorRef<N>;
  /** Stops a child; without an argument the actor itself, after the current message. */
  stop(child?: AnyRef): void;
  /** Returns a child, unless it is stopping. */
  child(name: string): AnyRef | undefined;
  /** Delivers `message` to self after `delayMs`, replacing a timer with the same key. */
  startTimer(key: string, delayMs: number, message: M): void;
  cancelTimer(key: string): void;
  /** Delivers `message` to self when the local actor `ref` stops, or does not exist. */
  watch(ref: AnyRef, message: M): void;
  /**
   * Runs asynchronous work and delivers its outcome as a message; an error without `failed` crashes
   * the actor. The mailbox continues meanwhile.
   */
  pipe<T>(
    work: (signal: AbortSignal) => Promise<T>,
    done: (value: T) => M,
    failed?: (error: unknown) => M,
  ): void;
}

/** An actor's definition. `receive` may be async: the next message waits for it. */
export type Behaviour<M, S> = {
  readonly mailbox?: MailboxOptions<M>;
  init(context: ActorContext<M>): S | Promise<S>;
  receive(state: S, message: M, context: ActorContext<M>): S | Promise<S>;
  /** Called once when the actor stops or before it restarts. */
  dispose?(state: S): void | Promise<void>;
};

/** One line of `skein actors`. */
export type ActorInfo = {
  readonly path: string;
  readonly depth: number;
  readonly capacity: number;
  readonly processed: number;
  /** Messages per second over the last ten seconds. */
  readonly rate: number;
  readonly restarts: number;
  readonly lastFailure: string | undefined;
  readonly children: readonly ActorInfo[];
};

/** An undeliverable message, shortened. */
export type DeadLetter = {
  readonly path: string;
  readonly message: string;
  /** Wall time. */
  readonly atMs: number;
};

/** The leadership during which cluster singletons run. */
export type LeadershipScope = {
  readonly term: number;
  /** Fires as soon as leadership is lost. */
  readonly signal: AbortSignal;
};

export interface ActorSystem {
  readonly node: string;
  spawn<M, S>(behaviour: Behaviour<M, S>, options: ActorOptions): ActorRef<M>;
  /** Returns a reference to any actor on any node by its path. */
  resolve<M>(path: string): ActorRef<M>;
  /** Resolves when the local actor and its children have stopped; at once if there is none. */
  stop(ref: AnyRef): Promise<void>;
  tree(): ActorInfo;
  /** The last undeliverable messages, newest last, at most 100. */
  deadLetters(): readonly DeadLetter[];
  shutdown(): Promise<void>;
}
