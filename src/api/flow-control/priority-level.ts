/**
 * One priority level: a number of seats, and queues with fair queuing. Pure: time is an input, and
 * nothing waits here.
 *
 * Fair queuing by start tags: each queue has a virtual time at which its next request may start,
 * and each dispatched request advances that by its seats times its duration, first estimated, then
 * corrected. The queue with the lowest virtual time is next. An idle queue restarts at the level's
 * current virtual time, so that it cannot build up credit while it is idle.
 *
 * Shuffle sharding: each flow is dealt a small hand of the queues. Two flows rarely have the same
 * hand, so that one which fills its queues leaves almost every other flow a free queue.
 */

import { createHash } from 'node:crypto';
import { RetryAfter } from './refusals.ts';
import { SeatDemand } from './seat-demand.ts';

export type Queuing = {
  readonly queues: number;
  readonly handSize: number;
  readonly queueLengthLimit: number;
};

/** Configuration of a level: without `queuing`, it rejects requests that find no seat. */
export type LevelConfig = {
  readonly nominalSeats: number;
  readonly queuing?: Queuing;
};

export type Queue = {
  readonly waiting: Ticket[];
  /** Executing requests of this queue. */
  executing: number;
  /** Seats of its requests, including waiting ones: the least loaded queue of a hand is chosen. */
  seats: number;
  /** Virtual time at which its next request starts. */
  startTag: number;
  /** The queue counts as flooded until this time, because it was recently more than half full. */
  floodedUntilMs: number;
};

/** A request in a level. */
export type Ticket = {
  readonly seats: number;
  readonly enqueuedMs: number;
  readonly queue: Queue | undefined;
  startedMs: number;
};

export type RejectionReason = 'queue-full' | 'concurrency-limit';

export type Offer =
  | { readonly kind: 'execute'; readonly ticket: Ticket }
  | { readonly kind: 'wait'; readonly ticket: Ticket }
  | { readonly kind: 'reject'; readonly reason: RejectionReason };

/** Estimated duration of a request, until it is known. */
const ESTIMATED_MS = 3;
/**
 * How long a queue counts as flooded after it was more than half full. A flood comes in waves, and
 * its queues may be empty between them.
 */
const FLOODED_MS = 1_000;
/**
 * Maximum of queues in a level. A configuration may validly ask for ten million, which would take
 * seconds to allocate. By default fewer requests than this can wait at all.
 */
const QUEUES_MAX = 4096;

/** The state of one level. */
export class PriorityLevel {
  readonly name: string;
  /** Retry-After for rejected requests. */
  readonly retryAfter = new RetryAfter();
  #queues: readonly Queue[] = [];
  #queueLengthLimit = 0;
  #handSize = 0;
  /** Queues with waiting requests, including those of a former configuration. */
  readonly #waitingQueues = new Set<Queue>();
  #virtualTime = 0;
  #seatsUsed = 0;
  #seatsWaiting = 0;
  #waiting = 0;
  readonly #demand: SeatDemand;
  /** Current seats, including borrowed ones and without lent ones. */
  seats = 0;
  nominalSeats = 0;

  constructor(name: string, config: LevelConfig, nowMs: number) {
    this.name = name;
    this.#demand = new SeatDemand(nowMs);
    this.configure(config);
  }

  /** Number of waiting requests. */
  get waiting(): number {
    return this.#waiting;
  }

  get seatsUsed(): number {
    return this.#seatsUsed;
  }

