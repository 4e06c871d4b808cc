/** An index of items by their Name (a host or path), which finds the items that a name overlaps. */

import { widerHosts } from '../precedence.ts';
import { formatName, hostName, type Name } from './names.ts';

type Named = { readonly name: Name };

/** No lookup scans all names, since tenants control both the number of names and of lookups. */
export class NameIndex<T extends Named> {
  /** By `formatName`. */
  readonly #byName = new Map<string, T>();
  readonly #pathsByValue = new Map<string, T[]>();
  /** In the order of their values, so those that begin alike are neighbours. */
  readonly #paths: T[] = [];
  readonly #routes: T[] = [];

  get(name: Name): T | undefined {
    return this.#byName.get(formatName(name));
  }

  /** Adds an item, whose name must not be in the index yet. */
  add(one: T): void {
    const { kind, value } = one.name;
    this.#byName.set(formatName(one.name), one);
    if (kind === 'host') return;
    this.#pathsByValue.set(value, [...(this.#pathsByValue.get(value) ?? []), one]);
    for (const sorted of kind === 'route' ? [this.#paths, this.#routes] : [this.#paths])
      sorted.splice(placeOf(value, sorted), 0, one);
  }

  /**
   * Returns the first item that satisfies `matches`, among the items whose requests `name` could
   * take.
   */
  findOverlapped(name: Name, matches: (one: T) => boolean): T | undefined {
    for (const one of this.#overlappedBy(name)) if (matches(one)) return one;
    return undefined;
  }

  /**
   * Returns the item with exactly this name, if there is one; otherwise the nearest wider items.
   */
  #overlappedBy(name: Name): Iterable<T> {
    const same = this.get(name);
    if (same !== undefined) return [same];
    if (name.kind !== 'host') return this.#overlappedPaths(name);
    return widerHosts(name.value)
      .flatMap((host) => this.get(hostName(host)) ?? [])
      .slice(0, 1);
  }

  /** Narrower paths count too, except where they are sure to be tried first. */
  *#overlappedPaths({ kind, value }: Name): Iterable<T> {
    let nearest = value;
    while (nearest !== '' && !this.#pathsByValue.has(nearest)) nearest = nearest.slice(0, -1);
    yield* this.#pathsByValue.get(nearest) ?? [];
    const sorted = kind === 'path' ? this.#routes : this.#paths;
    for (let index = placeOf(value, sorted); ; index++) {
      const one = sorted[index];
      if (!one?.name.value.startsWith(value)) return;
      yield one;
    }
  }
}

/** Binary search: the index of the first item whose value is not less than `value`. */
function placeOf(value: string, sorted: readonly Named[]): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle]?.name.value ?? '') < value) low = middle + 1;
    else high = middle;
  }
  return low;
}
