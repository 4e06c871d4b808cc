/**
 * API Priority and Fairness on one thread. Each request takes seats in its priority level or waits
 * for them, and releases them at the end of the turn of the event loop in which it finishes:
 * requests read from all sockets in one turn count as simultaneous, although they are handled one
 * after the other. Waiting requests are dispatched a few at a time, each time in a new turn, so
 * that a new arrival is behind these few and not behind all that wait.
 */

import type { Clock, Timer } from '../../lib/clock.ts';
import type { Registry } from '../../lib/metrics.ts';
import type { StoreReader } from '../../store/types.ts';
import type { Attributes } from '../auth/authorizer.ts';
import { failure } from '../status.ts';
import { type Flow, LiveFlows } from './live-flows.ts';
import { type Reason, registerFlowMetrics, type SchemaCounts } from './metrics.ts';
import { isFlooded, type PriorityLevel, type Ticket } from './priority-level.ts';
import { Refusals } from './refusals.ts';

export type FlowControlComponents = {
  readonly store: Pick<StoreReader, 'view' | 'watch'>;
  readonly clock: Clock;
  readonly metrics: Registry;
};

export type FlowControlOptions = {
  /** Seats of all priority levels together. */
  readonly seats: number;
  /** Maximum of waiting requests in all levels together. Default 4000. */
  readonly waitingMax?: number;
  /** Maximum wait. Default 15 s, a quarter of a request's timeout. */
  readonly waitMs?: number;
};

/** The seats of an executing request. */
export interface Pass {
  /** Releases them. Idempotent. */
  leave(): void;
}

type Waiter = {
  readonly flow: Flow;
  readonly level: PriorityLevel;
  readonly settle: (error?: unknown) => void;
};

/** Seats that are given to waiting requests in one turn: about half a millisecond of work. */
const TURN_SEATS = 4;
/**
 * After a request from a flooded queue is dispatched, flooded queues pause this long for each of
 * its seats. That is several times the work that a seat stands for.
 */
const FLOOD_MS_PER_SEAT = 2;
const WAITING_MAX = 4000;
const WAIT_MS = 15_000;
const EXPIRE_EVERY_MS = 1_000;
const BORROW_EVERY_MS = 10_000;

/** The flow control of one server. */
export class FlowControl {
  readonly #clock: Clock;
  readonly #options: FlowControlOptions;
  readonly #flows: LiveFlows;
  readonly #refusals: Refusals;
  readonly #unregister: () => void;
  /** Levels with waiting requests, including deleted ones. */
  readonly #busy = new Set<PriorityLevel>();
  readonly #waiters = new Map<Ticket, Waiter>();
  /** Requests that finished in this turn. */
  #done: SeatPass[] = [];
  #turnIsComing = false;
  #areFloodsPaused = false;
  #expiry: Timer | undefined;
  #borrowing: Timer | undefined;

