/**
 * Notifies thousands of listeners of one shutdown. An AbortSignal scans all of its listeners
 * whenever one is added or removed: with ten thousand watches open, that would be most of a
 * request's cost.
 */

import { InFlightMap } from './in-flight-map.ts';

export class ShutdownSignal {
  readonly #listeners = new InFlightMap<number, () => void>();
  #lastId = 0;
  #ended = false;

  /** Calls `listener` on shutdown, or now if it has begun. Returns the id for `delete`. */
  add(listener: () => void): number {
    const id = ++this.#lastId;
    if (this.#ended) listener();
    else this.#listeners.set(id, listener);
    return id;
  }

  delete(id: number): void {
    this.#listeners.delete(id);
  }

  end(): void {
    this.#ended = true;
    for (const [id, listener] of this.#listeners) {
      this.#listeners.delete(id);
      listener();
    }
  }
}
