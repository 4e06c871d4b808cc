/**
 * How much of a large cluster one decision searches. The shares are kube-scheduler's defaults:
 * `percentageOfNodesToScore`, and `minCandidateNodesPercentage` for preemption.
 */

import type { Pod } from '../../common/kinds.ts';
import type { NodeInfo } from './node-info.ts';

const ENOUGH_MIN = 100;

/** Each search goes on where the last one ended, so that all nodes get their turn. */
export class NodeSearch {
  #next = 0;

  /** Visits nodes until `accepts` has returned true `enough` times, or has seen all. */
  visit(nodes: readonly NodeInfo[], enough: number, accepts: (node: NodeInfo) => boolean): void {
    const isPartial = nodes.length > enough;
    const start = isPartial ? this.#next % nodes.length : 0;
    let visited = 0;
    for (let found = 0; found < enough && visited < nodes.length; visited++) {
      if (accepts(nodes[(start + visited) % nodes.length] as NodeInfo)) found++;
    }
    if (isPartial) this.#next = start + visited;
  }
}

/**
 * The number of feasible nodes that are scored: all of 100, 420 of 1,000, 500 of 5,000. For a pod
 * without affinity and spread constraints it rarely matters which of so many nodes is chosen, so
 * only 100 are scored.
 */
export function enoughToScore({ spec }: Pod, nodeCount: number): number {
  if (!spec.affinity && !spec.topologySpreadConstraints?.length) return ENOUGH_MIN;
  const percent = Math.max(5, 50 - Math.floor(nodeCount / 125));
  return Math.max(ENOUGH_MIN, Math.floor((nodeCount * percent) / 100));
}

/** The number of nodes with victims among which preemption chooses. */
export function enoughToPreempt(nodeCount: number): number {
  return Math.max(ENOUGH_MIN, Math.floor(nodeCount / 10));
}
