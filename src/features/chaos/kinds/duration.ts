/** The durations of experiments, in Go's syntax. */

import { goDurationMs } from '../../../lib/duration.ts';
import { invalid } from '../../../resources/common/field-errors.ts';
import type { FieldError } from '../../../resources/types.ts';

/** The limit of Go's `time.Duration`, which counts nanoseconds in a signed 64-bit integer. */
const DURATION_MS_MAX = 2 ** 63 / 1e6;

/** Parses `300ms`, `1h30m`, `-1.5h` or `0` into milliseconds; undefined if it is malformed. */
export function chaosDurationMs(text: string): number | undefined {
  const ms = goDurationMs(text);
  return typeof ms === 'number' && Math.abs(ms) < DURATION_MS_MAX ? ms : undefined;
}

/** A duration may be absent. If it is present, it must be well-formed and positive. */
export function validateDuration(text: string | undefined, field: string): FieldError[] {
  if (text === undefined || (chaosDurationMs(text) ?? 0) > 0) return [];
  return [invalid(field, text, 'must be a positive duration, such as 500ms, 30s or 1h30m')];
}
