/** Timestamps and durations, in nanoseconds. */

import { parseDurationNanos } from '../../../lib/duration.ts';
import { spend } from '../../../lib/event-loop/work-budget.ts';
import { hasFormat } from '../../patterns/formats.ts';
import { DURATION, TIMESTAMP } from '../types.ts';
import { checkedInt, fail, fitsInt, NO_OVERLOAD, Opaque } from '../values.ts';
import { failToConvert, quote } from './conversions.ts';
import { type Overload, overload, spendParsing } from './overload.ts';

const MILLISECOND = 1_000_000n;
const SECOND = 1_000n * MILLISECOND;
const MINUTE = 60n * SECOND;
const HOUR = 60n * MINUTE;
/** The valid range of timestamps, which is the years 1 to 9999, in nanoseconds since 1970. */
export const FIRST_INSTANT = -62_135_596_800n * SECOND;
const END_INSTANT = 253_402_300_800n * SECOND;
const DAY_MS = 86_400_000;

/** The work charged to the event loop's work budget for using a time zone, since ICU is slow. */
const STEPS_PER_ZONE = 1_000;
const CACHED_ZONES_MAX = 32;
const zones = new Map<string, Intl.DateTimeFormat>();

export class Duration extends Opaque {
  readonly type = DURATION;
  readonly key: bigint;
  constructor(nanos: bigint) {
    super();
    this.key = checkedInt(nanos);
  }
  override toString(): string {
    const nanos = this.key < 0n ? -this.key : this.key;
    return `${this.key < 0n ? '-' : ''}${nanos / SECOND}${fractionOf(nanos)}s`;
  }
}

class Timestamp extends Opaque {
  readonly type = TIMESTAMP;
  readonly key: bigint;
  /** `Z` or an offset such as `+02:00`. It affects only how the timestamp is printed. */
  readonly zone: string;
  constructor(nanos: bigint, zone = 'Z') {
    super();
    this.key = nanos >= FIRST_INSTANT && nanos < END_INSTANT ? nanos : fail('timestamp overflow');
    this.zone = zone;
  }
  /** Whole units since 1970, rounded down. */
  count(unit: bigint): bigint {
    return (this.key - FIRST_INSTANT) / unit + FIRST_INSTANT / unit;
  }
  /** A Date whose UTC fields show the time in `zone`. */
  clockIn(zone: string): Date {
    const ms = Number(this.count(MILLISECOND));
    return new Date(ms + offsetMs(zone, ms));
  }
  override toString(): string {
    const clock = this.clockIn(this.zone === 'Z' ? '' : this.zone).toISOString();
    return clock.slice(0, -5) + fractionOf(this.key - FIRST_INSTANT) + this.zone;
  }
}

