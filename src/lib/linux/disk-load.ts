/**
 * Tells a disk that is overloaded from a disk that hangs. On both, a sync can take minutes. But any
 * pod can overload a disk, and a pod must not impair its node. The kernel's counters show the
 * difference: an overloaded disk has requests all the time, and completes writes, but late.
 */

import { readFileSync, statSync } from 'node:fs';
import { deviceNumber } from './device-number.ts';

/**
 * Begins to measure a load. The returned function tells whether the load was heavy during the
 * `elapsedMs` since then.
 */
export type LoadMeter = () => (elapsedMs: number) => boolean;

type Counters = {
  readonly writes: number;
  readonly writtenBytes: number;
  /** The sum of the durations of all completed writes, including their time in the queue. */
  readonly writingMs: number;
  readonly busyMs: number;
};

/** The unit of /proc/diskstats, whatever the device's sector is. */
const SECTOR_BYTES = 512;
/** An overloaded disk has requests for at least this share of the time. */
const BUSY_SHARE = 0.9;
/** A fast disk can be busy all the time too. But its load does not explain a sync of seconds. */
const WRITE_MS_MIN = 50;
/** A disk that writes less than this hangs, although a request may end now and then. */
const BYTES_PER_SECOND_MIN = 64 * 1024;

/**
 * Returns the meter of the disk that holds `directory`. Any overloaded disk counts if `directory`
 * is undefined, or if its file system has no single device, as with Btrfs and ZFS.
 */
export function diskLoadMeter(directory?: string): LoadMeter {
  // The device is looked up now, because a `stat` may block once the disk hangs.
  const device = directory === undefined ? undefined : deviceNumber(statSync(directory).dev);
  return () => {
    const before = readDiskStats();
    return (elapsedMs) => isOverloaded({ before, after: readDiskStats(), elapsedMs }, device);
  };
}

/** `before` and `after` are texts of /proc/diskstats. `device` is `major:minor`. Pure. */
export function isOverloaded(
  readings: { readonly before: string; readonly after: string; readonly elapsedMs: number },
  device: string | undefined,
): boolean {
  const { elapsedMs } = readings;
  const [before, after] = [parseDiskStats(readings.before), parseDiskStats(readings.after)];
  const devices = device !== undefined && after.has(device) ? [device] : [...after.keys()];
  return devices.some((one) => {
    const [first, last] = [before.get(one), after.get(one)];
    if (first === undefined || last === undefined) return false;
    const bytesPerSecond = ((last.writtenBytes - first.writtenBytes) * 1000) / elapsedMs;
    const isBusy = last.busyMs - first.busyMs >= BUSY_SHARE * elapsedMs;
    const isLate = last.writingMs - first.writingMs >= WRITE_MS_MIN * (last.writes - first.writes);
    return isBusy && isLate && bytesPerSecond >= BYTES_PER_SECOND_MIN;
  });
}

function parseDiskStats(text: string): Map<string, Counters> {
  return new Map(
    text.split('\n').map((line) => {
      const fields = line.trim().split(/ +/).map(Number);
      const {
        0: major,
        1: minor,
        7: writes = 0,
        9: sectors = 0,
        10: writingMs = 0,
        12: busyMs = 0,
      } = fields;
      const counters = { writes, writtenBytes: sectors * SECTOR_BYTES, writingMs, busyMs };
      return [`${major}:${minor}`, counters];
    }),
  );
}

/**
 * The call is synchronous, so that it does not queue behind calls to a hung disk. Without the file,
 * or without a free file descriptor, no disk counts as overloaded.
 */
function readDiskStats(): string {
  try {
    return readFileSync('/proc/diskstats', 'utf8');
  } catch {
    return '';
  }
}
