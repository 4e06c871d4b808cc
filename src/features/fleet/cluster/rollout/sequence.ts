/** The order of a site's assignments. See README.md. Pure. */

/** A site's round is believed up to this far ahead of the clock, so that none can exhaust them. */
const SKEW_SECONDS_MAX = 86_400;

/** The round for a person's change: after the hub's `last` one, and after those that sites report. */
export function nextRound(last: number, reported: Iterable<number>, nowMs: number): number {
  const now = Math.floor(nowMs / 1000);
  let highest = Math.max(last, now);
  for (const round of reported)
    if (round <= now + SKEW_SECONDS_MAX) highest = Math.max(highest, round);
  return highest + 1;
}