/** Declares the conversions, operators and methods of timestamps and durations. */
export function timeFunctions(): Overload[] {
  const later = (time: Timestamp, by: Duration) => new Timestamp(time.key + by.key, time.zone);
  const difference = (a: { key: bigint }, b: { key: bigint }) => new Duration(a.key - b.key);
  const units = { Hours: HOUR, Minutes: MINUTE, Seconds: SECOND, Milliseconds: MILLISECOND };
  const fields: Record<string, (clock: Date) => number> = {
    FullYear: (clock) => clock.getUTCFullYear(),
    Month: (clock) => clock.getUTCMonth(),
    DayOfYear: (clock) => (clock.getTime() - new Date(clock).setUTCMonth(0, 1)) / DAY_MS,
    DayOfMonth: (clock) => clock.getUTCDate() - 1,
    Date: (clock) => clock.getUTCDate(),
    DayOfWeek: (clock) => clock.getUTCDay(),
    Hours: (clock) => clock.getUTCHours(),
    Minutes: (clock) => clock.getUTCMinutes(),
    Seconds: (clock) => clock.getUTCSeconds(),
    Milliseconds: (clock) => clock.getUTCMilliseconds(),
  };
  return [
    overload('timestamp(string): timestamp', parseTimestamp),
    overload('timestamp(int): timestamp', (seconds: bigint) => new Timestamp(seconds * SECOND)),
    overload('duration(string): duration', parseDuration),
    // Upstream declares this one without implementing it.
    overload('duration(int): duration', () => fail(NO_OVERLOAD)),
    overload('int(timestamp): int', (time: Timestamp) => time.count(SECOND)),
    overload('int(duration): int', ({ key }: Duration) => key),
    overload(
      '_+_(duration, duration): duration',
      (a: Duration, b: Duration) => new Duration(a.key + b.key),
    ),
    overload('_+_(timestamp, duration): timestamp', later),
    overload('_+_(duration, timestamp): timestamp', (by: Duration, time: Timestamp) =>
      later(time, by),
    ),
    overload('_-_(timestamp, duration): timestamp', (time: Timestamp, by: Duration) =>
      later(time, new Duration(-by.key)),
    ),
    overload('_-_(duration, duration): duration', difference),
    overload('_-_(timestamp, timestamp): duration', difference),
    ...Object.entries(units).map(([name, unit]) =>
      overload(`.get${name}(duration): int`, ({ key }: Duration) => key / unit),
    ),
    ...Object.entries(fields).flatMap(([name, read]) => {
      const get = (time: Timestamp, zone = '') => BigInt(read(time.clockIn(zone)));
      return [
        overload(`.get${name}(timestamp): int`, get),
        overload(`.get${name}(timestamp, string): int`, get),
      ];
    }),
  ];
}

/** Parses RFC 3339. Throws Failure. */
export function parseTimestamp(text: string): Opaque {
  const [, clock, fraction = '', zone = ''] = /^(.{10}T.{8})(?:\.(\d+))?(Z|.{6})$/.exec(text) ?? [];
  const ms = hasFormat(text, 'date-time') ? Date.parse(`${clock}${zone}`) : Number.NaN;
  if (Number.isNaN(ms)) failToConvert(TIMESTAMP);
  const nanos = BigInt(ms) * MILLISECOND + BigInt(fraction.slice(0, 9).padEnd(9, '0'));
  return new Timestamp(nanos, zone.endsWith('00:00') ? 'Z' : zone);
}

/** Parses Go's notation: `1h30m`. */
function parseDuration(text: string): Duration {
  spendParsing(text);
  const nanos = parseDurationNanos(text, 'go');
  return typeof nanos === 'bigint' && fitsInt(nanos)
    ? new Duration(nanos)
    : failToConvert(DURATION);
}

function fractionOf(nanos: bigint): string {
  return `.${String(nanos % SECOND).padStart(9, '0')}`.replace(/\.?0*$/, '');
}

/**
 * Returns a zone's offset from UTC at the time `ms`. `zone` is a fixed offset such as `-08:00`, or
 * a name from the IANA database.
 */
function offsetMs(zone: string, ms: number): number {
  if (zone === '' || zone === 'UTC') return 0;
  spendParsing(zone);
  const offset = zone.includes(':') ? zone : zoneFormat(zone).format(ms).split('GMT')[1] || '0';
  const [hours = 0, minutes = 0, seconds = 0] = offset.split(':').map((part) => {
    if (!/^[+-]?\d{1,4}$/.test(part)) fail(`strconv.Atoi: parsing ${quote(part)}: invalid syntax`);
    return Math.abs(Number(part));
  });
  return (offset.startsWith('-') ? -1_000 : 1_000) * (hours * 3_600 + minutes * 60 + seconds);
}

function zoneFormat(timeZone: string): Intl.DateTimeFormat {
  spend(STEPS_PER_ZONE);
  if (zones.size > CACHED_ZONES_MAX) zones.clear();
  try {
    const format =
      zones.get(timeZone) ??
      new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' });
    zones.set(timeZone, format);
    return format;
  } catch {
    return fail(`unknown time zone ${timeZone}`);
  }
}
