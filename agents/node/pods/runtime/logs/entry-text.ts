/** Joins the entries of a log into the text that `kubectl logs` shows. Pure. */

import { fixedTime, type LogEntry } from './log-entries.ts';

export type EntryOptions = {
  /** Entries before this time are left out; wall time. */
  readonly sinceMs?: number;
  /** Prefix each line with its time, in nanoseconds. */
  readonly timestamps?: boolean;
};

/** A longer line is passed on in pieces, between which lines of the other stream may come. */
const HELD_CHARACTERS_MAX = 1024 * 1024;

/**
 * The pieces of a long line may alternate with entries of the other stream. So they are held until
 * their line ends, and lines come out whole, in the order of their ends.
 */
export class EntryText {
  readonly #since: string;
  readonly #timestamps: boolean;
  /** Has a stream while its line is unfinished, with the pieces that were not passed on yet. */
  readonly #held = new Map<LogEntry['stream'], string>();
  #skippedLines: number;

  /** The first `skippedLines` lines that end are left out. */
  constructor({ sinceMs, timestamps = false }: EntryOptions, skippedLines = 0) {
    this.#since = sinceMs === undefined ? '' : fixedTime(new Date(sinceMs).toISOString());
    this.#timestamps = timestamps;
    this.#skippedLines = skippedLines;
  }

  /** The text that is ready with this entry. */
  of({ time, stream, text }: LogEntry): string {
    const endsLine = text.endsWith('\n');
    if (endsLine && this.#skippedLines > 0) {
      this.#skippedLines--;
      this.#held.delete(stream);
      return '';
    }
    if (text === '' || time < this.#since) return '';
    const line = (this.#held.get(stream) ?? (this.#timestamps ? `${time} ` : '')) + text;
    if (endsLine) {
      this.#held.delete(stream);
      return line;
    }
    const isReady = line.length > HELD_CHARACTERS_MAX;
    this.#held.set(stream, isReady ? '' : line);
    return isReady ? line : '';
  }

  get isHolding(): boolean {
    return this.#held.values().some((pieces) => pieces !== '');
  }

  /** The pieces that are held. Call it when the log has no more entries for now. */
  flush(): string {
    const text = [...this.#held.values()].join('');
    for (const stream of this.#held.keys()) this.#held.set(stream, '');
    return text;
  }
}
