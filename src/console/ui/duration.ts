/** Durations as kubectl prints them: `45s`, `3m20s`, `5h`, `2d4h`. */

const SECONDS = { y: 365 * 86_400, d: 86_400, h: 3_600, m: 60, s: 1 };

type Unit = keyof typeof SECONDS;

/**
 * Each row has an upper limit in seconds, the unit to use below it, and optionally a finer unit.
 */
const STEPS: readonly (readonly [number, Unit, Unit?])[] = [
  [2 * SECONDS.m, 's'],
  [10 * SECONDS.m, 'm', 's'],
  [3 * SECONDS.h, 'm'],
  [8 * SECONDS.h, 'h', 'm'],
  [2 * SECONDS.d, 'h'],
  [8 * SECONDS.d, 'd', 'h'],
  [2 * SECONDS.y, 'd'],
  [8 * SECONDS.y, 'y', 'd'],
];

/** Formats a duration. A negative one, which a slow browser clock can cause, becomes `0s`. */
export function formatDuration(ms: number): string {
  const seconds = Math.max(0, Math.trunc(ms / 1000));
  const [, unit, finer] = STEPS.find(([limit]) => seconds < limit) ?? [0, 'y'];
  const rest = finer === undefined ? 0 : Math.trunc((seconds % SECONDS[unit]) / SECONDS[finer]);
  return `${Math.trunc(seconds / SECONDS[unit])}${unit}${rest === 0 ? '' : `${rest}${finer}`}`;
}

/**
 * The inverse of `formatDuration`: milliseconds, or undefined for a text of another form. Code for
 * the browser cannot import src/lib/duration.ts, so a test checks that the two agree.
 */
export function parseAge(text: string): number | undefined {
  if (!/^(\d+[ydhms]){1,3}$/.test(text)) return undefined;
  const parts = [...text.matchAll(/(\d+)(\D)/g)];
  return parts.reduce(
    (ms, [, count, unit]) => ms + Number(count) * SECONDS[unit as Unit] * 1000,
    0,
  );
}
