/**
 * Parses the five fields of a cron schedule with upstream's grammar. `0/15` means every 15 starting
 * at 0, and a list may repeat numbers. The letters for last, nearest and nth day (`L`, `W`, `#`)
 * are not supported.
 */

type Bounds = { readonly min: number; readonly max: number; readonly names?: readonly string[] };

const MONTHS = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ');
const WEEKDAYS = 'sun mon tue wed thu fri sat'.split(' ');
const SECONDS: Bounds = { min: 0, max: 59 };
const BOUNDS: readonly Bounds[] = [
  { min: 0, max: 59 },
  { min: 0, max: 23 },
  { min: 1, max: 31 },
  { min: 1, max: 12, names: MONTHS },
  { min: 0, max: 6, names: WEEKDAYS },
];
/**
 * The value of `*`. It differs from a list of all numbers: if day of month and day of week are both
 * restricted, either one matches.
 */
const ANY: readonly number[] = [];

/**
 * Parses minute, hour, day of month, month and day of week, each into `*` or a list of numbers;
 * returns an error message for malformed text. With `allowsSeconds`, the second may come first.
 */
export function readFields(text: string, allowsSeconds = false): readonly string[] | string {
  const given = text.split(/\s+/);
  const all = allowsSeconds && given.length > BOUNDS.length ? [SECONDS, ...BOUNDS] : BOUNDS;
  if (given.length !== all.length) {
    return `expected ${allowsSeconds ? '5 to 6' : 'exactly 5'} fields, found ${given.length}: [${given.join(' ')}]`;
  }
  const fields: string[] = [];
  for (const [index, bounds] of all.entries()) {
    const numbers = readField(given[index] ?? '', bounds);
    if (typeof numbers === 'string') return numbers;
    fields.push(numbers === ANY ? '*' : numbers.join(','));
  }
  return fields;
}

function readField(field: string, bounds: Bounds): readonly number[] | string {
  const parts = field.split(',').filter((part) => part !== '');
  // A field with only commas has no numbers and would never match. Parse the whole field as one
  // part, so that it is reported as an error.
  const read = (parts.length === 0 ? [field] : parts).map((part) => readPart(part, bounds));
  const problem = read.find((numbers) => typeof numbers === 'string');
  if (problem !== undefined) return problem;
  return read.includes(ANY) ? ANY : read.flat().filter((value) => typeof value === 'number');
}

/** The numbers of `5`, `1-5` or `*`, each with an optional step. */
function readPart(part: string, { min, max, names }: Bounds): readonly number[] | string {
  const [range = '', stepText, ...slashes] = part.split('/');
  const [low = '', high, ...hyphens] = range.split('-');
  const isAny = low === '*' || low === '?';
  const first = isAny ? min : numberOf(low, min, names);
  if (typeof first === 'string') return first;
  if (!isAny && hyphens.length > 0) return `too many hyphens: ${part}`;
  const named = isAny ? max : high === undefined ? first : numberOf(high, min, names);
  if (typeof named === 'string') return named;
  if (slashes.length > 0) return `too many slashes: ${part}`;
  const step = stepText === undefined ? 1 : numberOf(stepText);
  if (typeof step === 'string') return step;
  const last = stepText !== undefined && high === undefined ? max : named;
  if (first < min) return `beginning of range (${first}) below minimum (${min}): ${part}`;
  if (last > max) return `end of range (${last}) above maximum (${max}): ${part}`;
  if (first > last) return `beginning of range (${first}) beyond end of range (${last}): ${part}`;
  if (step === 0) return `step of range should be a positive number: ${part}`;
  if (isAny && step === 1) return ANY;
  const count = Math.floor((last - first) / step) + 1;
  return Array.from({ length: count }, (_, index) => first + index * step);
}

/**
 * Parses a number, or one of `names`, whose first entry has the value `min`. Returns an error
 * message for other text.
 */
function numberOf(text: string, min = 0, names: readonly string[] = []): number | string {
  const place = names.indexOf(text.toLowerCase());
  if (place >= 0) return min + place;
  if (/^\+?\d+$/.test(text)) return Number(text);
  return `failed to parse int from ${text}: strconv.Atoi: parsing ${JSON.stringify(text)}: invalid syntax`;
}
