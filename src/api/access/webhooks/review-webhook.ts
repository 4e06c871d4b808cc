/** What the token webhook and authorization webhooks share: caches, limits, attempts, and health. */

import { hash } from 'node:crypto';
import type { Agent } from 'node:http';
import * as v from 'valibot';
import { sleep, withDeadline } from '../../../lib/async.ts';
import type { Clock } from '../../../lib/clock.ts';
import { hasCode, messageOf } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { http } from '../../../lib/node-http.ts';
import { Slots } from '../../../lib/slots.ts';
import { type WebhookServer, warnOfPlainHttp } from '../../audit/webhook-config.ts';
import { WebhookAgent } from '../../webhooks/connect.ts';
import { AnswerCache } from './answer-cache.ts';
import { postReview } from './post-review.ts';

export type WebhookComponents = { readonly clock: Clock; readonly log: Logger };

export type ReviewOptions<Status> = {
  /** For messages: `the token webhook`. */
  readonly title: string;
  readonly server: WebhookServer;
  /** Total time for waiting for a connection and for all attempts. */
  readonly timeoutMs: number;
  /** 0: such answers are not cached. */
  readonly ttlMs: { readonly granted: number; readonly refused: number };
  readonly status: v.GenericSchema<unknown, Status>;
  readonly grants: (status: Status) => boolean;
  /** Takes the secrets of the review `body` out of a status, before it is cached. Default: none. */
  readonly redact?: (status: Status, body: string) => Status;
};

/**
 * A review as it is sent. `key` is a hash of the body, which the caches use so that they hold no
 * token.
 */
export type Review = { readonly body: string; readonly key: string };

/**
 * `busy`: the call got no answer because too many requests were waiting. The webhook itself may be
 * healthy.
 */
export type Outcome<Status> = Status | 'failed' | 'busy';

/** The version of the reviews that a webhook takes. */
export type ReviewVersion = 'v1' | 'v1beta1';

const CALLS_MAX = 32;
/**
 * Maximum of requests that wait for an answer. Requests that wait for the token webhook also count
 * toward the server's limit of 800 requests in progress.
 */
const WAITING_MAX = 256;
const WAITING_PER_USER_MAX = 128;
/** Before the second and the third attempt. */
const PAUSES_MS = [50, 500];
const TOO_MANY = 'too many requests wait for it';
const LOG_PAUSE_MS = 10_000;
/**
 * How long a failure is reported. It has to expire, because the next call, which would clear it,
 * may not come for a long time.
 */
const PROBLEM_MS = 5 * 60_000;

/** Encodes a review. */
export function reviewOf(object: object): Review {
  const body = JSON.stringify(object);
  return { body, key: hash('sha256', body, 'base64') };
}

