/** An index of the keys under one prefix, which follows the local replica from its creation. */

import type { Key, StoredObject, StoreReader, StoreWatch } from './types.ts';

const QUOTE = 0x22;

export type KeyIndexOptions = {
  readonly prefix: string;
  /** Must be fast: it runs for every object in the turn that creates the index. */
  readonly valuesOf: (object: StoredObject) => readonly string[];
  /** Called for each changed object, with each value that it has or had. */
  readonly onChange?: (value: string, key: Key) => void;
};

export class KeyIndex {
  readonly #byValue = new Map<string, Set<Key>>();
  readonly #watch: StoreWatch | undefined;

  constructor(
    store: Pick<StoreReader, 'view' | 'watch'>,
    { prefix, valuesOf, onChange = () => {} }: KeyIndexOptions,
  ) {
    for (const object of store.view(prefix).values()) this.#add(object.key, valuesOf(object));
    const started = store.watch(prefix, undefined, (events) => {
      for (const { type, object, previous } of events) {
        const before = previous === undefined ? [] : valuesOf(previous);
        const now = type === 'put' ? valuesOf(object) : [];
        this.#remove(object.key, before);
        this.#add(object.key, now);
        for (const value of new Set([...before, ...now])) onChange(value, object.key);
      }
    });
    this.#watch = started.kind === 'watching' ? started.watch : undefined;
  }

  keysOf(value: string): Iterable<Key> {
    return this.#byValue.get(value) ?? [];
  }

  close(): void {
    this.#watch?.close();
  }

  #add(key: Key, values: readonly string[]): void {
    for (const value of values) {
      this.#byValue.set(value, (this.#byValue.get(value) ?? new Set<Key>()).add(key));
    }
  }

  #remove(key: Key, values: readonly string[]): void {
    for (const value of values) {
      const keys = this.#byValue.get(value);
      keys?.delete(key);
      if (keys?.size === 0) this.#byValue.delete(value);
    }
  }
}

/**
 * Returns a `valuesOf` that finds the strings after `lead` in an object's text, in a tenth of the time
 * that parsing takes. It finds them at any depth, so the caller checks the objects that it gets.
 * Stored JSON has no spaces; the strings must have no escapes.
 */
export function stringsAfter(lead: string): (object: StoredObject) => string[] {
  const pattern = Buffer.from(lead);
  return ({ bytes }) => {
    const found: string[] = [];
    for (let at = bytes.indexOf(pattern); at >= 0; at = bytes.indexOf(pattern, at + 1)) {
      const start = at + pattern.length;
      found.push(bytes.toString('latin1', start, bytes.indexOf(QUOTE, start)));
    }
    return found;
  };
}

/** The values of all fields `nodeName`. The opening quote is too frequent to search for. */
export const nodesNamedIn = stringsAfter('nodeName":"');
