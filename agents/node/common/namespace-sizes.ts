/** Accounts for what the objects of each namespace take on a node, so that agents can limit it. Pure. */

export type Sizes = { readonly total: number; readonly byKey: ReadonlyMap<string, number> };

const EMPTY: Sizes = { total: 0, byKey: new Map() };

/** Sizes in a unit of the caller's choice. */
export class NamespaceSizes {
  readonly #namespaces = new Map<string, { total: number; byKey: Map<string, number> }>();

  /** The sizes of a namespace's objects. The result is valid until the next `set`. */
  of(namespace: string): Sizes {
    return this.#namespaces.get(namespace) ?? EMPTY;
  }

  /** A size of 0 removes the key. */
  set(namespace: string, key: string, size: number): void {
    const sizes = this.#namespaces.get(namespace) ?? { total: 0, byKey: new Map<string, number>() };
    sizes.total += size - (sizes.byKey.get(key) ?? 0);
    if (size > 0) sizes.byKey.set(key, size);
    else sizes.byKey.delete(key);
    if (sizes.byKey.size > 0) this.#namespaces.set(namespace, sizes);
    else this.#namespaces.delete(namespace);
  }
}

/**
 * Returns the keys to drop, largest first, so that the remaining total is at most `max`. The result
 * does not depend on the order of changes, so other nodes and a restarted process choose the same
 * keys.
 */
export function largestBeyond({ total, byKey }: Sizes, max: number): Set<string> {
  const keys = new Set<string>();
  if (total <= max) return keys;
  let rest = total;
  for (const [key, size] of [...byKey].sort((a, b) => b[1] - a[1] || (a[0] < b[0] ? 1 : -1))) {
    if (rest <= max) break;
    keys.add(key);
    rest -= size;
  }
  return keys;
}
