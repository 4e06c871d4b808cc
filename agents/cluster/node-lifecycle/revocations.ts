/**
 * The leader's side of fencing leases (agents/node/pods/fencing/README.md): when to revoke the lease
 * of a pod on an unreachable node, and when it has certainly expired. Takes monotonic time as an input.
 */

import {
  type FencingLease,
  leaseOf,
  nodeInstance,
} from '../../../src/resources/core/pod/fencing-lease.ts';
import type { Node, Pod, Taint } from '../../common/kinds.ts';
import { TAINT_OUT_OF_SERVICE, TAINT_UNREACHABLE, toleratedSeconds } from '../../common/taints.ts';
import { isPodFinished } from '../common/pods.ts';

export type FencingStep =
  | { readonly kind: 'revoke'; readonly lease: FencingLease }
  | { readonly kind: 'wait'; readonly inMs: number }
  | { readonly kind: 'delete' };

/** The leader's clock may run this much faster than the node's. */
const CLOCK_RATE_MAX = 1.05;
/** Time for the watchdog to notice its deadline and kill. */
const KILL_MARGIN_MS = 2000;

/** The revocations that one leader has seen. */
export class Revocations {
  /** When each revocation was first seen, by node, then by pod uid and revision. */
  readonly #seenMs = new Map<string, ReadonlyMap<string, number>>();

  /**
   * The next step for those of the node's `pods` that are evicted by their lease instead of their
   * tolerations. `pods` must be committed state, read before `nowMs`.
   */
  decide(node: Node, pods: readonly Pod[], nowMs: number): ReadonlyMap<Pod, FencingStep> {
    const earlier = this.#seenMs.get(node.metadata.name);
    const seenMs = new Map<string, number>();
    const steps = new Map<Pod, FencingStep>();
    for (const pod of pods) {
      const lease = leaseOf(pod);
      if (lease === undefined || lease.instance !== nodeInstance(node)) continue;
      if (!isEvictedByLease(pod, node.spec.taints ?? [])) continue;
      if (lease.state === 'Armed') {
        steps.set(pod, { kind: 'revoke', lease });
        continue;
      }
      const key = `${pod.metadata.uid}/${lease.revision}`;
      const sinceMs = earlier?.get(key) ?? nowMs;
      seenMs.set(key, sinceMs);
      const inMs = sinceMs + lease.seconds * 1000 * CLOCK_RATE_MAX + KILL_MARGIN_MS - nowMs;
      steps.set(pod, inMs > 0 ? { kind: 'wait', inMs: Math.ceil(inMs) } : { kind: 'delete' });
    }
    this.#seenMs.set(node.metadata.name, seenMs);
    return steps;
  }

  forget(node: string): void {
    this.#seenMs.delete(node);
  }
}

/** False for terminated pods, those that tolerate the taint for ever, and a machine known to be off. */
export function isEvictedByLease(pod: Pod, taints: readonly Taint[]): boolean {
  const has = (wanted: string) => taints.some(({ key }) => key === wanted);
  // Any unreachable taint is enough. The node kills the pod in any case, so the eviction does not
  // wait for the rate-limited NoExecute taint.
  if (!has(TAINT_UNREACHABLE) || has(TAINT_OUT_OF_SERVICE)) return false;
  if (pod.metadata.deletionTimestamp !== undefined) return true;
  const taint: Taint = { key: TAINT_UNREACHABLE, effect: 'NoExecute' };
  return !isPodFinished(pod) && toleratedSeconds(pod, taint, 0) !== undefined;
}
