/** A binary heap: the first item by `compare` in constant time, changes in logarithmic time. */

export class Heap<T> {
  readonly #items: T[] = [];
  readonly #positions = new Map<T, number>();
  readonly #compare: (one: T, other: T) => number;

  /** An item's order must not change while it is in the heap. */
  constructor(compare: (one: T, other: T) => number) {
    this.#compare = compare;
  }

  get size(): number {
    return this.#items.length;
  }

  get first(): T | undefined {
    return this.#items[0];
  }

  /** Adds an item that is not in the heap. */
  add(item: T): void {
    this.#settle(item, this.#items.push(item) - 1);
  }

  /** Does nothing if the item is not in the heap. */
  delete(item: T): void {
    const position = this.#positions.get(item);
    if (position === undefined) return;
    this.#positions.delete(item);
    const last = this.#items.pop() as T;
    if (last !== item) this.#settle(last, position);
  }

  /** Moves the hole at `position` up or down to where `item` belongs, and fills it. */
  #settle(item: T, position: number): void {
    const items = this.#items;
    let hole = position;
    const fillFrom = (from: number): void => {
      this.#put(items[from] as T, hole);
      hole = from;
    };
    while (hole > 0 && this.#compare(item, items[(hole - 1) >> 1] as T) < 0)
      fillFrom((hole - 1) >> 1);
    for (let child = 2 * hole + 1; child < items.length; child = 2 * hole + 1) {
      const right = items[child + 1];
      if (right !== undefined && this.#compare(right, items[child] as T) < 0) child++;
      if (this.#compare(items[child] as T, item) >= 0) break;
      fillFrom(child);
    }
    this.#put(item, hole);
  }

  #put(item: T, position: number): void {
    this.#items[position] = item;
    this.#positions.set(item, position);
  }
}