  /** Applies a configuration. Requests in a removed queue are still dispatched from there. */
  configure({ nominalSeats, queuing }: LevelConfig): void {
    if (nominalSeats !== this.nominalSeats) this.seats = nominalSeats;
    this.nominalSeats = nominalSeats;
    this.#handSize = queuing?.handSize ?? 0;
    this.#queueLengthLimit = queuing?.queueLengthLimit ?? 0;
    const count = Math.min(queuing?.queues ?? 0, QUEUES_MAX);
    if (count === this.#queues.length) return;
    this.#queues = Array.from(
      { length: count },
      (_, index) =>
        this.#queues[index] ?? {
          waiting: [],
          executing: 0,
          seats: 0,
          startTag: 0,
          floodedUntilMs: 0,
        },
    );
  }

  /**
   * The queues of a flow's hand; empty if the level has none. Valid until the next configuration.
   */
  hand(hash: bigint): readonly Queue[] {
    return dealHand(hash, this.#queues.length, this.#handSize).flatMap(
      (index) => this.#queues[index] ?? [],
    );
  }

  /** Offers a request of a flow: it executes at once, waits, or is rejected. */
  offer(hand: readonly Queue[], seats: number, nowMs: number): Offer {
    const queue = leastLoaded(hand);
    const free = this.#waiting === 0 && this.#hasRoom(seats);
    if (!free && queue === undefined) return { kind: 'reject', reason: 'concurrency-limit' };
    if (!free && queue !== undefined && queue.waiting.length >= this.#queueLengthLimit) {
      return { kind: 'reject', reason: 'queue-full' };
    }
    const ticket: Ticket = { seats, enqueuedMs: nowMs, queue, startedMs: nowMs };
    if (queue !== undefined) {
      const isIdle = queue.executing === 0 && queue.waiting.length === 0;
      if (isIdle && queue.startTag < this.#virtualTime) queue.startTag = this.#virtualTime;
      queue.seats += seats;
    }
    if (free || queue === undefined) {
      this.#start(ticket, nowMs);
      this.#noteDemand(nowMs);
      return { kind: 'execute', ticket };
    }
    queue.waiting.push(ticket);
    if (queue.waiting.length * 2 > this.#queueLengthLimit)
      queue.floodedUntilMs = nowMs + FLOODED_MS;
    this.#waitingQueues.add(queue);
    this.#waiting++;
    this.#seatsWaiting += seats;
    this.#noteDemand(nowMs);
    return { kind: 'wait', ticket };
  }

  /**
   * Dispatches the next waiting request; undefined if none waits, or it needs more seats than are
   * free. With `skipsFlooded`, requests in flooded queues go on waiting.
   */
  next(nowMs: number, skipsFlooded = false): Ticket | undefined {
    let first: Queue | undefined;
    for (const queue of this.#waitingQueues) {
      if (skipsFlooded && isFlooded(queue, nowMs)) continue;
      if (first === undefined || finishTag(queue) < finishTag(first)) first = queue;
    }
    const ticket = first?.waiting[0];
    // A wide request blocks the narrow ones behind it: otherwise it would never find enough free
    // seats.
    if (ticket === undefined || !this.#hasRoom(ticket.seats)) return undefined;
    this.#leaveQueue(ticket);
    this.#start(ticket, nowMs);
    return ticket;
  }

  /** Finishes an executing request; `leftMs` is the time at which it ended, if that was earlier. */
  finish(ticket: Ticket, nowMs: number, leftMs = nowMs): void {
    const { queue, seats } = ticket;
    this.#seatsUsed -= seats;
    if (queue !== undefined) {
      queue.executing--;
      queue.seats -= seats;
      queue.startTag += seats * (leftMs - ticket.startedMs - ESTIMATED_MS);
    }
    this.#noteDemand(nowMs);
  }

  /** Removes a waiting request that was cancelled. */
  withdraw(ticket: Ticket, nowMs: number): void {
    this.#leaveQueue(ticket);
    if (ticket.queue !== undefined) ticket.queue.seats -= ticket.seats;
    this.#noteDemand(nowMs);
  }

  /**
   * The newest request of the longest queue, which is rejected when the limit of waiting requests
   * is exceeded.
   */
  newestOfLongestQueue(): Ticket | undefined {
    let longest: Queue | undefined;
    for (const queue of this.#waitingQueues) {
      if (queue.waiting.length > (longest?.waiting.length ?? 0)) longest = queue;
    }
    return longest?.waiting.at(-1);
  }

  /** Requests that have waited since before `sinceMs`, oldest first in each queue. */
  waitingSince(sinceMs: number): Ticket[] {
    const found: Ticket[] = [];
    for (const { waiting } of this.#waitingQueues) {
      for (const ticket of waiting) {
        if (ticket.enqueuedMs > sinceMs) break;
        found.push(ticket);
      }
    }
    return found;
  }

  /** Returns the demand since the last call. */
  takeDemand(nowMs: number) {
    return this.#demand.take(nowMs);
  }

  /** A request wider than the whole level runs alone. */
  #hasRoom(seats: number): boolean {
    return this.#seatsUsed === 0 || this.#seatsUsed + seats <= this.seats;
  }

  #start(ticket: Ticket, nowMs: number): void {
    const { queue, seats } = ticket;
    ticket.startedMs = nowMs;
    this.#seatsUsed += seats;
    if (queue === undefined) return;
    queue.executing++;
    if (queue.startTag > this.#virtualTime) this.#virtualTime = queue.startTag;
    queue.startTag += seats * ESTIMATED_MS;
  }

  #leaveQueue(ticket: Ticket): void {
    const { queue, seats } = ticket;
    const index = queue?.waiting.indexOf(ticket) ?? -1;
    if (queue === undefined || index < 0) return;
    queue.waiting.splice(index, 1);
    if (queue.waiting.length === 0) this.#waitingQueues.delete(queue);
    this.#waiting--;
    this.#seatsWaiting -= seats;
  }

  #noteDemand(nowMs: number): void {
    this.#demand.set(this.#seatsUsed + this.#seatsWaiting, nowMs);
  }
}

/** True if the queue was more than half full within the last second. */
export function isFlooded(queue: Queue | undefined, nowMs: number): boolean {
  return queue !== undefined && nowMs < queue.floodedUntilMs;
}

/** The virtual time at which the first request of a queue would finish. */
function finishTag(queue: Queue): number {
  return queue.startTag + (queue.waiting[0]?.seats ?? 0) * ESTIMATED_MS;
}

function leastLoaded(hand: readonly Queue[]): Queue | undefined {
  let least = hand[0];
  for (const queue of hand) if (least === undefined || queue.seats < least.seats) least = queue;
  return least;
}

/** The hash that determines a flow's hand, equal on every node: 64 bits. */
export function hashFlow(schema: string, distinguisher: string): bigint {
  const digest = createHash('sha256').update(schema).update('\0').update(distinguisher).digest();
  return digest.readBigUInt64LE();
}

/** `handSize` different numbers below `queues`, drawn from `hash`. Needs `handSize` <= `queues`. */
export function dealHand(hash: bigint, queues: number, handSize: number): number[] {
  const hand: number[] = [];
  let entropy = hash;
  for (let dealt = 0; dealt < handSize; dealt++) {
    const left = BigInt(queues - dealt);
    let card = Number(entropy % left);
    entropy /= left;
    // The index counts the remaining cards only: step over each that is gone.
    for (const gone of hand.toSorted((a, b) => a - b)) if (card >= gone) card++;
    hand.push(card);
  }
  return hand;
}
