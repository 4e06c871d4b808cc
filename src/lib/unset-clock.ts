/**
 * A machine without a clock battery starts in 1970, or on the day its system was built, until it
 * learns the time. Whatever it issues or timestamps meanwhile must stay valid when the clock then
 * jumps forward.
 */

/** Earlier than Skein's first release: a clock that shows less has not been set. */
const CLOCK_SET_FROM_MS = Date.UTC(2026, 0, 1);

/** False for a wall time, in milliseconds since the epoch, that cannot be right. */
export const isClockSet = (wallMs: number): boolean => wallMs >= CLOCK_SET_FROM_MS;

/** A lifetime long enough to reach beyond the present from any unset clock. */
export const OUTLASTING_MS = 100 * 365 * 86_400_000;
