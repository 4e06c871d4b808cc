/** What one book has acknowledged, and when. Pure. */

/** `sentMs` is before the entry was stored, and `acknowledgedMs` after. */
type Entry = { readonly id: number; readonly sentMs: number; readonly acknowledgedMs: number };

const IDS_SHOWN_MAX = 5;

export class Ledger {
  readonly name: string;
  /** Why the last write failed; undefined if it did not. */
  failure: string | undefined;
  #entries: Entry[] = [];
  #answeredMs: number;
  #resumedMs = 0;
  #longestPauseMs = 0;

  constructor(name: string, nowMs: number) {
    this.name = name;
    this.#answeredMs = nowMs;
  }

  get count(): number {
    return this.#entries.length;
  }

  /** The time of the last acknowledgement. */
  get answeredMs(): number {
    return this.#answeredMs;
  }

  /** The time of the last acknowledgement that followed a failed write; 0 if there is none. */
  get resumedMs(): number {
    return this.#resumedMs;
  }

  acknowledge(entry: Entry): void {
    if (this.failure !== undefined) this.#resumedMs = entry.acknowledgedMs;
    this.#longestPauseMs = Math.max(this.#longestPauseMs, entry.acknowledgedMs - this.#answeredMs);
    this.#answeredMs = entry.acknowledgedMs;
    this.#entries.push(entry);
    this.failure = undefined;
  }

  /** True if the last `count` writes all succeeded, and began at `sinceMs` or later. */
  hasStreak(count: number, sinceMs: number): boolean {
    const [first, last] = [this.#entries.at(-count), this.#entries.at(-1)];
    if (!first || !last || this.failure !== undefined) return false;
    return first.sentMs >= sinceMs && last.id - first.id === count - 1;
  }

  /** Returns the longest time between two acknowledgements since the last call. */
  takeLongestPauseMs(): number {
    const pauseMs = this.#longestPauseMs;
    this.#longestPauseMs = 0;
    return pauseMs;
  }

  /** Says what `stored` lacks of all that was acknowledged by `atMs`; undefined if nothing. */
  lossIn(stored: readonly number[], atMs: number): string | undefined {
    const due = this.#entries.filter(({ acknowledgedMs }) => acknowledgedMs <= atMs);
    if (due.length === 0) return `no ${this.name} were acknowledged, so nothing can be compared`;
    const lost = [...new Set(due.map(({ id }) => id)).difference(new Set(stored))];
    if (lost.length === 0) return undefined;
    const shown = lost.slice(0, IDS_SHOWN_MAX).join(', ');
    return `${lost.length} of ${due.length} acknowledged ${this.name} are missing: ${shown}`;
  }

  /** Gives up what was acknowledged after `atMs`, as a return to a backup of that time does. */
  rollBack(atMs: number): void {
    this.#entries = this.#entries.filter(({ acknowledgedMs }) => acknowledgedMs <= atMs);
  }
}
