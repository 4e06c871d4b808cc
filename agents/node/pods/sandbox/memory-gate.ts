/**
 * Holds new pods back while memory is short and terminating pods are about to free some. A
 * Deployment does not count the pods that are terminating, so a roll-out can double its pods for a
 * grace period. A small machine then loses its page cache, and neither starts nor stops finish.
 */

import { sleep } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import type { Pod } from '../../../common/kinds.ts';
import { type EventRecorder, type EventText, podSubject } from '../common/events.ts';
import { uidOf } from '../common/pod-spec.ts';
import { isCriticalPod } from '../eviction/rank.ts';
import type { PodRecord } from '../state/record.ts';

export type MemoryGateComponents = {
  readonly clock: Clock;
  readonly events: EventRecorder;
  /** The bytes that the machine has available now; undefined if unknown. */
  readonly availableMemory: () => Promise<number | undefined>;
};

const SHORT_MIB = 128;
/**
 * How long a new pod waits at most, and how long a terminating pod is waited for. A long grace
 * period or a stuck removal must not delay every pod that comes later.
 */
const WAIT_MS_MAX = 180_000;
const POLL_MS = 1_000;

const WAITING: EventText = {
  type: 'Normal',
  reason: 'WaitingForMemory',
  message:
    `The node has less than ${SHORT_MIB}Mi of memory available: ` +
    `waiting up to ${WAIT_MS_MAX / 1000}s for its terminating pods to stop`,
};

export class MemoryGate {
  readonly #components: MemoryGateComponents;
  /** By uid, the monotonic time since which a pod has been terminating with its sandbox present. */
  readonly #terminating = new Map<string, number>();

  constructor(components: MemoryGateComponents) {
    this.#components = components;
  }

  /** Call this with every new record of every pod. */
  observe({ pod, lifecycle, sandbox }: PodRecord): void {
    const uid = uidOf(pod);
    if (lifecycle.kind !== 'stopping' || !('id' in sandbox)) this.forget(pod);
    else if (!this.#terminating.has(uid)) {
      this.#terminating.set(uid, this.#components.clock.monotonicMs());
    }
  }

  /** Stops waiting for a pod. Call it when the pod's actor has ended. */
  forget(pod: Pod): void {
    this.#terminating.delete(uidOf(pod));
  }

  /** Resolves when the pod may have its first sandbox. Rejects with code aborted. */
  async pass(pod: Pod, signal: AbortSignal): Promise<void> {
    if (isCriticalPod(pod)) return;
    const { clock, events, availableMemory } = this.#components;
    const arrivedMs = clock.monotonicMs();
    const isRecent = (sinceMs: number) => clock.monotonicMs() - sinceMs < WAIT_MS_MAX;
    const mayWait = () => isRecent(arrivedMs) && this.#terminating.values().some(isRecent);
    for (let polls = 0; mayWait(); polls++) {
      const availableBytes = await availableMemory();
      if (availableBytes === undefined || availableBytes >= SHORT_MIB * 2 ** 20) return;
      if (polls === 0) events.record(podSubject(pod), WAITING);
      await sleep(POLL_MS, clock, signal);
    }
  }
}