  constructor({ store, clock, metrics }: FlowControlComponents, options: FlowControlOptions) {
    this.#clock = clock;
    this.#options = options;
    const flows = new LiveFlows(store, options.seats);
    this.#flows = flows;
    this.#refusals = new Refusals(clock);
    this.#unregister = registerFlowMetrics(metrics, {
      schemas: () => flows.counts(),
      levels: () => {
        this.#takeSeatsBack(clock.monotonicMs());
        return flows.levels(clock.monotonicMs());
      },
    });
  }

  /** The flow that a request belongs to. */
  classify(request: Attributes): Flow {
    return this.#flows.classify(request, this.#clock.monotonicMs());
  }

  /**
   * Takes `seats` for a request. Returns a Pass at once if they are free, and a promise if the
   * request has to wait; that rejects with 429, or with the reason of `signal` if the client gives
   * up.
   */
  enter(flow: Flow, seats: number, signal: AbortSignal): Pass | Promise<Pass> {
    const { counts, level } = flow;
    if (level === undefined) {
      counts.dispatched++;
      counts.executing++;
      return new ExemptPass(counts);
    }
    const nowMs = this.#clock.monotonicMs();
    const offer = level.offer(flow.hand, seats, nowMs);
    if (offer.kind === 'execute') {
      counts.waits.true.observe(0);
      return this.#pass(flow, offer.ticket);
    }
    this.#borrowLater();
    if (offer.kind === 'wait') return this.#wait({ flow, level }, offer.ticket, signal);
    counts.reject(offer.reason, 0);
    return this.#refusals.reject(rejection(level, nowMs), signal);
  }

  /** Stops following the configuration. Waiting requests are still dispatched. */
  close(): void {
    this.#flows.close();
    this.#expiry?.cancel();
    this.#borrowing?.cancel();
    this.#unregister();
  }

  #pass(flow: Flow, ticket: Ticket): Pass {
    flow.counts.dispatched++;
    flow.counts.executing++;
    return new SeatPass(flow, ticket, this.#leave);
  }

  readonly #leave = (pass: SeatPass): void => {
    const { counts, level } = pass.flow;
    counts.executing--;
    pass.leftMs = this.#clock.monotonicMs();
    this.#done.push(pass);
    // Scheduling a turn of the event loop for every finished request would cost more than the rest
    // of flow control. So none is scheduled while no request waits and over half of the level's
    // seats are free. The seats are then taken back by the next turn that something else schedules.
    const isCalm =
      this.#busy.size === 0 && level !== undefined && level.seatsUsed * 2 < level.seats;
    if (!isCalm) this.#nextTurn();
  };

  #wait(
    { flow, level }: Pick<Waiter, 'flow' | 'level'>,
    ticket: Ticket,
    signal: AbortSignal,
  ): Promise<Pass> {
    flow.counts.waiting++;
    this.#busy.add(level);
    this.#nextTurn();
    this.#expireLater();
    return new Promise((resolve, reject) => {
      const onAbort = () => this.#giveUp(ticket, 'cancelled', signal.reason);
      const settle = (error?: unknown) => {
        signal.removeEventListener('abort', onAbort);
        this.#waiters.delete(ticket);
        flow.counts.waiting--;
        if (error === undefined) resolve(this.#pass(flow, ticket));
        else reject(error);
      };
      this.#waiters.set(ticket, { flow, level, settle });
      signal.addEventListener('abort', onAbort, { once: true });
      if (signal.aborted) onAbort();
      else if (this.#waiters.size > (this.#options.waitingMax ?? WAITING_MAX)) this.#makeRoom();
    });
  }

  /** Ends a wait without seats. Default error: 429. */
  #giveUp(ticket: Ticket, reason: Reason, error?: unknown): void {
    const waiter = this.#waiters.get(ticket);
    if (waiter === undefined) return;
    const { flow, level, settle } = waiter;
    const nowMs = this.#clock.monotonicMs();
    level.withdraw(ticket, nowMs);
    if (level.waiting === 0) this.#busy.delete(level);
    flow.counts.reject(reason, nowMs - ticket.enqueuedMs);
    settle(error ?? rejection(level, nowMs));
  }

  /**
   * The limit of waiting requests is exceeded: rejects the newest request of the longest queue in
   * the fullest level.
   */
  #makeRoom(): void {
    let fullest: PriorityLevel | undefined;
    for (const level of this.#busy) {
      if (level.waiting > (fullest?.waiting ?? 0)) fullest = level;
    }
    const ticket = fullest?.newestOfLongestQueue();
    if (ticket !== undefined) this.#giveUp(ticket, 'queue-full');
  }

  #nextTurn(): void {
    if (this.#turnIsComing) return;
    this.#turnIsComing = true;
    this.#clock.soon(this.#turn);
  }

  /** Releases seats and dispatches waiting requests, the levels in round-robin order. */
  readonly #turn = (): void => {
    this.#turnIsComing = false;
    const nowMs = this.#clock.monotonicMs();
    this.#takeSeatsBack(nowMs);
    let seats = TURN_SEATS;
    let stuck = 0;
    while (seats > 0 && stuck < this.#busy.size) {
      const [level] = this.#busy;
      if (level === undefined) return;
      const ticket = level.next(nowMs, this.#areFloodsPaused);
      // Moves the level to the end, for the next turn.
      this.#busy.delete(level);
      if (level.waiting > 0) this.#busy.add(level);
      if (ticket === undefined) {
        stuck++;
        continue;
      }
      stuck = 0;
      seats -= ticket.seats;
      if (isFlooded(ticket.queue, nowMs)) this.#pauseFloods(ticket.seats);
      const waiter = this.#waiters.get(ticket);
      waiter?.flow.counts.waits.true.observe((nowMs - ticket.enqueuedMs) / 1000);
      waiter?.settle();
    }
    // If dispatching stopped for lack of free seats, the next release of seats schedules a turn.
    if (seats <= 0 && this.#busy.size > 0) this.#nextTurn();
  };

  /**
   * Pauses dispatching from flooded queues. A flood served at full speed would leave the thread no
   * idle time, and other clients' requests would be slow.
   */
  #pauseFloods(seats: number): void {
    this.#areFloodsPaused = true;
    this.#clock.after(seats * FLOOD_MS_PER_SEAT, () => {
      this.#areFloodsPaused = false;
      this.#nextTurn();
    });
  }

  #takeSeatsBack(nowMs: number): void {
    const done = this.#done;
    this.#done = [];
    for (const { flow, ticket, leftMs } of done) flow.level?.finish(ticket, nowMs, leftMs);
  }

  #expireLater(): void {
    this.#expiry ??= this.#clock.after(EXPIRE_EVERY_MS, () => {
      this.#expiry = undefined;
      const sinceMs = this.#clock.monotonicMs() - (this.#options.waitMs ?? WAIT_MS);
      for (const level of [...this.#busy]) {
        for (const ticket of level.waitingSince(sinceMs)) this.#giveUp(ticket, 'time-out');
      }
      if (this.#busy.size > 0) this.#expireLater();
    });
  }

  /** Schedules the next redistribution of seats. It only starts once a level has had too few. */
  #borrowLater(): void {
    this.#borrowing ??= this.#clock.after(BORROW_EVERY_MS, () => {
      this.#borrowing = undefined;
      if (this.#flows.borrow(this.#clock.monotonicMs())) this.#borrowLater();
      this.#nextTurn();
    });
  }
}

class ExemptPass implements Pass {
  #counts: SchemaCounts | undefined;

  constructor(counts: SchemaCounts) {
    this.#counts = counts;
  }

  leave(): void {
    if (this.#counts !== undefined) this.#counts.executing--;
    this.#counts = undefined;
  }
}

class SeatPass implements Pass {
  readonly flow: Flow;
  readonly ticket: Ticket;
  leftMs = 0;
  #onLeave: ((pass: SeatPass) => void) | undefined;

  constructor(flow: Flow, ticket: Ticket, onLeave: (pass: SeatPass) => void) {
    this.flow = flow;
    this.ticket = ticket;
    this.#onLeave = onLeave;
  }

  leave(): void {
    const onLeave = this.#onLeave;
    this.#onLeave = undefined;
    onLeave?.(this);
  }
}

function rejection(level: PriorityLevel, nowMs: number) {
  return failure(429, 'TooManyRequests', 'Too many requests, please try again later.', {
    retryAfterSeconds: level.retryAfter.next(nowMs),
  });
}
