/**
 * Holds new pods back while memory is short and terminating pods are about to free some. A
 * Deployment does not count the pods that are terminating, so a roll-out can double its pods for a
 * grace period. A small machine then loses its page cache, and neither starts nor stops end.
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

type Situation = {
  readonly availableBytes: number | undefined;
  /** How many terminating pods still have their sandbox. */
  readonly terminating: number;
  readonly waitedMs: number;
};

const SHORT_MIB = 128;
/** A long grace period or a stuck removal must not block other pods for ever. */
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
  /** The uids of the terminating pods that still have their sandbox. */
  readonly #terminating = new Set<string>();

  constructor(components: MemoryGateComponents) {
    this.#components = components;
  }

  /** Takes each new record of each pod. */
  observe({ pod, lifecycle, sandbox }: PodRecord): void {
    if (lifecycle.kind === 'stopping' && 'id' in sandbox) this.#terminating.add(uidOf(pod));
    else this.forget(pod);
  }

  /** The pod's actor has ended. */
  forget(pod: Pod): void {
    this.#terminating.delete(uidOf(pod));
  }

  /** Resolves when the pod may have its first sandbox. Rejects with code aborted. */
  async pass(pod: Pod, signal: AbortSignal): Promise<void> {
    if (this.#terminating.size === 0 || isCriticalPod(pod)) return;
    const { clock, events, availableMemory } = this.#components;
    const sinceMs = clock.monotonicMs();
    for (let polls = 0; ; polls++) {
      const availableBytes = await availableMemory();
      const waitedMs = clock.monotonicMs() - sinceMs;
      if (!mustWait({ availableBytes, terminating: this.#terminating.size, waitedMs })) return;
      if (polls === 0) events.record(podSubject(pod), WAITING);
      await sleep(POLL_MS, clock, signal);
    }
  }
}

/** Pure. */
function mustWait({ availableBytes, terminating, waitedMs }: Situation): boolean {
  const isShort = availableBytes !== undefined && availableBytes < SHORT_MIB * 2 ** 20;
  return isShort && terminating > 0 && waitedMs < WAIT_MS_MAX;
}
