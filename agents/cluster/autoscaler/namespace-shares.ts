/** Limits the workers that one namespace occupies. Further keys wait in order, without a worker. */

import { parseKey } from '../../../src/client/keys.ts';

type Share = { readonly admitted: Set<string>; readonly waiting: Set<string> };

export class NamespaceShares {
  readonly #shares = new Map<string | undefined, Share>();
  readonly #workersMax: number;

  constructor(workersMax: number) {
    this.#workersMax = workersMax;
  }

  /** False if the key has to wait; a later `release` returns it. */
  admit(key: string): boolean {
    const { namespace } = parseKey(key);
    const share = this.#shares.get(namespace) ?? { admitted: new Set(), waiting: new Set() };
    this.#shares.set(namespace, share);
    const hasRoom = share.admitted.has(key) || share.admitted.size < this.#workersMax;
    (hasRoom ? share.admitted : share.waiting).add(key);
    return hasRoom;
  }

  /**
   * Frees the worker of `key`. Returns the waiting key that is admitted next, if any; the caller
   * must enqueue that key.
   */
  release(key: string): string | undefined {
    const { namespace } = parseKey(key);
    const share = this.#shares.get(namespace);
    if (!share?.admitted.delete(key)) return undefined;
    const [next] = share.waiting;
    if (next !== undefined) {
      share.waiting.delete(next);
      share.admitted.add(next);
    }
    if (share.admitted.size === 0) this.#shares.delete(namespace);
    return next;
  }
}
