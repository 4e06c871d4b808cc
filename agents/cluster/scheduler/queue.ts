/**
 * The scheduling queue. A pod is *active* (due now), *backing off* (due at a time), or *waiting*
 * (unschedulable until the cluster changes). The backoff grows with each failed attempt, whatever
 * happens in the cluster, so that unschedulable pods do not cause a hot loop in a busy one.
 *
 * Takes time as an input: `nowMs` is monotonic.
 */

import type { Pod } from '../../common/kinds.ts';
import { type PodInfo, podInfo } from './requests.ts';

export type QueueOptions = {
  /** Initial backoff. Default 100 ms. */
  readonly backoffInitialMs?: number;
  /** Maximum backoff. Default 10 s. */
  readonly backoffMaxMs?: number;
};

type Entry = {
  info: PodInfo;
  readonly sinceMs: number;
  attempts: number;
  lastAttemptMs: number;
  phase: 'active' | 'backing-off' | 'waiting' | 'in-flight';
  dueMs: number;
  /** A change that could help occurred during the attempt. */
  helped: boolean;
};

export class SchedulingQueue {
  readonly #entries = new Map<string, Entry>();
  readonly #initialMs: number;
  readonly #maxMs: number;

  constructor(options: QueueOptions = {}) {
    this.#initialMs = options.backoffInitialMs ?? 100;
    this.#maxMs = options.backoffMaxMs ?? 10_000;
  }

  has(uid: string): boolean {
    return this.#entries.has(uid);
  }

  get size(): number {
    return this.#entries.size;
  }

  count(phase: Entry['phase']): number {
    return [...this.#entries.values()].filter((entry) => entry.phase === phase).length;
  }

  /** When the pod entered the queue, and how often it was taken. */
  progressOf(uid: string): Readonly<Pick<Entry, 'sinceMs' | 'attempts'>> | undefined {
    return this.#entries.get(uid);
  }

  /** Adds or updates a pod; a change of its requirements makes it active again. */
  set(pod: Pod, nowMs: number): void {
    const uid = pod.metadata.uid ?? '';
    const entry = this.#entries.get(uid);
    if (!entry) {
      const info = podInfo(pod);
      const phase = 'active';
      const base = { attempts: 0, lastAttemptMs: 0, dueMs: nowMs, helped: false };
      this.#entries.set(uid, { info, sinceMs: nowMs, phase, ...base });
      return;
    }
    const changed = schedulingFields(entry.info.pod) !== schedulingFields(pod);
    entry.info = podInfo(pod);
    if (!changed) return;
    if (entry.phase === 'in-flight') entry.helped = true;
    else entry.phase = 'active';
  }

  delete(uid: string): void {
    this.#entries.delete(uid);
  }

  /** Removes the due pods from the queue, by priority, then by waiting time; they are in flight. */
  take(limit: number, nowMs: number): readonly PodInfo[] {
    const due = [...this.#entries.values()].filter(
      (entry) =>
        entry.phase === 'active' || (entry.phase === 'backing-off' && entry.dueMs <= nowMs),
    );
    due.sort((a, b) => b.info.priority - a.info.priority || a.sinceMs - b.sinceMs);
    return due.slice(0, limit).map((entry) => {
      entry.phase = 'in-flight';
      entry.attempts++;
      entry.lastAttemptMs = nowMs;
      entry.helped = false;
      return entry.info;
    });
  }

  /** The pod is unschedulable: it waits for a change. */
  wait(uid: string, nowMs: number): void {
    const entry = this.#entries.get(uid);
    if (!entry) return;
    if (entry.helped) this.#backOff(entry, nowMs);
    else entry.phase = 'waiting';
  }

  /** An attempt failed for another reason: it is retried after its backoff. */
  retry(uid: string, nowMs: number): void {
    const entry = this.#entries.get(uid);
    if (entry) this.#backOff(entry, nowMs);
  }

  /** Makes the waiting pods that `isHelped` selects due after their backoff. */
  requeue(isHelped: (info: PodInfo) => boolean, nowMs: number): void {
    for (const entry of this.#entries.values()) {
      if (!isHelped(entry.info)) continue;
      if (entry.phase === 'waiting') this.#backOff(entry, nowMs);
      else if (entry.phase === 'in-flight') entry.helped = true;
    }
  }

  /**
   * Milliseconds until a pod is due; 0 if one is now, undefined if none will be without a change.
   */
  msToNext(nowMs: number): number | undefined {
    let next: number | undefined;
    for (const entry of this.#entries.values()) {
      if (entry.phase === 'active') return 0;
      if (entry.phase !== 'backing-off') continue;
      const wait = Math.max(0, entry.dueMs - nowMs);
      if (next === undefined || wait < next) next = wait;
    }
    return next;
  }

  #backOff(entry: Entry, nowMs: number): void {
    const exponent = Math.min(Math.max(entry.attempts - 1, 0), 30);
    const waitMs = Math.min(this.#maxMs, this.#initialMs * 2 ** exponent);
    entry.phase = 'backing-off';
    entry.dueMs = Math.max(nowMs, entry.lastAttemptMs + waitMs);
  }
}

/** The fields of a pod that scheduling depends on: a changed condition needs no new attempt. */
function schedulingFields(pod: Pod): string {
  return JSON.stringify([pod.spec, pod.metadata.labels ?? {}, pod.status?.resourceClaimStatuses]);
}
