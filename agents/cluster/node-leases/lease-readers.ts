/**
 * Asks the leader to renew node Leases for as long as this node serves a client that reads them.
 */

import type { NodeLeaseReaders } from '../../../src/contracts/node-leases.ts';
import { sleep, withDeadline } from '../../../src/lib/async.ts';
import type { Clock, Timer } from '../../../src/lib/clock.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { Logger } from '../../../src/lib/logger.ts';

export type LeaseReadersComponents = {
  readonly clock: Clock;
  readonly log: Logger;
  /** Resolves with the ms until the next round, once this round's Leases can be read here. */
  readonly requestRenewal: (signal: AbortSignal) => Promise<number>;
};

/** A reader waits this long at most for a renewal, which is enough for an election. */
const DEADLINE_MS = 3000;
const RETRY_MS = 250;
/** For this long after a failed renewal, readers get the stored Leases without waiting. */
const UNAVAILABLE_MS = 30_000;

/** Tracks the Lease readers on this node. Without readers it has no timer and sends nothing. */
export class LeaseReaders implements NodeLeaseReaders {
  readonly #components: LeaseReadersComponents;
  #readers = 0;
  #renewal: Promise<void> | undefined;
  #timer: Timer | undefined;
  #dueMs = Number.NEGATIVE_INFINITY;
  #failedMs = Number.NEGATIVE_INFINITY;

  constructor(components: LeaseReadersComponents) {
    this.#components = components;
  }

  async serve(read: () => Promise<void>): Promise<void> {
    const isAvailable = this.#components.clock.monotonicMs() >= this.#failedMs + UNAVAILABLE_MS;
    this.#readers++;
    try {
      this.#renewWhenDue();
      if (isAvailable) await this.#renewal;
      await read();
    } finally {
      if (--this.#readers === 0) this.#timer?.cancel();
    }
  }

  #renewWhenDue(): void {
    if (this.#readers === 0 || this.#renewal !== undefined) return;
    const { clock } = this.#components;
    const leftMs = this.#dueMs - clock.monotonicMs();
    this.#timer?.cancel();
    if (leftMs > 0) {
      this.#timer = clock.after(leftMs, () => this.#renewWhenDue());
      return;
    }
    this.#renewal = this.#renew().then(() => {
      this.#renewal = undefined;
      this.#renewWhenDue();
    });
  }

  /** Never rejects. */
  async #renew(): Promise<void> {
    const { clock, log } = this.#components;
    const options = { deadlineMs: DEADLINE_MS, clock, what: 'renewing node Leases' };
    try {
      const nextInMs = await withDeadline((signal) => this.#requestUntilDone(signal), options);
      this.#dueMs = clock.monotonicMs() + nextInMs;
      this.#failedMs = Number.NEGATIVE_INFINITY;
    } catch (error) {
      log.debug({ error: messageOf(error) }, 'node Leases could not be renewed');
      this.#failedMs = clock.monotonicMs();
      this.#dueMs = this.#failedMs + DEADLINE_MS;
    }
  }

  async #requestUntilDone(signal: AbortSignal): Promise<number> {
    const { clock, requestRenewal } = this.#components;
    for (;;) {
      const nextInMs = await requestRenewal(signal).catch(() => undefined);
      if (nextInMs !== undefined) return nextInMs;
      await sleep(RETRY_MS, clock, signal);
    }
  }
}
