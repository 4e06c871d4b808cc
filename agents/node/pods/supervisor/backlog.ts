/**
 * Pods that wait for an actor. Admission limits the pods that run, but anyone can bind thousands to
 * a node that rejects them, or delete as many finished ones: these get their actors a few at a
 * time, and namespaces take turns. Pure.
 */

import type { Pod } from '../../../common/kinds.ts';
import type { ContainerSummary } from '../ports.ts';

export type WaitingPod = {
  readonly uid: string;
  readonly namespace: string;
  readonly containers: readonly ContainerSummary[];
  /** Stands in for a pod that the API no longer has. */
  readonly standIn?: Pod;
};

export const SLOTS = 32;
/** A pod that is stuck gives up its slot after this time. */
export const SLOT_MS = 10_000;

export class Backlog {
  /** The waiting pods by namespace, in round-robin order, and then by uid, in order of arrival. */
  readonly #queues = new Map<string, Map<string, WaitingPod>>();
  /** When each slot was taken, by uid. */
  readonly #slots = new Map<string, number>();

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  /** A pod that is already waiting keeps its place. */
  add(pod: WaitingPod): void {
    const queue = this.#queues.get(pod.namespace) ?? new Map<string, WaitingPod>();
    this.#queues.set(pod.namespace, queue.set(pod.uid, pod));
  }

  /** Yields pods while there are free slots; each takes one. */
  *take(nowMs: number): Generator<WaitingPod> {
    for (const [uid, sinceMs] of this.#slots) if (nowMs - sinceMs >= SLOT_MS) this.release(uid);
    for (const [namespace, queue] of this.#queues) {
      const [pod] = queue.values();
      if (pod === undefined || this.#slots.size >= SLOTS) return;
      queue.delete(pod.uid);
      this.#queues.delete(namespace);
      if (queue.size > 0) this.#queues.set(namespace, queue);
      this.#slots.set(pod.uid, nowMs);
      yield pod;
    }
  }

  /** Frees the slot of a pod, if it has one. */
  release(uid: string): void {
    this.#slots.delete(uid);
  }
}
