/**
 * A Map for values that live as long as a request. A long-lived `Map` replaces its table after every
 * few deletions, in V8's old generation, and a replaced table still points to its values: each
 * request, with all that it references, would survive until the next full collection. Here a table
 * points to cells, which are emptied at deletion.
 */

type Cell<V> = { value: V | undefined };

/** Iterates in order of insertion, and allows deletion meanwhile, like `Map`. */
export class InFlightMap<K extends number | string, V extends object> {
  readonly #cells = new Map<K, Cell<V>>();

  get size(): number {
    return this.#cells.size;
  }

  get(key: K): V | undefined {
    return this.#cells.get(key)?.value;
  }

  set(key: K, value: V): void {
    this.#cells.set(key, { value });
  }

  delete(key: K): void {
    const cell = this.#cells.get(key);
    if (cell === undefined) return;
    cell.value = undefined;
    this.#cells.delete(key);
  }

  clear(): void {
    this.#cells.clear();
  }

  keys(): Iterable<K> {
    return this.#cells.keys();
  }

  *values(): Generator<V> {
    for (const { value } of this.#cells.values()) yield value as V;
  }

  *[Symbol.iterator](): Generator<readonly [K, V]> {
    for (const [key, { value }] of this.#cells) yield [key, value as V];
  }
}
