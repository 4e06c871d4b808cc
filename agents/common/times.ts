/** Parses timestamps of API objects, and tolerates a clock that was wrong. */

import { isClockSet } from '../../src/lib/unset-clock.ts';
import type { KubeObject } from '../../src/resources/types.ts';

/** Clocks of nodes differ by less than this. */
const CLOCK_SKEW_MS_MAX = 60_000;
/** Most future timestamps that are remembered; the oldest are dropped. */
const NOTICED_MAX = 10_000;

const noticed = new Map<string, number>();

/**
 * Parses a timestamp of `object` to milliseconds since the epoch; NaN if it is invalid. One in the
 * future counts as the moment at which it was first seen: otherwise a timeout would wait until the
 * present has caught up with a clock that was ahead.
 */
export function sinceMs(
  object: Pick<KubeObject, 'metadata'>,
  stamp: string | null | undefined,
  nowMs: number,
): number {
  return pastMs(object, Date.parse(stamp ?? ''), nowMs);
}

/** Like `sinceMs`, for a time that is already in milliseconds. */
export function pastMs(object: Pick<KubeObject, 'metadata'>, ms: number, nowMs: number): number {
  return ms > nowMs + CLOCK_SKEW_MS_MAX ? noticedMs(object, ms, nowMs) : ms;
}

/**
 * Like `sinceMs`, for the start of a deadline after which something fails. A timestamp from a clock
 * that had not been set yet also counts as the moment at which it was first seen. Otherwise setting
 * the clock would use up the deadline.
 */
export function deadlineStartMs(
  object: Pick<KubeObject, 'metadata'>,
  stamp: string | null | undefined,
  nowMs: number,
): number {
  const ms = Date.parse(stamp ?? '');
  const wasUnset = !Number.isNaN(ms) && !isClockSet(ms) && isClockSet(nowMs);
  return wasUnset ? noticedMs(object, ms, nowMs) : pastMs(object, ms, nowMs);
}

function noticedMs({ metadata }: Pick<KubeObject, 'metadata'>, ms: number, nowMs: number): number {
  const key = `${metadata.uid} ${ms}`;
  const known = noticed.get(key);
  // Reuse the remembered moment unless the clock has been set again since then.
  if (known !== undefined && known <= nowMs && isClockSet(known) === isClockSet(nowMs))
    return known;
  noticed.delete(key);
  const [oldest] = noticed.keys();
  if (oldest !== undefined && noticed.size >= NOTICED_MAX) noticed.delete(oldest);
  noticed.set(key, nowMs);
  return nowMs;
}
