/** Settings for the snapshots that a replica keeps of the cluster's state. */

import { parseDurationMs } from '../lib/duration.ts';
import { byDefault, duration, expected, onOrOff, orEmpty, path, whole } from './setting-readers.ts';

const INTERVAL_MS_MIN = 10_000;

/** By their YAML keys, as in SETTINGS. */
export const SNAPSHOT_SETTINGS = {
  snapshots: {
    describe: "on: a replica keeps snapshots of the cluster's state; off: only on request",
    ...byDefault('on'),
    read: onOrOff,
  },
  snapshotInterval: {
    describe: "time between two snapshots of the cluster's state",
    ...byDefault('12h'),
    read: (value: unknown): string =>
      (parseDurationMs(duration(value)) ?? 0) >= INTERVAL_MS_MIN
        ? duration(value)
        : expected('at least 10s; --snapshots off takes none'),
  },
  snapshotRetention: {
    describe: 'number of snapshots that this replica keeps',
    ...byDefault(5),
    read: whole(1, 1000),
  },
  /** Empty: in the data directory. */
  snapshotDir: {
    describe: "folder in which this node keeps its snapshots of the cluster's state",
    shownDefault: 'snapshots in the data directory',
    fallback: () => '',
    read: orEmpty(path),
  },
} as const;

const REGULAR_SCHEDULES: readonly (readonly [cron: RegExp, interval: string])[] = [
  [/^\*\/([1-9]\d*) \* \* \* \*$/, '$1m'],
  [/^(\d+ \* \* \* \*|@hourly)$/, '1h'],
  [/^\d+ \*\/([1-9]\d*) \* \* \*$/, '$1h'],
  [/^(\d+ \d+ \* \* \*|@daily|@midnight)$/, '24h'],
  [/^(\d+ \d+ \* \* \w+|@weekly)$/, '168h'],
  [/^@every (\S+)$/, '$1'],
];

/** Converts k3s's cron schedule for snapshots to an interval. Undefined if it is irregular. */
export function intervalOfCron(schedule: string): string | undefined {
  const found = REGULAR_SCHEDULES.find(([cron]) => cron.test(schedule));
  return found && schedule.replace(...found);
}
