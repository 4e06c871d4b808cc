/** The clock of tests. */

import type { Clock, Timer } from '../../src/lib/clock.ts';

type Pending = { readonly dueMs: number; readonly order: number; readonly action: () => void };

/**
 * Virtual time that moves only by `advance`; timers fire in order of due time, then of creation.
 */
export class VirtualClock implements Clock {
  #elapsedMs = 0;
  #created = 0;
  readonly #startMs: number;
  readonly #pending = new Set<Pending>();

  /** @param startMs wall time at the start. Default 2020-01-01T00:00:00Z. */
  constructor(startMs = 1_577_836_800_000) {
    this.#startMs = startMs;
  }

  nowMs(): number {
    return this.#startMs + this.#elapsedMs;
  }

  monotonicMs(): number {
    return this.#elapsedMs;
  }

  after(delayMs: number, action: () => void): Timer {
    const entry = { dueMs: this.#elapsedMs + Math.max(0, delayMs), order: this.#created++, action };
    this.#pending.add(entry);
    return { cancel: () => void this.#pending.delete(entry) };
  }

  /** Turns are those of the real event loop: they take no virtual time. */
  soon(action: () => void): void {
    setImmediate(action);
  }

  /** Moves time forward by `deltaMs`, firing every timer that falls due on the way. */
  advance(deltaMs: number): void {
    const endMs = this.#elapsedMs + deltaMs;
    for (let next = this.#nextDue(endMs); next; next = this.#nextDue(endMs)) {
      this.#pending.delete(next);
      this.#elapsedMs = Math.max(this.#elapsedMs, next.dueMs);
      next.action();
    }
    this.#elapsedMs = endMs;
  }

  /** Milliseconds until the next timer, or undefined when none waits. */
  msToNext(): number | undefined {
    const next = this.#nextDue(Number.POSITIVE_INFINITY);
    return next === undefined ? undefined : Math.max(0, next.dueMs - this.#elapsedMs);
  }

  #nextDue(endMs: number): Pending | undefined {
    let best: Pending | undefined;
    for (const entry of this.#pending) {
      if (entry.dueMs > endMs) continue;
      const earlier =
        best === undefined ||
        entry.dueMs < best.dueMs ||
        (entry.dueMs === best.dueMs && entry.order < best.order);
      if (earlier) best = entry;
    }
    return best;
  }
}
