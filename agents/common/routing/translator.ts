/** Translates the cluster's Ingresses and Gateways, and tells when the result is outdated. */

import { formatKey } from '../../../src/client/keys.ts';
import type { Client, KindMap, KindName, ObjectKey } from '../../../src/client/types.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import { withCaches } from './cache.ts';
import { translateAll, type WholeTranslation } from './translate.ts';
import type { RoutingView } from './translation.ts';

/** The objects of one kind that a translation has asked for, whether or not they existed. */
type Reads = { all: boolean; readonly keys: Set<string> };

/**
 * Watches exactly the objects that the last translation read. A change to a Secret that no route
 * names, for example, triggers nothing.
 */
export class Translator {
  readonly #client: Client;
  readonly #clock: Clock;
  readonly #onChange: () => void;
  readonly #unsubscribes = new Map<KindName, () => void>();
  #reads = new Map<KindName, Reads>();
  #isClosed = false;

  /** `onChange` is called for every change of an input, also during a translation. */
  constructor(client: Client, clock: Clock, onChange: () => void) {
    this.#client = client;
    this.#clock = clock;
    this.#onChange = onChange;
  }

  /** Translates the local replica, under a time budget. Calls must not overlap. */
  translate(): Promise<WholeTranslation> {
    this.#reads = new Map();
    const view: RoutingView = {
      get: (kind, key) => this.#get(kind, key),
      list: (kind) => this.#list(kind),
    };
    return runYielding(withCaches(translateAll(view)), this.#clock);
  }

  close(): void {
    this.#isClosed = true;
    for (const unsubscribe of this.#unsubscribes.values()) unsubscribe();
  }

  #get<K extends KindName>(kind: K, key: ObjectKey): KindMap[K] | undefined {
    this.#readsOf(kind).keys.add(formatKey(key));
    return this.#client.informer(kind).get(key);
  }

  *#list<K extends KindName>(kind: K): Generator<KindMap[K]> {
    this.#readsOf(kind).all = true;
    const informer = this.#client.informer(kind);
    for (const key of informer.keys()) {
      const object = informer.get(key);
      if (object !== undefined) yield object;
    }
  }

  #readsOf(kind: KindName): Reads {
    let reads = this.#reads.get(kind);
    if (reads !== undefined) return reads;
    reads = { all: false, keys: new Set() };
    this.#reads.set(kind, reads);
    if (!this.#unsubscribes.has(kind) && !this.#isClosed) this.#watch(kind);
    return reads;
  }

  #watch(kind: KindName): void {
    const listener = ({ key }: { readonly key: ObjectKey }): void => {
      const reads = this.#reads.get(kind);
      if (reads?.all || reads?.keys.has(formatKey(key))) this.#onChange();
    };
    const informer = this.#client.informer(kind);
    this.#unsubscribes.set(kind, informer.subscribe(listener, undefined, { changesOnly: true }));
  }
}
