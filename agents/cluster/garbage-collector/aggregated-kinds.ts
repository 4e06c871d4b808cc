/** The kinds of aggregated APIs for the garbage collector: their discovery, and a cache of each. */

import {
  AggregatedClient,
  type AggregatedClientComponents,
  type AggregatedResource,
  type Backend,
  deletableResources,
  keepsObjects,
} from '../../../src/client/aggregated-client.ts';
import { formatKey } from '../../../src/client/keys.ts';
import { kindNamed } from '../../../src/client/kind-named.ts';
import { runReconciler } from '../../../src/client/reconciler.ts';
import type { InformerEvent, ObjectKey } from '../../../src/client/types.ts';
import { sleep } from '../../../src/lib/async.ts';
import { backoffMs } from '../../../src/lib/backoff.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { KindsInUse } from '../common/cluster-kinds.ts';
import type { ControllerContext } from '../common/controller.ts';

type Context = ControllerContext & AggregatedClientComponents;
type Listener = (event: InformerEvent<KubeObject>) => void;

/** The polling interval for discovery, which cannot be watched. */
const DISCOVERY_MS = 10_000;
/** How long to wait for caches to sync: as long as upstream's collector waits for its informers. */
const SYNC_PATIENCE_MS = 30_000;
const WATCH_BACKOFF = { initialMs: 500, maxMs: 10_000 };

/** Follows the APIServices. */
export class AggregatedKinds {
  readonly #context: Context;
  readonly #caches = new Map<string, AggregatedCache>();
  #changedMs: number;
  #isDiscovered = false;
  /** The backends that were available at the last discovery. */
  #available: readonly Backend[] = [];

  constructor(context: Context) {
    this.#context = context;
    this.#changedMs = context.clock.monotonicMs();
  }

  /** The cache of a kind; undefined for kinds of the store. */
  get(kind: string): AggregatedCache | undefined {
    return this.#caches.get(kind);
  }

  /**
   * True while discovery or a cache has not synced, so that dependents may be unknown. After a
   * backend has been discovered, the wait for its caches is limited to SYNC_PATIENCE_MS, because a
   * broken backend must not block the collector.
   */
  get isSyncing(): boolean {
    const { clock, aggregator } = this.#context;
    if (aggregator.backends().some((backend) => this.#hasReturned(backend))) return true;
    if (clock.monotonicMs() - this.#changedMs > SYNC_PATIENCE_MS) return false;
    if (!this.#isDiscovered) return aggregator.backends().some(({ isAvailable }) => isAvailable);
    return [...this.#caches.values()].some(({ isSynced }) => !isSynced);
  }

  /** True while a backend that may have dependents is down. */
  get isIncomplete(): boolean {
    const { client, aggregator } = this.#context;
    return aggregator.backends().some((one) => !one.isAvailable && keepsObjects(client, one));
  }

  #hasReturned(backend: Backend): boolean {
    return backend.isAvailable && !this.#available.includes(backend);
  }

  /** Adds kinds to `kinds` and removes them, until the context's signal fires. */
  follow(kinds: KindsInUse): Promise<void> {
    return runReconciler({
      ...this.#context,
      name: 'garbage-collector-discovery',
      concurrency: 1,
      watches: [{ kind: 'APIService', keys: () => ['all'], prefilter: ['service'] }],
      reconcile: async (_key, signal) => {
        const backends = this.#context.aggregator.backends();
        const available = backends.filter(({ isAvailable }) => isAvailable);
        await Promise.all(backends.map((backend) => backend.refreshEntries()));
        signal.throwIfAborted();
        if (available.some((backend) => this.#hasReturned(backend))) {
          this.#changedMs = this.#context.clock.monotonicMs();
        }
        this.#available = available;
        this.#replace(kinds, deletableResources(backends));
        this.#isDiscovered = backends.every(({ isAvailable, entries }) => !isAvailable || entries);
        return backends.length === 0 ? { kind: 'done' } : { kind: 'again', afterMs: DISCOVERY_MS };
      },
    }).stopped;
  }

  #replace(kinds: KindsInUse, resources: readonly AggregatedResource[]): void {
    const watched = resources.filter(({ canWatch }) => canWatch);
    const wanted = new Map(
      watched.map((one) => [`${one.group}/${one.version}/${one.plural}`, one]),
    );
    for (const name of this.#caches.keys()) {
      if (wanted.has(name)) continue;
      kinds.remove(name);
      this.#caches.delete(name);
    }
    for (const [name, resource] of wanted) {
      if (this.#caches.has(name)) continue;
      this.#changedMs = this.#context.clock.monotonicMs();
      this.#caches.set(name, new AggregatedCache(this.#context, resource));
      kinds.add({ ...resource, kind: kindNamed(name), referredAs: resource.kind });
    }
  }
}

/**
 * Caches the metadata of one resource's objects by list and watch. The cached objects are kept
 * while the backend is down.
 */
class AggregatedCache {
  readonly client: AggregatedClient;
  isSynced = false;
  readonly #context: Context;
  readonly #objects = new Map<string, KubeObject>();
  readonly #stop = new AbortController();

  constructor(context: Context, resource: AggregatedResource) {
    const signal = AbortSignal.any([context.signal, this.#stop.signal]);
    this.#context = { ...context, signal, logger: context.logger.child({ resource }) };
    this.client = new AggregatedClient(this.#context, resource);
  }

  get(key: ObjectKey): KubeObject | undefined {
    return this.#objects.get(formatKey(key));
  }

  /** Starts the cache, for one listener; the returned function ends it. */
  subscribe(listener: Listener): () => void {
    void this.#run(listener);
    return () => this.#stop.abort();
  }

  async #run(listener: Listener): Promise<void> {
    const { clock, random, logger, signal } = this.#context;
    let version: string | undefined;
    for (let failures = 0; !signal.aborted; ) {
      try {
        if (version === undefined) {
          const { items, resourceVersion } = await this.client.list();
          await runYielding(this.#replaceAll(items, listener), clock);
          this.isSynced = true;
          version = resourceVersion;
        }
        for await (const { type, object } of this.client.watch(version)) {
          version = object.metadata.resourceVersion;
          if (type === 'DELETED') this.#remove(formatKey(object.metadata), listener);
          else if (type !== 'BOOKMARK') this.#put(object, listener);
          failures = 0;
        }
      } catch (error) {
        logger.debug({ error: messageOf(error) }, 'the watch of an aggregated API failed');
        this.isSynced = false;
        version = undefined;
        failures++;
      }
      await sleep(backoffMs(failures, WATCH_BACKOFF, random), clock, signal).catch(() => undefined);
    }
  }

  *#replaceAll(items: readonly KubeObject[], listener: Listener): Generator<void, void> {
    const gone = new Set(this.#objects.keys());
    for (const object of items) {
      gone.delete(formatKey(object.metadata));
      yield this.#put(object, listener);
    }
    for (const id of gone) yield this.#remove(id, listener);
  }

  #put(object: KubeObject, listener: Listener): void {
    const key = object.metadata;
    const previous = this.get(key);
    this.#objects.set(formatKey(key), object);
    listener(
      previous ? { type: 'modified', key, object, previous } : { type: 'added', key, object },
    );
  }

  #remove(id: string, listener: Listener): void {
    const object = this.#objects.get(id);
    this.#objects.delete(id);
    if (object) listener({ type: 'deleted', key: object.metadata, object });
  }
}
