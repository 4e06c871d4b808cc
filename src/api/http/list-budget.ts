/**
 * The memory of the lists that one server is making or sending. Flow control does not bound that
 * memory: administrators are exempt from it, and its seats do not depend on the machine.
 *
 * A list is admitted before it reads the store, and is charged until its response closes. A list
 * without room waits, and gets 429 if it waits too long. Slow clients cannot keep others waiting:
 * one user never has the whole budget, and a client that reads nothing is disconnected if another
 * list waits for its room.
 */

import type { ServerResponse } from 'node:http';
import { abortError } from '../../lib/async.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { scaledToMemory } from '../../lib/usable-memory.ts';
import { tooManyRequests } from './errors.ts';
import type { Exchange } from './exchange.ts';
import { PIECE_BYTES } from './respond.ts';

/** An admitted list. */
export type ListTicket = {
  /** Charges a body that is built whole. False if there is no room: the list must be streamed. */
  mayBuild(bytes: number): boolean;
};

/** The budget on a machine with ample memory. */
const BYTES_MAX = 128 * 1024 * 1024;
/** A list holds one piece, and TLS holds the encrypted copy of that piece. */
const SHORT_LIST_BYTES = 2 * PIECE_BYTES;
/**
 * A long list also fills the kernel's send buffer, and leaves garbage. This charge lets a dozen
 * lists run on a board. With many more, they share its processor until all of them miss their
 * deadline.
 */
const LONG_LIST_BYTES = 1024 * 1024;
/** The references to an object in the list as read, and in the list as filtered. */
const OBJECT_BYTES = 16;
/** A list of at most this many objects never waits. Flow control gives such a list one seat. */
const FEW_OBJECTS = 100;
/** The share of the budget for the lists of one user. */
const USER_SHARE = 3 / 4;
/** Bodies are built whole only while at most this share of the budget is taken. */
const BUILDING_SHARE = 1 / 2;
/** The share for one such body, which stays in memory as garbage for a while after it was sent. */
const BODY_SHARE = 1 / 16;
const WAITING_MAX = 1_000;
const CHECK_MS = 500;
/** A list waits for 15 s, as a request does in a queue of flow control. */
const WAIT_CHECKS = 30;
/**
 * While lists wait, a client that has read nothing for this many checks is disconnected. Checks are
 * counted instead of time, so that a stall of the server is not blamed on its clients.
 */
const SILENT_CHECKS = 4;

type Asked = Pick<Exchange, 'response' | 'user' | 'signal'>;

type Admitted = {
  readonly response: ServerResponse;
  readonly user: string;
  bytes: number;
  silentChecks: number;
};

type Waiting = {
  readonly asked: Asked;
  readonly bytes: number;
  checks: number;
  /** Ends the wait with a ticket, or rejects it with an error. */
  readonly settle: (outcome: ListTicket | Error) => void;
};

/** One per server. */
export class ListBudget {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #admitted = new Set<Admitted>();
  /** The longest wait first. */
  readonly #waiting = new Set<Waiting>();
  readonly #bytesByUser = new Map<string, number>();
  #bytes = 0;
  /** Runs only while lists wait. */
  #timer: Timer | undefined;

