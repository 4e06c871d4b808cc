/** Knows since when each node has taken pods without a break. Takes the time as an input. */

import { isNodeReady } from '../../../common/host-state.ts';
import type { Node } from '../../../common/kinds.ts';

type Moment = { readonly monotonicMs: number; readonly wallMs: number };

/** The time for which a node must have been back before pods move to it. */
const STEADY_MS = 120_000;

export class Returns {
  /** The wall time of the last return after which a node has become steady. */
  returnedMs = -Infinity;
  /** The nodes that are back but not steady yet, in the order of their return. */
  readonly #recent = new Map<string, Moment>();
  readonly #steady = new Set<string>();

  /** Notes a node's state; `node` is undefined once it is deleted. True if that is news. */
  observe(name: string, node: Node | undefined, now: Moment): boolean {
    if (node === undefined || !takesPods(node)) {
      return this.#recent.delete(name) || this.#steady.delete(name);
    }
    if (this.#steady.has(name) || this.#recent.has(name)) return false;
    this.#recent.set(name, now);
    return true;
  }

  /** Makes the nodes steady whose time has come. `nextInMs` is Infinity if no node waits for that. */
  ripen(nowMs: number): { readonly hasNews: boolean; readonly nextInMs: number } {
    let hasNews = false;
    for (const [name, { monotonicMs, wallMs }] of this.#recent) {
      const nextInMs = monotonicMs + STEADY_MS - nowMs;
      if (nextInMs > 0) return { hasNews, nextInMs };
      this.#recent.delete(name);
      this.#steady.add(name);
      this.returnedMs = wallMs;
      hasNews = true;
    }
    return { hasNews, nextInMs: Infinity };
  }

  isSteady(name: string): boolean {
    return this.#steady.has(name);
  }
}

/** The taints with this prefix follow the node's conditions. The scheduler's filters judge the others. */
export function takesPods(node: Node): boolean {
  const isTainted = node.spec.taints?.some(({ key }) => key.startsWith('node.kubernetes.io/'));
  return isNodeReady(node) && node.spec.unschedulable !== true && isTainted !== true;
}
