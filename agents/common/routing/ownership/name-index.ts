/** Things that have a name of the shared ingress Service, and which of them a new name overlaps. */

import { widerHosts } from '../precedence.ts';
import { formatName, hostName, type Name } from './names.ts';

type Named = { readonly name: Name };

/** No question reads all names: a tenant chooses how many there are, and how many are asked for. */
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

  /** Its name must be new. */
  add(one: T): void {
    const { kind, value } = one.name;
    this.#byName.set(formatName(one.name), one);
    if (kind === 'host') return;
    this.#pathsByValue.set(value, [...(this.#pathsByValue.get(value) ?? []), one]);
    for (const sorted of kind === 'route' ? [this.#paths, this.#routes] : [this.#paths])
      sorted.splice(placeOf(value, sorted), 0, one);
  }

  /** The first that `matches` of those whose requests the name could take. */
  findOverlapped(name: Name, matches: (one: T) => boolean): T | undefined {
    for (const one of this.#overlappedBy(name)) if (matches(one)) return one;
    return undefined;
  }

  /** The one of this very name, if there is one; otherwise the nearest wider ones. */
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

/** The index of the first whose value is not less. */
function placeOf(value: string, sorted: readonly Named[]): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle]?.name.value ?? '') < value) low = middle + 1;
    else high = middle;
  }
  return low;
}
