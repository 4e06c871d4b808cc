/**
 * Index of pods by node, which follows the local replica from its first use. The authorizer cannot
 * wait for the index to be built in steps, so it is built from the pods' JSON text, in a tenth of
 * the time that parsing takes.
 */

import type { Pod } from '../../../resources/generated/kinds.ts';
import { type IndexedStore, KeyIndex, nodesNamedIn } from '../../../store/key-index.ts';
import { resourcePrefix } from '../../../store/keys.ts';
import type { Key } from '../../../store/types.ts';

/**
 * The index searches text, so `keysOf` and `watch` may also include pods that name the node outside
 * `spec.nodeName`, for example in a label. `of` and `has` are exact.
 */
export class NodePods extends KeyIndex {
  static readonly #shared = new WeakMap<IndexedStore, NodePods>();
  readonly #store: IndexedStore;

  private constructor(store: IndexedStore) {
    super(store, { prefix: resourcePrefix('', 'pods'), valuesOf: nodesNamedIn });
    this.#store = store;
  }

  /** The one index of a store. */
  static in(store: IndexedStore): NodePods {
    const pods = NodePods.#shared.get(store) ?? new NodePods(store);
    NodePods.#shared.set(store, pods);
    return pods;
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

  #get(key: Key): Pod | undefined {
    return this.#store.get(key)?.object as Pod | undefined;
  }
}
