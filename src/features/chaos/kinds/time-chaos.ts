/** TimeChaos: shifts the clocks that a container's processes read. */

import { invalid, notSupported } from '../../../resources/common/field-errors.ts';
import { chaosDurationMs } from './duration.ts';
import type { SpecRules } from './rules.ts';
import type { TimeChaosSpec } from './schemas/pod-faults.ts';

/** The index of each name is its Linux clock id. */
const CLOCKS = [
  'CLOCK_REALTIME',
  'CLOCK_MONOTONIC',
  'CLOCK_PROCESS_CPUTIME_ID',
  'CLOCK_THREAD_CPUTIME_ID',
  'CLOCK_MONOTONIC_RAW',
  'CLOCK_REALTIME_COARSE',
  'CLOCK_MONOTONIC_COARSE',
  'CLOCK_BOOTTIME',
  'CLOCK_REALTIME_ALARM',
  'CLOCK_BOOTTIME_ALARM',
];

export const timeChaosRules: SpecRules<TimeChaosSpec> = {
  validate({ timeOffset, clockIds = [] }, field) {
    const errors = clockIds.flatMap((id, index) =>
      CLOCKS.includes(id) ? [] : [notSupported(`${field}.clockIds[${index}]`, id, CLOCKS)],
    );
    if (chaosDurationMs(timeOffset)) return errors;
    const remedy = 'must be a duration other than zero, such as -10m or 24h';
    return [invalid(`${field}.timeOffset`, timeOffset, remedy), ...errors];
  },
};

/**
 * Converts a valid spec into the clock ids and an offset in seconds and nanoseconds. As in a
 * timespec, the nanoseconds are never negative.
 */
export function timeFaultOf({ timeOffset, clockIds = [] }: TimeChaosSpec) {
  const offsetMs = chaosDurationMs(timeOffset) ?? 0;
  const seconds = Math.floor(offsetMs / 1000);
  const nanoseconds = Math.min(Math.round((offsetMs - seconds * 1000) * 1e6), 999_999_999);
  const clocks = clockIds.length === 0 ? [0] : clockIds.map((id) => CLOCKS.indexOf(id));
  return { seconds, nanoseconds, clocks };
}
