/**
 * Index of pods by node, which follows the local replica from its first use. That use cannot pause,
 * so the index is built from the pods' text, in a tenth of the time that parsing takes.
 */

import type { Pod } from '../../../resources/generated/kinds.ts';
import { resourcePrefix } from '../../../store/keys.ts';
import type { Key, StoredObject, StoreReader } from '../../../store/types.ts';

const PREFIX = resourcePrefix('', 'pods');
/** Without the opening quote, which is too frequent to search for. */
const FIELD = Buffer.from('nodeName":"');
const QUOTE = 0x22;

/** The keys of pods by the name of their node. */
export class NodePods {
  readonly #store: Pick<StoreReader, 'get' | 'view' | 'watch'>;
  /** Also has pods that name a node elsewhere, in a label for instance. */
  #byNode: Map<string, Set<Key>> | undefined;

  constructor(store: Pick<StoreReader, 'get' | 'view' | 'watch'>) {
    this.#store = store;
  }

  /** The pods that are bound to `node`, in any namespace. */
  *of(node: string): Generator<Pod> {
    this.#byNode ??= this.#follow();
    for (const key of this.#byNode.get(node) ?? []) {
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

  #follow(): Map<string, Set<Key>> {
    const byNode = new Map<string, Set<Key>>();
    const add = (pod: StoredObject) => {
      for (const node of nodesNamedIn(pod)) {
        byNode.set(node, (byNode.get(node) ?? new Set<Key>()).add(pod.key));
      }
    };
    const remove = (pod: StoredObject) => {
      for (const node of nodesNamedIn(pod)) {
        const keys = byNode.get(node);
        keys?.delete(pod.key);
        if (keys?.size === 0) byNode.delete(node);
      }
    };
    for (const pod of this.#store.view(PREFIX).values()) add(pod);
    this.#store.watch(PREFIX, undefined, (events) => {
      for (const { type, object, previous } of events) {
        if (previous !== undefined) remove(previous);
        if (type === 'put') add(object);
      }
    });
    return byNode;
  }
}

/** The values of all fields `nodeName`. Stored JSON has no spaces, and a node's name no escapes. */
function nodesNamedIn({ bytes }: StoredObject): string[] {
  const names: string[] = [];
  for (let at = bytes.indexOf(FIELD); at >= 0; at = bytes.indexOf(FIELD, at + 1)) {
    const start = at + FIELD.length;
    names.push(bytes.toString('latin1', start, bytes.indexOf(QUOTE, start)));
  }
  return names;
}
