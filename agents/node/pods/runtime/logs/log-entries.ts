/** Entries of a log as Docker's json-file driver writes them: a line each, `{"log":"text\n","stream":"stdout","time":"..."}`. Pure. */

export type EntryOptions = {
  /** Entries before this time are left out; wall time. */
  readonly sinceMs?: number;
  /** Prefix each line with its time, in nanoseconds. */
  readonly timestamps?: boolean;
};

type Entry = { readonly log?: string; readonly stream?: string; readonly time?: string };

const BACKSLASH = 0x5c;
const LINE_END = Buffer.from('\\n","stream":"');
const ENTRY_START = '{"log":"';
const FRACTION_DIGITS = 9;

/** Whether an entry ends its line. Long lines are cut into several entries, of which only the last one does. */
export function endsLine(raw: Buffer): boolean {
  const at = raw.lastIndexOf(LINE_END);
  if (at < 0) return false;
  // An odd number of preceding backslashes means that the backslash is itself escaped, and the `n`
  // is an ordinary letter.
  let before = at;
  while (before > 0 && raw[before - 1] === BACKSLASH) before--;
  return (at - before) % 2 === 0;
}

/** Formats entries as log text. */
export class EntryText {
  readonly #since: string;
  readonly #timestamps: boolean;
  #atLineStart = true;

  constructor({ sinceMs, timestamps = false }: EntryOptions) {
    this.#since = sinceMs === undefined ? '' : fixedTime(new Date(sinceMs).toISOString());
    this.#timestamps = timestamps;
  }

  /** The text of an entry; empty when it is too old, or damaged. */
  of(raw: string): string {
    const { log = '', time = '' } = parseEntry(raw);
    if (log === '') return '';
    const at = fixedTime(time);
    if (at < this.#since) return '';
    const stamp = this.#timestamps && this.#atLineStart ? `${at} ` : '';
    this.#atLineStart = log.endsWith('\n');
    return stamp + log;
  }
}

/**
 * Parses an entry; returns an empty object if it is damaged. A power cut may leave an entry
 * unfinished, and the next entry then follows on the same line.
 */
export function parseEntry(raw: string): Entry {
  for (const start of [0, raw.lastIndexOf(ENTRY_START)]) {
    if (start < 0) continue;
    try {
      return JSON.parse(raw.slice(start)) as Entry;
    } catch {
      // Retry from the last start of an entry, then skip the line.
    }
  }
  return {};
}

/** Pads the fraction, so that times compare as strings: Docker drops trailing zeros. */
export function fixedTime(time: string): string {
  const [seconds = '', fraction = ''] = time.replace(/Z$/, '').split('.');
  return `${seconds}.${fraction.padEnd(FRACTION_DIGITS, '0')}Z`;
}