/** The client of one webhook. Failures are never cached. */
export class ReviewWebhook<Status> {
  readonly #components: WebhookComponents;
  readonly #options: ReviewOptions<Status>;
  readonly #agent: Agent;
  readonly #slots: Slots;
  /**
   * Granted and refused answers are cached separately, so that a flood of refused requests does not
   * evict the answers for legitimate users.
   */
  readonly #granted: AnswerCache<Status>;
  readonly #refused: AnswerCache<Status>;
  readonly #calls = new Map<string, Promise<Outcome<Status>>>();
  readonly #waitingOf = new Map<string, number>();
  #waiting = 0;
  #answerCount = 0;
  #failure: { readonly why: string; readonly atMs: number } | undefined;
  #loggedAtMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(components: WebhookComponents, options: ReviewOptions<Status>) {
    const { clock } = components;
    this.#components = components;
    this.#options = options;
    warnOfPlainHttp(components.log, options.title, options.server);
    const isPlain = options.server.url.protocol === 'http:';
    this.#agent = isPlain ? new http.Agent({ keepAlive: true }) : new WebhookAgent(clock);
    this.#slots = new Slots(clock, { slotsMax: CALLS_MAX, heldMsMax: 60_000 });
    this.#granted = new AnswerCache(clock, options.ttlMs.granted);
    this.#refused = new AnswerCache(clock, options.ttlMs.refused);
  }

  /** The cached answer, if there is one. */
  known({ key }: Review): Status | undefined {
    return this.#granted.get(key) ?? this.#refused.get(key);
  }

  /** The answer, or why there is none. Never rejects. Equal reviews share a call. */
  async ask(review: Review, user?: string): Promise<Outcome<Status>> {
    const known = this.known(review);
    if (known !== undefined) return known;
    const ofUser = user === undefined ? 0 : (this.#waitingOf.get(user) ?? 0);
    if (this.#waiting >= WAITING_MAX || ofUser >= WAITING_PER_USER_MAX) {
      this.#report(TOO_MANY);
      return 'busy';
    }
    const call = this.#calls.get(review.key) ?? this.#call(review);
    this.#calls.set(review.key, call);
    this.#count(user, 1);
    return call.finally(() => this.#count(user, -1));
  }

  /** Why the latest call has failed, if it has. */
  problem(): string | undefined {
    const { why, atMs = 0 } = this.#failure ?? {};
    if (why === undefined || this.#components.clock.monotonicMs() - atMs > PROBLEM_MS) return;
    return `${this.#options.title} at ${this.#options.server.url.origin} fails: ${why}`;
  }

  /** Closes the connections once the calls have ended. */
  close(): void {
    this.#isClosed = true;
    if (this.#calls.size === 0) this.#agent.destroy();
  }

  #count(user: string | undefined, change: number): void {
    this.#waiting += change;
    if (user === undefined) return;
    const count = (this.#waitingOf.get(user) ?? 0) + change;
    if (count === 0) this.#waitingOf.delete(user);
    else this.#waitingOf.set(user, count);
  }

  async #call({ body, key }: Review): Promise<Outcome<Status>> {
    const { timeoutMs: deadlineMs, grants } = this.#options;
    const isQueued = this.#calls.size >= CALLS_MAX;
    const answersBefore = this.#answerCount;
    try {
      const status = await withDeadline(
        (signal) => this.#slots.run(() => this.#attempt(body, signal), signal),
        { clock: this.#components.clock, deadlineMs, what: 'the call' },
      );
      (grants(status) ? this.#granted : this.#refused).set(key, status);
      this.#answerCount++;
      this.#failure = undefined;
      return status;
    } catch (error) {
      // A call that timed out after queuing, while the webhook answered other calls, indicates
      // overload rather than a failure of the webhook.
      const isBusy =
        isQueued && this.#answerCount > answersBefore && hasCode(error, 'deadline-exceeded');
      this.#report(isBusy ? TOO_MANY : messageOf(error));
      return isBusy ? 'busy' : 'failed';
    } finally {
      this.#calls.delete(key);
      if (this.#isClosed) this.close();
    }
  }

  async #attempt(body: string, signal: AbortSignal): Promise<Status> {
    const { server, timeoutMs, status: schema, redact } = this.#options;
    for (let attempt = 0; ; attempt++) {
      const posted = await postReview({ server, agent: this.#agent, body, timeoutMs, signal });
      if (posted.kind === 'answered') {
        const parsed = v.safeParse(schema, posted.status);
        if (parsed.success) return redact?.(parsed.output, body) ?? parsed.output;
        const field = parsed.issues[0].path?.[0]?.key;
        throw new Error(`its answer has a malformed status${field ? `.${field}` : ''}`);
      }
      const pauseMs = posted.kind === 'again' ? PAUSES_MS[attempt] : undefined;
      if (pauseMs === undefined) throw new Error(posted.why);
      await sleep(pauseMs, this.#components.clock, signal);
    }
  }

  #report(why: string): void {
    const { clock, log } = this.#components;
    const atMs = clock.monotonicMs();
    this.#failure = { why, atMs };
    if (atMs - this.#loggedAtMs < LOG_PAUSE_MS) return;
    this.#loggedAtMs = atMs;
    log.warn({ problem: this.problem() }, 'a webhook has not answered');
  }
}
