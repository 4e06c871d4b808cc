/**
 * Converts a timeline's time bounds between their forms in the URL and in the input fields. Pure.
 */

import { parseAge } from '../../../console/ui/duration.ts';

/** RFC 3339. Without `untilTime` it reaches to the present. */
export type Period = { readonly sinceTime: string; readonly untilTime?: string };

export const DEFAULT_SINCE = '24h';

const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z$/;
const LOCAL = /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d(?::\d\d)?))?$/;

/** Each bound is a duration before now, or RFC 3339. Returns an error message for bad bounds. */
export function periodOf(since: string, until: string, nowMs: number): Period | string {
  const [sinceTime, untilTime] = [timeOf(since, nowMs), timeOf(until, nowMs)];
  const expected = 'is no time. Write 12h for 12 hours ago, or 2027-01-05 03:00.';
  if (sinceTime === undefined) return `From: "${since}" ${expected}`;
  if (until === '') return { sinceTime };
  if (untilTime === undefined) return `To: "${until}" ${expected}`;
  if (Date.parse(untilTime) < Date.parse(sinceTime)) return 'From is later than To.';
  return { sinceTime, untilTime };
}

/** Converts a bound from the URL for its input field. A time is shown in the browser's zone. */
export function toField(bound: string): string {
  const ms = RFC_3339.test(bound) ? Date.parse(bound) : Number.NaN;
  return Number.isNaN(ms) ? bound : localTime(ms).slice(0, 19);
}

/**
 * Converts an input field's text for the URL. A local time becomes UTC, so that a link means the
 * same in other time zones.
 */
export function fromField(text: string): string {
  const [, day, time = '00:00'] = LOCAL.exec(text.trim()) ?? [];
  const ms = day === undefined ? Number.NaN : Date.parse(`${day}T${time}`);
  return Number.isNaN(ms) ? text.trim() : new Date(ms).toISOString();
}

/** `2027-01-05 03:00:00.250`, in the browser's zone. */
export function localTime(ms: number): string {
  const shifted = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  return shifted.toISOString().slice(0, 23).replace('T', ' ');
}

function timeOf(bound: string, nowMs: number): string | undefined {
  const agoMs = parseAge(bound);
  if (agoMs !== undefined) return new Date(Math.max(0, nowMs - agoMs)).toISOString();
  return RFC_3339.test(bound) && !Number.isNaN(Date.parse(bound)) ? bound : undefined;
}
