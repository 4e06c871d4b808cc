/** The time since the start of a StatusCheck or GameDay, as one leader counts it. */

import type { Clock } from '../../../../lib/clock.ts';

export type OwnerClock = {
  /** The start, in milliseconds since the epoch. */
  readonly originMs: number;
  /** Whole milliseconds since the start. */
  nowMs(): number;
  /** The time since this leader created the clock. */
  watchedMs(): number;
};

/**
 * Reads the wall clock only once, so that setting it later has no effect. The clock never starts
 * before `reachedMs`, the progress that an earlier leader has recorded.
 */
export function ownerClock(clock: Clock, startTime: string, reachedMs: number): OwnerClock {
  const originMs = Date.parse(startTime);
  const firstMs = Math.max(reachedMs, clock.nowMs() - originMs);
  const sinceMs = clock.monotonicMs();
  const watchedMs = () => clock.monotonicMs() - sinceMs;
  return { originMs, watchedMs, nowMs: () => Math.floor(firstMs + watchedMs()) };
}
