/**
 * Schedules of CronJobs: five fields, a macro (`@daily`) or an interval (`@every 90m`). The fields
 * are parsed here (schedule-fields.ts), since dialects of cron differ; croner computes the times.
 */

import { Cron } from 'croner';
import { goDurationMs } from '../../lib/duration.ts';
import { readFields } from './schedule-fields.ts';

/** Times are in milliseconds since the epoch. */
export type Schedule = {
  /** The first time after `afterMs`; undefined if there is none. */
  next(afterMs: number): number | undefined;
  /** The last time after `afterMs` and not after `nowMs`; undefined if there is none. */
  latest(afterMs: number, nowMs: number): number | undefined;
};

const NAMES = /^@(yearly|annually|monthly|weekly|daily|midnight|hourly)$/;
const INTERVAL = '@every ';
/** Parsed schedules are cached: there are few, and controllers read them often. */
const CACHED_MAX = 1_000;

const cache = new Map<string, Schedule | string>();

/**
 * Parses a schedule; returns an error message for malformed text. `timeZone` is a name that the
 * runtime knows; default UTC. With `allowsSeconds`, a sixth field may come first.
 */
export function parseSchedule(
  text: string,
  timeZone = 'UTC',
  { allowsSeconds = false } = {},
): Schedule | string {
  const key = `${allowsSeconds} ${timeZone} ${text}`;
  const known = cache.get(key);
  if (known !== undefined) return known;
  if (cache.size >= CACHED_MAX) cache.clear();
  const schedule = read(text.trim(), timeZone, allowsSeconds);
  cache.set(key, schedule);
  return schedule;
}

function read(text: string, timeZone: string, allowsSeconds: boolean): Schedule | string {
  if (text.startsWith(INTERVAL)) {
    const everyMs = goDurationMs(text.slice(INTERVAL.length));
    if (typeof everyMs === 'string') return `failed to parse duration ${text}: ${everyMs}`;
    // Schedules have a resolution of one second.
    return everyInterval(Math.max(1, Math.floor(everyMs / 1000)) * 1000);
  }
  if (text.startsWith('@')) {
    return NAMES.test(text) ? byCalendar(text, timeZone) : `unrecognized descriptor: ${text}`;
  }
  const fields = readFields(text, allowsSeconds);
  return typeof fields === 'string' ? fields : byCalendar(fields.join(' '), timeZone);
}

function byCalendar(pattern: string, timeZone: string): Schedule {
  const cron = new Cron(pattern, {
    mode: pattern.split(' ').length === 6 ? '6-part' : '5-part',
    timezone: timeZone,
  });
  return {
    next: (afterMs) => cron.nextRun(new Date(afterMs))?.getTime(),
    latest: (afterMs, nowMs) => {
      // croner excludes the reference time itself.
      const [last] = cron.previousRuns(1, new Date(nowMs + 1000));
      const lastMs = last?.getTime();
      return lastMs !== undefined && lastMs > afterMs && lastMs <= nowMs ? lastMs : undefined;
    },
  };
}

function everyInterval(everyMs: number): Schedule {
  return {
    next: (afterMs) => afterMs + everyMs,
    latest: (afterMs, nowMs) => {
      const count = Math.floor((nowMs - afterMs) / everyMs);
      return count < 1 ? undefined : afterMs + count * everyMs;
    },
  };
}

/** True if the runtime knows the time zone. */
export function isZone(timeZone: string): boolean {
  try {
    new Intl.DateTimeFormat('en', { timeZone });
    return true;
  } catch {
    return false;
  }
}
