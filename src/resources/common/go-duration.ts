/** Durations as Go writes them, in schedules and chaos experiments. */

/** Units of durations, in milliseconds. */
const UNITS: ReadonlyMap<string, number> = new Map([
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1_000],
  ['ms', 1],
  ['us', 1e-3],
  // Go accepts both the micro sign and the Greek letter mu.
  ['\u00b5s', 1e-3],
  ['\u03bcs', 1e-3],
  ['ns', 1e-6],
]);

/** Parses a Go duration (`1h30m`, `1.5h`); returns an error message for malformed text. */
export function goDurationMs(text: string): number | string {
  if (/^[+-]?0$/.test(text)) return 0;
  const quoted = JSON.stringify(text);
  let ms = /^[+-]?[\d.]/.test(text) ? 0 : Number.NaN;
  for (const [, amount, unit = ''] of text.matchAll(/([\d.]+)([^\d.]*)/g)) {
    const unitMs = UNITS.get(unit);
    if (unit === '') return `time: missing unit in duration ${quoted}`;
    if (unitMs === undefined) return `time: unknown unit "${unit}" in duration ${quoted}`;
    ms += Number(amount) * unitMs;
  }
  if (Number.isNaN(ms)) return `time: invalid duration ${quoted}`;
  return text.startsWith('-') ? -ms : ms;
}
