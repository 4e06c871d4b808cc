/**
 * Index of pods by node, which follows the local replica from its first use. The authorizer's use
 * cannot pause, so the index is built from the pods' text, in a tenth of the time that parsing takes.
 */

import type { Clock } from '../../../lib/clock.ts';
import { TimeBudget } from '../../../lib/event-loop/time-budget.ts';
import type { Pod } from '../../../resources/generated/kinds.ts';
import { nodesNamedIn } from '../../../store/key-index.ts';
import { resourcePrefix } from '../../../store/keys.ts';
import type {
  Key,
  Revision,
  StoredObject,
  StoreEvent,
  StoreReader,
  StoreWatch,
} from '../../../store/types.ts';

type Replica = Pick<StoreReader, 'get' | 'view' | 'watch'>;
/** `revision` is the store's after the batch that has the event. */
type Listener = (event: StoreEvent, revision: Revision) => void;

const PREFIX = resourcePrefix('', 'pods');

/** The keys of pods by the name of their node. */
export class NodePods {
  static readonly #shared = new WeakMap<Replica, NodePods>();
  readonly #store: Replica;
  /** Also has pods that name a node elsewhere, in a label for instance. */
  readonly #byNode = new Map<string, Set<Key>>();
  readonly #listeners = new Map<string, Set<Listener>>();
  /** The rest of the pods that existed at the first use; undefined before it. */
  #unindexed: Iterator<StoredObject> | undefined;

  private constructor(store: Replica) {
    this.#store = store;
  }

  /** The one index of a store. */
  static in(store: Replica): NodePods {
    const pods = NodePods.#shared.get(store) ?? new NodePods(store);
    NodePods.#shared.set(store, pods);
    return pods;
  }

  /** Builds the index with pauses, so that the other methods need not. */
  async whenIndexed(clock: Clock): Promise<void> {
    const timeBudget = new TimeBudget(clock);
    while (this.#indexNext()) if (timeBudget.isSpent) await timeBudget.yieldNow();
  }

  /** The keys of the pods that are bound to `node`, and perhaps of others. */
  keysOf(node: string): Iterable<Key> {
    while (this.#indexNext());
    return this.#byNode.get(node) ?? [];
  }

  /** The pods that are bound to `node`, in any namespace. */
  *of(node: string): Generator<Pod> {
    for (const key of this.keysOf(node)) {
      const pod = this.#get(key);
      if (pod?.spec.nodeName === node) yield pod;
    }
  }

  /** True if the pod at `key` is bound to `node`. */
  has(node: string, key: Key): boolean {
    return this.#get(key)?.spec.nodeName === node;
  }

  /** Calls `listener` in the turn of each change of a pod that was or is among `keysOf(node)`. */
  watch(node: string, listener: Listener): StoreWatch {
    this.#unindexed ??= this.#follow();
    const listeners = this.#listeners.get(node) ?? new Set<Listener>();
    this.#listeners.set(node, listeners.add(listener));
    const close = (): void => {
      if (listeners.delete(listener) && listeners.size === 0) this.#listeners.delete(node);
    };
    return { close };
  }

  #get(key: Key): Pod | undefined {
    return this.#store.get(key)?.object as Pod | undefined;
  }

  /** Returns false when the index is complete. */
  #indexNext(): boolean {
    this.#unindexed ??= this.#follow();
    const next = this.#unindexed.next();
    if (next.done) return false;
    // It may have changed since the first use.
    const pod = this.#store.get(next.value.key);
    for (const node of pod ? nodesNamedIn(pod) : []) this.#add(node, next.value.key);
    return true;
  }

  #follow(): Iterator<StoredObject> {
    this.#store.watch(PREFIX, undefined, (events, revision) => {
      for (const event of events) this.#apply(event, revision);
    });
    return this.#store.view(PREFIX).values();
  }

  #apply(event: StoreEvent, revision: Revision): void {
    const { type, object, previous } = event;
    const before = previous ? nodesNamedIn(previous) : [];
    const after = type === 'put' ? nodesNamedIn(object) : [];
    for (const node of before) {
      const keys = this.#byNode.get(node);
      if (keys?.delete(object.key) && keys.size === 0) this.#byNode.delete(node);
    }
    for (const node of after) this.#add(node, object.key);
    for (const node of new Set([...before, ...after])) {
      for (const listener of this.#listeners.get(node) ?? []) listener(event, revision);
    }
  }

  #add(node: string, key: Key): void {
    this.#byNode.set(node, (this.#byNode.get(node) ?? new Set<Key>()).add(key));
  }
}
