/**
 * Tracks which of a node's nftables tables the kernel refuses. A single refusal means little:
 * memory was short, or another program changed the table at that moment, and the rebuild succeeds.
 * A lasting refusal means that a feature does not work, most often because a kernel module is
 * missing.
 */

import type { Clock } from '../../../../src/lib/clock.ts';
import { type NftTable, tableId } from './table.ts';

export type Refusal = { readonly table: NftTable; readonly cause: string };

type Streak = Refusal & {
  readonly sinceMs: number;
  readonly count: number;
  readonly lasts: boolean;
};

/**
 * A refusal counts as lasting once both thresholds are reached. Neither is enough alone: a burst of
 * changes fails many times at once, and time also passes while the process is paused.
 */
const LASTING = { ms: 10_000, refusals: 3 };
const CAUSE_LENGTH_MAX = 240;

/** All agents of a node share one instance. */
export class RuleHealth {
  readonly #clock: Clock;
  readonly #streaks = new Map<string, Streak>();
  readonly #listeners = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** True while the last attempt of any table has failed, for however short a time. */
  get isFailing(): boolean {
    return this.#streaks.size > 0;
  }

  /** The refusals that last. */
  refusals(): Refusal[] {
    return [...this.#streaks.values()].filter(({ lasts }) => lasts);
  }

  /** Why `table` is refused; undefined unless the refusal is lasting. */
  causeOf(table: NftTable): string | undefined {
    const streak = this.#streaks.get(tableId(table));
    return streak?.lasts ? streak.cause : undefined;
  }

  /** Records a failed attempt; `message` is that of the error. */
  refused(table: NftTable, message: string): void {
    const nowMs = this.#clock.monotonicMs();
    const before = this.#streaks.get(tableId(table));
    const { sinceMs = nowMs, count = 0 } = before ?? {};
    const lasts = count + 1 >= LASTING.refusals && nowMs - sinceMs >= LASTING.ms;
    const cause = firstComplaint(message);
    this.#streaks.set(tableId(table), { table, cause, sinceMs, count: count + 1, lasts });
    if (lasts && !before?.lasts) this.#notify();
  }

  /** Records that the table is in place, or no longer wanted. */
  settled(table: NftTable): void {
    if (this.#streaks.delete(tableId(table))) this.#notify();
  }

  /**
   * Calls `listener` when a refusal becomes lasting, and when any refusal ends. Returns the
   * function that unsubscribes.
   */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }
}

/**
 * Reduces nft's error output to one line about the first error. nft prints each error as three
 * lines: the message, the command, and marks below the command.
 */
export function firstComplaint(message: string): string {
  const [complaint = '', command] = message.replace(/^.*?Error: /s, '').split('\n');
  const text = command?.trim() ? `${complaint}, at "${command.trim()}"` : complaint;
  // Replace semicolons: in the messages of health checks, a semicolon separates the cause from the
  // remedy.
  return text.replaceAll(';', ',').slice(0, CAUSE_LENGTH_MAX);
}
