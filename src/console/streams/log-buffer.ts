/** The last lines of a container's log, across reconnections. Pure. */

type Line = { readonly time: string; readonly text: string };

export const LINES_MAX = 2000;
const LINE_CHARACTERS_MAX = 4000;
const STAMPED = /^(\d{4}-[\d-]+T[\d:]+)(?:\.(\d+))?Z /;
// biome-ignore lint/suspicious/noControlCharactersInRegex: sequences of terminals begin with ESC
const ESCAPES = /\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)|[^\t\P{Cc}]/gu;

export class LogBuffer {
  #lines: Line[] = [];
  /**
   * Set by `resume`: the timestamp of the last line, and how many buffered lines have that
   * timestamp.
   */
  #known: { readonly time: string; count: number } | undefined;

  /** Returns the `sinceTime` for the next request, whose repeated lines `add` will skip. */
  resume(): string | undefined {
    const time = this.#lines.findLast((line) => line.time !== '')?.time;
    if (time === undefined) return undefined;
    this.#known = { time, count: this.#lines.filter((line) => line.time === time).length };
    return time.replace(/\.\d+/, '');
  }

  /** Adds a line from a log request with `timestamps=true`. */
  add(stamped: string): void {
    const [stamp = '', seconds, fraction = ''] = STAMPED.exec(stamped) ?? [];
    const time = seconds === undefined ? '' : `${seconds}.${fraction.padEnd(9, '0')}Z`;
    const known = this.#known;
    if (known && (time < known.time || (time === known.time && known.count-- > 0))) return;
    this.#known = undefined;
    this.#lines.push({ time, text: printable(stamped.slice(stamp.length)) });
    if (this.#lines.length >= 2 * LINES_MAX) this.#lines = this.#lines.slice(-LINES_MAX);
  }

  /** Returns the lines that contain `filter`, ignoring case. */
  text({ filter, timestamps }: { readonly filter: string; readonly timestamps: boolean }): string {
    const wanted = filter.toLowerCase();
    return this.#lines
      .slice(-LINES_MAX)
      .filter(({ text }) => text.toLowerCase().includes(wanted))
      .map(({ time, text }) => (timestamps ? `${time.slice(0, 23)}Z ${text}` : text))
      .join('\n');
  }
}

/** A line of a log without escape sequences, and cut if it is very long. */
export function printable(line: string): string {
  const text = line.slice(0, LINE_CHARACTERS_MAX).replace(ESCAPES, '');
  return line.length > LINE_CHARACTERS_MAX ? `${text}…` : text;
}
