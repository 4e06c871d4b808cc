/** Times as Go's `time.Parse` reads them with the layouts of `metav1.Time` and `metav1.MicroTime`. */

export type TimeType = 'time' | 'micro-time';

/** `text` is in UTC, with whole seconds or six digits. `fault` is the message of Go's parser. */
export type ParsedTime = { readonly text: string } | { readonly fault: string };

/** Go's zero time, which stands for a field that is not set. */
export const ZERO_TIMES: ReadonlySet<unknown> = new Set([
  '0001-01-01T00:00:00Z',
  '0001-01-01T00:00:00.000000Z',
]);

/** Most times in requests are canonical. Days that only some months have take the slow path. */
const CANONICAL =
  /^\d{4}-(0[1-9]|1[0-2])-(0[1-9]|1\d|2[0-8])T([01]\d|2[0-3]):[0-5]\d:[0-5]\d(\.\d{6})?Z$/;
const CANONICAL_LENGTH = { time: 20, 'micro-time': 27 };

type Part = {
  /** The part's name in Go's layouts. */
  readonly layout: string;
  readonly pattern: RegExp;
  readonly range?: readonly [name: string, min: number, max: number];
};

const PARTS: readonly Part[] = [
  { layout: '2006', pattern: /^\d{4}/ },
  { layout: '-', pattern: /^-/ },
  { layout: '01', pattern: /^\d\d/, range: ['month', 1, 12] },
  { layout: '-', pattern: /^-/ },
  { layout: '02', pattern: /^\d\d/ },
  { layout: 'T', pattern: /^T/ },
  { layout: '15', pattern: /^\d\d?/, range: ['hour', 0, 23] },
  { layout: ':', pattern: /^:/ },
  { layout: '04', pattern: /^\d\d/, range: ['minute', 0, 59] },
  { layout: ':', pattern: /^:/ },
  { layout: '05', pattern: /^\d\d/, range: ['second', 0, 59] },
  { layout: '.000000', pattern: /^([.,]\d+)?/ },
  { layout: 'Z07:00', pattern: /^(Z|[+-]\d\d:\d\d)/ },
];

/** Unlike Go, this accepts a micro-time with any number of digits in its fraction, or none. */
export function parseGoTime(value: string, type: TimeType): ParsedTime {
  if (value.length === CANONICAL_LENGTH[type] && CANONICAL.test(value)) return { text: value };
  const what = `parsing time ${JSON.stringify(value)}`;
  const outOfRange = (name: string): ParsedTime => ({ fault: `${what}: ${name} out of range` });
  const found: string[] = [];
  let rest = value;
  for (const { layout, pattern, range } of PARTS) {
    const text = pattern.exec(rest)?.[0];
    if (text === undefined) {
      const whole = `2006-01-02T15:04:05${type === 'time' ? '' : '.000000'}Z07:00`;
      return {
        fault: `${what} as "${whole}": cannot parse ${JSON.stringify(rest)} as "${layout}"`,
      };
    }
    if (range !== undefined && (Number(text) < range[1] || Number(text) > range[2])) {
      return outOfRange(range[0]);
    }
    found.push(text);
    rest = rest.slice(text.length);
  }
  const [year, , month, , day, , hour, , minute, , second, fraction = '', zone = ''] = found;
  const [zoneHours, zoneMinutes] = [Number(zone.slice(1, 3)), Number(zone.slice(4))];
  if (zoneMinutes > 60) return outOfRange('time zone offset minute');
  if (zoneHours > 24) return outOfRange('time zone offset hour');
  if (rest !== '') return { fault: `${what}: extra text: ${JSON.stringify(rest)}` };
  const date = new Date(0);
  date.setUTCFullYear(Number(year), Number(month) - 1, Number(day));
  if (date.getUTCDate() !== Number(day)) return outOfRange('day');
  const offsetMinutes = (zoneHours * 60 + zoneMinutes) * (zone.startsWith('-') ? -1 : 1);
  date.setUTCHours(Number(hour), Number(minute) - offsetMinutes, Number(second));
  // Go would write such a year, but could not read it again.
  if (date.getUTCFullYear() < 0 || date.getUTCFullYear() > 9999) return outOfRange('year');
  const micros = type === 'time' ? '' : `.${fraction.slice(1).padEnd(6, '0').slice(0, 6)}`;
  return { text: `${date.toISOString().slice(0, 19)}${micros}Z` };
}

/**
 * Earlier releases stored some times that Go cannot read: the empty string, a lower-case `t`, the
 * hour 24, and days such as February 30. Objects that hold one must stay writable, so this returns
 * what such a time meant to those releases. Undefined for any other text.
 */
export function repairedTime(value: string, type: TimeType): string | undefined {
  if (value === '') return repairedTime('0001-01-01T00:00:00Z', type);
  const [, seconds, micros = '.000000'] =
    /^(\d{4}-\d\d-\d\d[Tt]\d\d:\d\d:\d\d)(\.\d{6})?Z$/.exec(value) ?? [];
  const date = new Date(`${seconds}Z`.toUpperCase());
  if (seconds === undefined || !(date.getUTCFullYear() <= 9999)) return undefined;
  return `${date.toISOString().slice(0, 19)}${type === 'time' ? '' : micros}Z`;
}
