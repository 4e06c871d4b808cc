/** Chooses a Bundle's round, which orders its assignments. See "Sequences" in README.md. Pure. */

/**
 * A round that a site reports is ignored if it is further ahead of the clock than this. Otherwise
 * one site could report a huge round, and leave no higher number to use.
 */
const SKEW_SECONDS_MAX = 86_400;

/**
 * Returns the round for a change that a person has made. It is higher than the hub's `last` round,
 * the current time in seconds, and the rounds that sites report.
 */
export function nextRound(last: number, reported: Iterable<number>, nowMs: number): number {
  const now = Math.floor(nowMs / 1000);
  let highest = Math.max(last, now);
  for (const round of reported)
    if (round <= now + SKEW_SECONDS_MAX) highest = Math.max(highest, round);
  return highest + 1;
}
