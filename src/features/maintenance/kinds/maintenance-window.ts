/** The hours of the week in which work on a node may begin. Pure. */

import type { Infer } from '../../../lib/schema.ts';
import { isClockSet } from '../../../lib/unset-clock.ts';
import {
  about,
  checked,
  choice,
  list,
  object,
  rule,
  text,
} from '../../../resources/declared/schema.ts';

export type MaintenanceWindow = Infer<typeof WINDOW_SCHEMA>;

const DAYS = ['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun'];
const TIME = checked(
  text(0, 32),
  rule(
    'must be a time of day such as "02:00" or "23:30"',
    "self.matches('^([01][0-9]|2[0-3]):[0-5][0-9]$')",
  ),
);

export const WINDOW_SCHEMA = about(
  'The maintenance window: the hours of the week in which the upgrade or reboot of a node may begin. Default: at any time.',
  object({
    days: about(
      'The days of the week on which the maintenance window opens. Default: every day.',
      list(choice(...DAYS), 7, 1),
    ),
    'start!': about(
      'The time of day at which the maintenance window opens, such as "02:00".',
      TIME,
    ),
    'end!': about(
      'The time of day at which the maintenance window closes, such as "04:00". If this is not later than the start, the window closes on the next day.',
      TIME,
    ),
    timeZone: checked(
      about(
        "The time zone of the maintenance window's days and times, such as Europe/Berlin. Default: UTC.",
        text(1, 64, '^[A-Za-z][A-Za-z0-9/_+-]*$'),
      ),
      rule(
        'must be a time zone such as Europe/Berlin',
        "self != 'Local' && timestamp('2026-01-01T00:00:00Z').getHours(self) >= 0",
      ),
    ),
  }),
);

/** True without a window. A window is closed while the clock has not been set. */
export function isWindowOpen(window: MaintenanceWindow | undefined, nowMs: number): boolean {
  if (window === undefined) return true;
  if (!isClockSet(nowMs)) return false;
  const { days = DAYS, start, end, timeZone = 'UTC' } = window;
  const parts = new Intl.DateTimeFormat('en-US', {
    timeZone,
    weekday: 'short',
    hour: '2-digit',
    minute: '2-digit',
    hourCycle: 'h23',
  }).formatToParts(nowMs);
  const part = (name: string): string => parts.find(({ type }) => type === name)?.value ?? '';
  const [today, time] = [part('weekday'), `${part('hour')}:${part('minute')}`];
  if (time >= start) return days.includes(today) && (time < end || end <= start);
  const yesterday = DAYS.at(DAYS.indexOf(today) - 1) ?? '';
  return end <= start && time < end && days.includes(yesterday);
}

/** Such as `Sat, Sun 02:00-04:00 UTC`. */
export function describeWindow({ days, start, end, timeZone = 'UTC' }: MaintenanceWindow): string {
  return `${days?.join(', ') ?? 'daily'} ${start}-${end} ${timeZone}`;
}
