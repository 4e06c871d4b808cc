/** Small damage to whatever a client may send: values, texts, paths and queries. */

/** Draws an integer below its argument. */
export type Draw = (below: number) => number;

export const pick = <T>(draw: Draw, from: readonly T[]): T => {
  const one = from[draw(from.length)];
  if (one === undefined) throw new Error('nothing to pick from');
  return one;
};

/** Values that have broken a parser, a comparison or a sum somewhere before. */
const HOSTILE: readonly unknown[] = [
  null,
  '',
  ' ',
  0,
  -1,
  1.5,
  2 ** 31,
  2 ** 53,
  1e300,
  true,
  [],
  {},
  [null],
  [[]],
  '__proto__',
  'constructor',
  '\u0000',
  '\ud800',
  '😀',
  'a/b/c',
  '../..',
  '%',
  'x'.repeat(300),
  '1Gi',
  '-5m',
  '1e9999',
  '100%',
  '2026-01-01T00:00:00Z',
  '9999-99-99T99:99:99Z',
  '::1',
  '10.0.0.0/33',
  { matchExpressions: [{ key: 'a', operator: 'In' }] },
  { a: { b: { c: {} } } },
];

type Location = { readonly holder: Record<string, unknown>; readonly key: string };

function placesOf(value: unknown, found: Location[] = []): Location[] {
  if (typeof value !== 'object' || value === null) return found;
  const holder = value as Record<string, unknown>;
  for (const key of Object.keys(holder)) {
    found.push({ holder, key });
    placesOf(holder[key], found);
  }
  return found;
}

/** Changes one place of the tree `value`, in place. */
export function damageValue(draw: Draw, value: object): void {
  const places = placesOf(value);
  if (places.length === 0) return;
  const { holder, key } = pick(draw, places);
  const other = pick(draw, places);
  const present = holder[key];
  switch (draw(6)) {
    case 0:
      delete holder[key];
      break;
    case 1:
      holder[key] = structuredClone(other.holder[other.key]);
      break;
    case 2:
      if (Array.isArray(holder)) holder.push(structuredClone(present));
      else holder[`${key}${pick(draw, ['x', '', 's', '/'])}`] = structuredClone(present);
      break;
    case 3:
      holder[key] = [present];
      break;
    default:
      holder[key] = structuredClone(pick(draw, HOSTILE));
  }
}

const SCRAPS = [
  '',
  '{',
  '}',
  '[',
  '"',
  ',',
  ':',
  '\\',
  '\u0000',
  '%',
  '/',
  '~1',
  '\n',
  'null',
  '1',
];

/** Cuts, repeats or replaces a short stretch of `text`. */
export function damageText(draw: Draw, text: string): string {
  const at = draw(text.length + 1);
  const end = Math.min(text.length, at + draw(8));
  const inner = draw(4) === 0 ? text.slice(at, end).repeat(2) : pick(draw, SCRAPS);
  return text.slice(0, at) + inner + text.slice(end);
}
