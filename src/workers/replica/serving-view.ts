/**
 * The serving view: the objects that a trusted worker needs in order to serve load balancer
 * addresses and routes. These are the AddressPools, and exactly the objects that are read when
 * Ingresses and Gateways are translated into routes. They are published together after the
 * translation, so that no worker has a route without its certificate.
 */

import { POOL_KIND } from '../../../agents/common/address-pools.ts';
import { GATEWAY_KINDS } from '../../../agents/common/routing/gateway/kinds.ts';
import { SHARED_INGRESS_SERVICE } from '../../../agents/common/routing/ingress-services.ts';
import { PORTS_RECORD } from '../../../agents/common/routing/proxy-ports.ts';
import type { RoutingView } from '../../../agents/common/routing/translation.ts';
import type { KindMap, KindName, ObjectKey } from '../../client/types.ts';
import type { Clock } from '../../lib/clock.ts';
import { runYielding } from '../../lib/event-loop/time-budget.ts';
import { invariant } from '../../lib/invariant.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Key, StoredObject, StoreReader, StoreWatch } from '../../store/types.ts';
import {
  FOLLOWED,
  type FollowedKind,
  OF_ALL_WORKERS,
  prefixOf,
  SERVING_GRANT,
} from '../followed.ts';
import type { ServingScope } from '../protocol.ts';
import { type Item, itemOf, sharedProjection } from './shared-view.ts';

export type ServingViewComponents = {
  readonly store: StoreReader;
  readonly clock: Clock;
  readonly log: Logger;
};

const GRANT = itemOf({});
const POOLS = prefixOf(POOL_KIND as FollowedKind);
/** The prefixes of what a translation may read beside the shared view. */
const OF_ROUTES = (Object.keys(FOLLOWED) as FollowedKind[])
  .filter((kind) => !(kind in OF_ALL_WORKERS) || kind === 'Secret' || kind === 'ConfigMap')
  .map(prefixOf)
  .filter((prefix) => prefix !== POOLS);

/**
 * One instance is shared by all workers with the same scope. It is kept up to date while at least
 * one worker follows it.
 */
export class ServingView {
  readonly #components: ServingViewComponents;
  readonly #scope: ServingScope;
  readonly #watches = new Map<string, StoreWatch>();
  readonly #listeners = new Set<(keys: readonly Key[]) => void>();
  #items: ReadonlyMap<Key, Item> = new Map();
  /**
   * The reads of the latest update. Undefined if that update failed, or became outdated while no
   * worker followed the view.
   */
  #reads: RecordedReads | undefined;
  #updated = Promise.resolve();
  #isQueued = false;
  #isClosed = false;

  constructor(components: ServingViewComponents, scope: ServingScope) {
    this.#components = components;
    this.#scope = scope;
  }

  get(key: Key): Item | undefined {
    return this.#items.get(key);
  }

