/**
 * The order of a merged list: that of the patch, with items that it does not name kept in their
 * places.
 */

import { isRecord } from '../../lib/is-record.ts';
import { identityOf, sameJson } from '../../resources/common/equality.ts';
import { badRequest } from '../status.ts';

/** The identity of items: a merge key, or the whole scalar. */
export type Identity = { readonly mergeKey: string | undefined };

export type Orders = Identity & {
  /** The items in the patch, in its order. */
  readonly wanted: readonly unknown[];
  /** The list before the merge. */
  readonly before: readonly unknown[];
};

/**
 * Sorts `items`. Those that the patch does not name keep their relative order, and precede a named
 * item only if they did so before.
 */
export function orderElements(
  items: readonly unknown[],
  { wanted, before, mergeKey }: Orders,
): unknown[] {
  const textOf = (item: unknown): string => identityOf(idOf(item, mergeKey));
  const [ranks, places] = [firstPlaces(wanted.map(textOf)), firstPlaces(before.map(textOf))];
  const known = items.map((item): Placed => {
    const text = textOf(item);
    return { item, rank: ranks.get(text) ?? -1, place: places.get(text) ?? -1 };
  });
  const named = known.filter(({ rank }) => rank >= 0).sort((a, b) => a.rank - b.rank);
  const others = known.filter(({ rank }) => rank < 0).sort((a, b) => a.place - b.place);
  const result: unknown[] = [];
  let next = 0;
  for (const { item, place } of named) {
    for (let other = others[next]; other !== undefined && other.place < place; ) {
      result.push(other.item);
      other = others[++next];
    }
    result.push(item);
  }
  return [...result, ...others.slice(next).map(({ item }) => item)];
}

/** The index of an item in the patch, and in the old list; -1 if absent. */
type Placed = { readonly item: unknown; readonly rank: number; readonly place: number };

function firstPlaces(texts: readonly string[]): ReadonlyMap<string, number> {
  const places = new Map<string, number>();
  texts.forEach((text, index) => void (places.has(text) || places.set(text, index)));
  return places;
}

/** Throws 400 unless the items of a patch follow `order` ($setElementOrder). */
export function requireOrder(
  items: readonly unknown[],
  order: readonly unknown[],
  { mergeKey }: Identity,
): void {
  const ids = order.map((item) => idOf(item, mergeKey));
  const isKept = (item: unknown) => !(isRecord(item) && item['$patch'] === 'delete');
  let from = 0;
  for (const item of items.filter(isKept)) {
    const at = ids.findIndex((id, index) => index >= from && sameJson(id, idOf(item, mergeKey)));
    if (at < 0) {
      throw badRequest(
        `The order in patch list:\n${goText(items)}\n doesn't match $setElementOrder list:\n${goText(order)}\n`,
      );
    }
    from = at + 1;
  }
}

/** The identity of an item. Throws 400 if its merge key is missing. */
export function idOf(item: unknown, mergeKey: string | undefined): unknown {
  if (mergeKey === undefined || !isRecord(item)) return item;
  const id = item[mergeKey];
  if (id !== undefined) return id;
  throw badRequest(`map: ${goText(item)} does not contain declared merge key: ${mergeKey}`);
}

/** JSON values as Go's `%v` prints them, for some of upstream's messages: `map[image:i name:x]`. */
export function goText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(goText).join(' ')}]`;
  if (!isRecord(value)) return value === null ? '<nil>' : String(value);
  const names = Object.keys(value).sort();
  return `map[${names.map((name) => `${name}:${goText(value[name])}`).join(' ')}]`;
}
