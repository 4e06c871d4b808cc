/** What the formats of log files have in common: each line of a file is one entry. Pure. */

export type LogEntry = {
  /** In the form of `fixedTime`. */
  readonly time: string;
  readonly stream: 'stdout' | 'stderr';
  /** Ends with a newline, unless it is a piece of a line that goes on in the stream's next entry. */
  readonly text: string;
};

export type LogFormat = {
  /** The encoding in which an entry's text keeps every byte that the file has stored. */
  readonly encoding: 'utf8' | 'latin1';
  /**
   * How long a file must be quiet before it counts as complete, after its rotation or the
   * container's exit. 0 if the runtime closes the file first.
   */
  readonly settleMs: number;
  /** True if a rotation may cut any line into two pieces. */
  readonly cutsAtRotation: boolean;
  /** Parses a line of a file. Undefined if it is damaged. */
  parse(raw: string): LogEntry | undefined;
  /** Pieces of a pattern for `grep -E` that find a message in its entry. */
  readonly around: {
    /** What directly precedes and follows the message. */
    readonly start: string;
    readonly end: string;
    /** Put before and after the pattern, these keep it from matching in the entry's time. */
    readonly before: string;
    readonly after: string;
  };
  /** The folder, relative to a log file, that holds the runtime's logs and that no shipper reads. */
  readonly root: string;
};

const FRACTION_DIGITS = 9;

/** Pads the fraction of a time in UTC, so that times compare as strings: Go drops trailing zeros. */
export function fixedTime(time: string): string {
  const [seconds = '', fraction = ''] = time.replace(/Z$/, '').split('.');
  return `${seconds}.${fraction.padEnd(FRACTION_DIGITS, '0')}Z`;
}