  /** True if no translation has succeeded yet, and a translation might put `key` into the view. */
  isUndecided(key: Key): boolean {
    if (this.#items.has(SERVING_GRANT)) return false;
    return key === SERVING_GRANT || OF_ROUTES.some((prefix) => key.startsWith(prefix));
  }

  /** Resolves when the view has every change up to now. Never rejects. */
  whenCurrent(): Promise<void> {
    if (this.#reads === undefined) this.#queueUpdate();
    return this.#updated;
  }

  /** Calls `listener` with all keys now, then with those that change. Returns its stop function. */
  follow(listener: (keys: readonly Key[]) => void): () => void {
    this.#listeners.add(listener);
    listener([...this.#items.keys()]);
    void this.whenCurrent();
    return () => void this.#listeners.delete(listener);
  }

  close(): void {
    this.#isClosed = true;
    for (const watch of this.#watches.values()) watch.close();
  }

  #queueUpdate(): void {
    if (this.#isQueued) return;
    this.#isQueued = true;
    this.#updated = this.#updated.then(() => this.#update());
  }

  async #update(): Promise<void> {
    const { store, clock, log } = this.#components;
    // Yield first, so that the update never runs in the event loop turn in which the store applies
    // a write.
    await new Promise<void>((resolve) => clock.soon(resolve));
    this.#isQueued = false;
    const reads = new RecordedReads(store, (prefix) => this.#watch(prefix));
    this.#reads = reads;
    const pools = reads.stored(POOL_KIND);
    try {
      if (this.#scope === 'routes' && hasRoutes(reads)) await translate(reads, clock);
      this.#publish([[SERVING_GRANT, GRANT]], reads.all());
    } catch (error) {
      this.#reads = undefined;
      log.error({ error }, 'the routes of workers could not be updated');
      const routes = [...this.#items].filter(([key]) => !key.startsWith(POOLS));
      this.#publish(routes, pools);
    }
  }

  #publish(items: readonly [Key, Item][], objects: readonly StoredObject[]): void {
    const [before, now] = [this.#items, new Map(items)];
    for (const stored of objects) {
      if (sharedProjection(stored.key) === undefined) now.set(stored.key, stored);
    }
    this.#items = now;
    const keys = [...new Set([...before.keys(), ...now.keys()])];
    const changed = keys.filter((key) => before.get(key) !== now.get(key));
    for (const listener of this.#listeners) listener(changed);
  }

  #watch(prefix: string): void {
    if (this.#isClosed || this.#watches.has(prefix)) return;
    const started = this.#components.store.watch(prefix, undefined, (events) => {
      const isRead = events.some(({ object }) => this.#reads?.has(prefix, object.key) ?? true);
      if (!isRead) return;
      if (this.#listeners.size > 0) this.#queueUpdate();
      else this.#reads = undefined;
    });
    if (started.kind === 'watching') this.#watches.set(prefix, started.watch);
  }
}

/**
 * Runs the translation of routes only to record in `reads` which objects it needs. The routes
 * themselves are discarded.
 */
async function translate(reads: RecordedReads, clock: Clock): Promise<void> {
  const { translateAll } = await import('../../../agents/common/routing/translate.ts');
  const { withCaches } = await import('../../../agents/common/routing/cache.ts');
  reads.get('ConfigMap', PORTS_RECORD);
  await runYielding(withCaches(translateAll(reads)), clock);
}

/**
 * True if there may be routes to serve, like the condition of `untilProxyNeeded`. The translation's
 * code is not loaded until then.
 */
function hasRoutes(reads: RecordedReads): boolean {
  return (
    reads.stored('Ingress').length + reads.stored(GATEWAY_KINDS.Gateway).length > 0 ||
    reads.get('Service', SHARED_INGRESS_SERVICE) !== undefined
  );
}

/** Reads the store and records what was read. A repeated read returns the first result. */
class RecordedReads implements RoutingView {
  readonly #store: StoreReader;
  readonly #onRead: (prefix: string) => void;
  readonly #lists = new Map<string, readonly StoredObject[]>();
  readonly #objects = new Map<Key, StoredObject | undefined>();

  constructor(store: StoreReader, onRead: (prefix: string) => void) {
    this.#store = store;
    this.#onRead = onRead;
  }

  get<K extends KindName>(kind: K, { namespace = '', name }: ObjectKey): KindMap[K] | undefined {
    const key = `${this.#prefixOf(kind)}${namespace}/${name}`;
    if (!this.#objects.has(key)) this.#objects.set(key, this.#store.get(key));
    return this.#objects.get(key)?.object as KindMap[K] | undefined;
  }

  *list<K extends KindName>(kind: K): Iterable<KindMap[K]> {
    for (const { object } of this.stored(kind)) yield object as KindMap[K];
  }

  /** As `list`, without parsing. */
  stored(kind: KindName): readonly StoredObject[] {
    const prefix = this.#prefixOf(kind);
    const list = this.#lists.get(prefix) ?? [...this.#store.view(prefix).values()];
    this.#lists.set(prefix, list);
    return list;
  }

  /** True if `key` was asked for, whether or not it existed. */
  has(prefix: string, key: Key): boolean {
    return this.#lists.has(prefix) || this.#objects.has(key);
  }

  all(): StoredObject[] {
    return [...this.#objects.values(), ...this.#lists.values()].flatMap((read) => read ?? []);
  }

  #prefixOf(kind: KindName): string {
    invariant(kind in FOLLOWED, 'routing reads only the kinds that workers follow', { kind });
    const prefix = prefixOf(kind as FollowedKind);
    this.#onRead(prefix);
    return prefix;
  }
}
