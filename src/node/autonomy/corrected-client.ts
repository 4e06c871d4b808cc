/** A client whose informers of Services and EndpointSlices can show other objects than are stored. */

import { isDeepStrictEqual } from 'node:util';
import { formatKey, keyOf } from '../../client/keys.ts';
import type { Client, Informer, InformerEvent, KindName } from '../../client/types.ts';
import type { Steps } from '../../lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../resources/types.ts';

/** Returns its argument if there is nothing to correct. It must change no indexed value. */
export type Correction<T> = (stored: T) => T;

/**
 * Wraps an informer so that readers see its objects with a correction applied. At first no
 * correction is set.
 */
export class Corrector<T extends KubeObject> {
  readonly informer: Informer<T>;
  readonly #stored: Informer<T>;
  readonly #listeners = new Set<(event: InformerEvent<T>) => void>();
  /** The keys for which a reader may have seen a corrected object. */
  readonly #corrected = new Set<string>();
  #correction: Correction<T> | undefined;

  constructor(stored: Informer<T>) {
    const show = (object: T): T => {
      const shown = this.#correction?.(object) ?? object;
      if (shown !== object) this.#corrected.add(keyOf(object));
      return shown;
    };
    this.#stored = stored;
    this.informer = overriding(stored, {
      get(key) {
        const object = stored.get(key);
        return object && show(object);
      },
      list: (namespace) => stored.list(namespace).map(show),
      scan: (namespace) => stored.scan(namespace).map(show),
      byIndex: (index, value) => stored.byIndex(index, value).map(show),
      scanIndex: (index, value) => stored.scanIndex(index, value).map(show),
      // Events carry the stored objects, uncorrected. Listeners only take the keys from them, and
      // read the objects again.
      subscribe: (listener, ...options) => {
        const unsubscribe = stored.subscribe(listener, ...options);
        this.#listeners.add(listener);
        return () => {
          unsubscribe();
          this.#listeners.delete(listener);
        };
      },
    });
  }

  /** Replaces the correction, and sends an event for each object that it changes. Calls must not overlap. */
  *replace(next: Correction<T> | undefined): Steps<void> {
    const before = this.#correction;
    this.#correction = next;
    for (const key of this.#stored.keys()) {
      yield;
      const object = this.#stored.get(key);
      if (object === undefined) continue;
      const isChanged = next
        ? !isDeepStrictEqual(before?.(object) ?? object, next(object))
        : this.#corrected.has(formatKey(key));
      if (!isChanged) continue;
      for (const listener of this.#listeners)
        listener({ type: 'modified', key, object, previous: object });
    }
    if (next === undefined) this.#corrected.clear();
  }
}

/** Returns `client` with these informers in place of its own, also in the clients derived from it. */
export function withInformers(
  client: Client,
  informers: Partial<Record<KindName, unknown>>,
): Client {
  return overriding(client, {
    informer(kind) {
      // Always call the real `informer`, which checks the account's right to read the kind.
      const own = client.informer(kind);
      return (informers[kind] as typeof own | undefined) ?? own;
    },
    as: (user, groups) => withInformers(client.as(user, groups), informers),
    named: (program) => withInformers(client.named(program), informers),
  });
}

/**
 * Returns a proxy of `target` with `overrides`. Methods are bound to `target`, because its private
 * fields are not accessible through a proxy.
 */
function overriding<T extends object>(target: T, overrides: NoInfer<Partial<T>>): T {
  return new Proxy(target, {
    get(_, name) {
      const value = overrides[name as keyof T] ?? target[name as keyof T];
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
