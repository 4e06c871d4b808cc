/** Tells the owners of applied objects when one of them changes. */

import type { ObjectApi } from './object-api.ts';

/** The delay before a changed object is applied again. It slows a fight with another writer. */
export const DRIFT_DELAY_MS = 1000;

/** One watch for each kind, until the signal fires. */
export class DriftWatch {
  readonly #signal: AbortSignal;
  readonly #changed: (keys: readonly string[]) => void;
  /** The functions that stop the watches, by the key prefix of the watched kind. */
  readonly #stops = new Map<string, () => void>();

  constructor(signal: AbortSignal, changed: (keys: readonly string[]) => void) {
    this.#signal = signal;
    this.#changed = changed;
    const stopAll = (): void => {
      for (const stop of this.#stops.values()) stop();
    };
    signal.addEventListener('abort', stopAll, { once: true });
  }

  /** Watches all objects of the kind of `key`. */
  add(objectApi: ObjectApi, key: string): void {
    const prefix = objectApi.prefixOf(key);
    if (this.#stops.has(prefix) || this.#signal.aborted) return;
    this.#stops.set(prefix, objectApi.watch(prefix, this.#changed));
  }
}