  /** @param bytesMax default 128 MiB, and less on a machine with under 4 GiB. */
  constructor(clock: Clock, bytesMax = scaledToMemory(BYTES_MAX)) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
  }

  /** Admits a list that reads up to `objects` objects. Rejects with 429, or as the signal says. */
  enter(asked: Asked, objects: number): ListTicket | Promise<ListTicket> {
    if (objects <= FEW_OBJECTS) return this.#admit(asked, SHORT_LIST_BYTES);
    // Even the longest list must fit once the others have ended.
    const bytes = Math.min(
      LONG_LIST_BYTES + objects * OBJECT_BYTES,
      Math.floor(this.#bytesMax / 2),
    );
    if (asked.signal.aborted) return Promise.reject(abortError(asked.signal));
    if (!this.#isAwaited() && this.#fits(bytes) && this.#fitsUser(asked, bytes)) {
      return this.#admit(asked, bytes);
    }
    if (this.#waiting.size >= WAITING_MAX) return Promise.reject(tooManyRequests());
    return this.#wait(asked, bytes);
  }

  #fits(bytes: number): boolean {
    return this.#bytes + bytes <= this.#bytesMax;
  }

  #fitsUser({ user }: Asked, bytes: number): boolean {
    return (this.#bytesByUser.get(user.name) ?? 0) + bytes <= this.#bytesMax * USER_SHARE;
  }

  /** True if a list waits for room in the whole budget, and not for room in its user's share. */
  #isAwaited(): boolean {
    return this.#waiting.values().some(({ asked, bytes }) => this.#fitsUser(asked, bytes));
  }

  /** True if the end of `list` would make room for a waiting list. */
  #isInTheWay({ user }: Admitted): boolean {
    return (
      this.#isAwaited() || this.#waiting.values().some(({ asked }) => asked.user.name === user)
    );
  }

  #admit({ response, user, signal }: Asked, bytes: number): ListTicket {
    const list: Admitted = { response, user: user.name, bytes: 0, silentChecks: 0 };
    // The response of an aborted request may have closed already, and would never be released.
    if (!signal.aborted) {
      this.#admitted.add(list);
      this.#charge(list, bytes);
      response.on('drain', () => {
        list.silentChecks = 0;
      });
      response.once('close', () => this.#release(list));
    }
    return { mayBuild: (bodyBytes) => this.#mayBuild(list, bodyBytes) };
  }

  #mayBuild(list: Admitted, bytes: number): boolean {
    if (bytes <= PIECE_BYTES) return true;
    const hasRoom =
      bytes <= this.#bytesMax * BODY_SHARE &&
      this.#bytes + bytes <= this.#bytesMax * BUILDING_SHARE;
    if (!hasRoom || !this.#admitted.has(list)) return false;
    this.#charge(list, bytes);
    return true;
  }

  #charge(list: Admitted, bytes: number): void {
    list.bytes += bytes;
    this.#bytes += bytes;
    const ofUser = (this.#bytesByUser.get(list.user) ?? 0) + bytes;
    if (ofUser > 0) this.#bytesByUser.set(list.user, ofUser);
    else this.#bytesByUser.delete(list.user);
  }

  #release(list: Admitted): void {
    if (!this.#admitted.delete(list)) return;
    this.#charge(list, -list.bytes);
    this.#admitWaiting();
  }

  #wait(asked: Asked, bytes: number): Promise<ListTicket> {
    const { promise, resolve, reject } = Promise.withResolvers<ListTicket>();
    const { signal } = asked;
    const onAbort = () => waiting.settle(abortError(signal));
    const waiting: Waiting = {
      asked,
      bytes,
      checks: 0,
      settle: (outcome) => {
        this.#waiting.delete(waiting);
        signal.removeEventListener('abort', onAbort);
        if (outcome instanceof Error) reject(outcome);
        else resolve(outcome);
      },
    };
    signal.addEventListener('abort', onAbort);
    this.#waiting.add(waiting);
    this.#admitWaiting();
    this.#timer ??= this.#clock.after(CHECK_MS, () => this.#check());
    return promise;
  }

  /** Admits in the order of arrival, but passes over the lists of a user whose share is taken. */
  #admitWaiting(): void {
    for (const { asked, bytes, settle } of this.#waiting) {
      if (!this.#fitsUser(asked, bytes)) continue;
      if (!this.#fits(bytes)) return;
      settle(this.#admit(asked, bytes));
    }
  }

  #check(): void {
    for (const list of [...this.#admitted]) {
      list.silentChecks = list.response.writableLength > 0 ? list.silentChecks + 1 : 0;
      if (list.silentChecks <= SILENT_CHECKS || !this.#isInTheWay(list)) continue;
      list.response.destroy();
      this.#release(list);
    }
    this.#admitWaiting();
    for (const waiting of this.#waiting) {
      if (++waiting.checks >= WAIT_CHECKS) waiting.settle(tooManyRequests());
    }
    const isNeeded = this.#waiting.size > 0;
    this.#timer = isNeeded ? this.#clock.after(CHECK_MS, () => this.#check()) : undefined;
  }
}
