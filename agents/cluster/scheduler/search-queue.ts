/**
 * The pods whose devices are to be searched, one at a time: by priority, then from the namespace
 * that has used the least time since the queue was last empty.
 */

import type { Clock } from '../../../src/lib/clock.ts';
import { TimeBudget } from '../../../src/lib/event-loop/time-budget.ts';
import type { PodInfo } from './requests.ts';

export class SearchQueue {
  readonly #clock: Clock;
  readonly #schedule: (info: PodInfo) => Promise<void>;
  /** Includes the pod of the running search. */
  readonly #pods: PodInfo[] = [];

  /** `schedule` searches and places one pod, and never rejects. */
  constructor(clock: Clock, schedule: (info: PodInfo) => Promise<void>) {
    this.#clock = clock;
    this.#schedule = schedule;
  }

  /**
   * Queues a pod's search, and waits until the queue is empty or `waitMs` has passed. Resolves at
   * once if a search is already running.
   */
  async add(info: PodInfo, waitMs: number): Promise<void> {
    if (this.#pods.push(info) > 1) return;
    const { promise: timeout, resolve } = Promise.withResolvers<void>();
    const timer = this.#clock.after(Math.max(0, waitMs), resolve);
    await Promise.race([this.#drain(), timeout]);
    timer.cancel();
  }

  async #drain(): Promise<void> {
    const byNamespace = new Map<string | undefined, number>();
    const usedMs = ({ pod }: PodInfo) => byNamespace.get(pod.metadata.namespace) ?? 0;
    const timeBudget = new TimeBudget(this.#clock);
    while (this.#pods.length > 0) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      const next = this.#pods.reduce((best, one) =>
        (one.priority - best.priority || usedMs(best) - usedMs(one)) > 0 ? one : best,
      );
      const startMs = this.#clock.monotonicMs();
      await this.#schedule(next);
      const tookMs = this.#clock.monotonicMs() - startMs;
      byNamespace.set(next.pod.metadata.namespace, usedMs(next) + tookMs);
      this.#pods.splice(this.#pods.indexOf(next), 1);
    }
  }
}
