/**
 * The requests that a server is working on: how many there are, their deadlines, and their abortion
 * when the client goes away or the server stops.
 */

import type { Clock, Timer } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { InFlightMap } from '../../lib/in-flight-map.ts';
import { abandonBody } from '../http/body.ts';
import { tooManyRequests } from '../http/errors.ts';
import type { Exchange } from '../http/exchange.ts';
import { sendStatus } from '../http/respond.ts';
import { toApiError } from '../status.ts';
import { deadlineError } from './deadline.ts';

export type RequestLimits = {
  /**
   * Maximum of concurrent requests that flow control does not limit, without watches and streams.
   */
  readonly requestsMax: number;
  /** Maximum of concurrent watches and streams. */
  readonly longRequestsMax: number;
  /** The longest deadline. The query parameter `timeout` can shorten it. */
  readonly requestTimeoutMs: number;
};

/** One request in progress. */
export type Slot = {
  readonly id: number;
  readonly asked: Pick<Exchange, 'request' | 'response'>;
  readonly controller: AbortController;
  readonly begunMs: number;
  /**
   * - `general`: counts toward `requestsMax`.
   * - `controlled`: flow control, a webhook or a backend limits it instead.
   * - `long`: a watch or stream, which counts toward `longRequestsMax` and has no deadline.
   */
  phase: 'general' | 'controlled' | 'long' | 'ended';
  /** Set only if the client has shortened the deadline. */
  timer: Timer | undefined;
};

/** One per server. */
export class RequestsInProgress {
  readonly #clock: Clock;
  readonly #limits: RequestLimits;
  /** Requests whose deadline has not passed, the oldest first. */
  readonly #short = new InFlightMap<number, Slot>();
  readonly #long = new InFlightMap<number, Slot>();
  #generalCount = 0;
  #lastId = 0;
  #phase: 'serving' | 'closing' | 'cut' = 'serving';
  /**
   * Requests reach `requestTimeoutMs` in the order in which they began, so one timer serves them
   * all. The timer is left running when a request ends, which saves two timer operations for each.
   */
  #timer: Timer | undefined;

  constructor(clock: Clock, limits: RequestLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** True if a further request must be refused. */
  get isFull(): boolean {
    return this.#generalCount >= this.#limits.requestsMax;
  }

  /** Counts a request until `end`. `begunMs` is monotonic time, from which its deadline runs. */
  begin(asked: Slot['asked'], begunMs: number, deadlineMs: number): Slot {
    const { requestTimeoutMs } = this.#limits;
    const id = ++this.#lastId;
    const controller = new AbortController();
    const slot: Slot = { id, asked, controller, begunMs, phase: 'general', timer: undefined };
    this.#generalCount++;
    this.#short.set(id, slot);
    this.#timer ??= this.#clock.after(requestTimeoutMs, this.#expireOldest);
    if (deadlineMs < requestTimeoutMs) {
      slot.timer = this.#clock.after(deadlineMs, () => this.#expire(slot, deadlineMs));
    }
    asked.response.on('close', () => {
      if (slot.phase !== 'ended') abortForClient(slot);
    });
    if (this.#phase === 'cut') abortForShutdown(slot);
    return slot;
  }

  /** Stops counting the request toward `requestsMax`, because another limit applies to it. */
  control(slot: Slot): void {
    if (slot.phase !== 'general') return;
    slot.phase = 'controlled';
    this.#generalCount--;
  }

  /** Makes the request a watch or stream. Throws 429 if there are too many. */
  lengthen(slot: Slot): void {
    if (slot.phase === 'long' || slot.phase === 'ended') return;
    if (this.#long.size >= this.#limits.longRequestsMax) throw tooManyRequests();
    this.end(slot);
    slot.phase = 'long';
    this.#long.set(slot.id, slot);
    if (this.#phase !== 'serving') abortForShutdown(slot);
  }

  end(slot: Slot): void {
    if (slot.phase === 'general') this.#generalCount--;
    (slot.phase === 'long' ? this.#long : this.#short).delete(slot.id);
    slot.timer?.cancel();
    slot.phase = 'ended';
  }

  /** Aborts watches and streams, also those that begin later. */
  close(): void {
    if (this.#phase === 'serving') this.#phase = 'closing';
    for (const slot of this.#long.values()) abortForShutdown(slot);
  }

  /** Aborts all requests, also those that begin later. */
  cut(): void {
    this.#phase = 'cut';
    this.close();
    for (const slot of this.#short.values()) abortForShutdown(slot);
  }

  readonly #expireOldest = (): void => {
    const { requestTimeoutMs } = this.#limits;
    const nowMs = this.#clock.monotonicMs();
    this.#timer = undefined;
    for (const slot of this.#short.values()) {
      const leftMs = slot.begunMs + requestTimeoutMs - nowMs;
      if (leftMs > 0) {
        this.#timer ??= this.#clock.after(leftMs, this.#expireOldest);
        return;
      }
      this.#expire(slot, requestTimeoutMs);
    }
  };

  #expire(slot: Slot, deadlineMs: number): void {
    const { request, response } = slot.asked;
    this.#short.delete(slot.id);
    slot.timer?.cancel();
    const error = deadlineError(request, deadlineMs);
    slot.controller.abort(error);
    // Work that ignores the signal must not leave the client without a response.
    sendStatus(response, toApiError(error).status);
    // An HTTP/2 response does not close while the client's side of the stream is open.
    abandonBody(request, error);
  }
}

function abortForClient({ controller, asked }: Slot): void {
  const error = new SkeinError('aborted', 'the client went away');
  controller.abort(error);
  abandonBody(asked.request, error);
}

function abortForShutdown({ controller }: Slot): void {
  controller.abort(new SkeinError('aborted', 'the API server is stopping'));
}
