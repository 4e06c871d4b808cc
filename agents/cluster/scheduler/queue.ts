/**
 * The scheduling queue. A pod is *active* (due now), *backing off* (due at a time), or *waiting*
 * (unschedulable until the cluster changes). The backoff grows with each failed attempt, whatever
 * happens in the cluster, so that unschedulable pods do not cause a hot loop in a busy one.
 *
 * Each phase has its own collection, so no operation looks at all pods.
 *
 * Takes time as an input: `nowMs` is monotonic.
 */

import { type BackoffOptions, backoffMs } from '../../../src/lib/backoff.ts';
import type { Pod } from '../../common/kinds.ts';
import { Heap } from './heap.ts';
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
  /** Its number in the order of arrival. */
  readonly arrival: number;
  attempts: number;
  lastAttemptMs: number;
  phase: 'active' | 'backing-off' | 'waiting' | 'deciding' | 'binding';
  dueMs: number;
  /** A change that could help occurred during the attempt. */
  helped: boolean;
};

export class SchedulingQueue {
  readonly #entries = new Map<string, Entry>();
  readonly #phases = {
    active: new Heap<Entry>((a, b) => b.info.priority - a.info.priority || a.arrival - b.arrival),
    'backing-off': new Heap<Entry>((a, b) => a.dueMs - b.dueMs),
    waiting: new Set<Entry>(),
    deciding: new Set<Entry>(),
    binding: new Set<Entry>(),
  };
  /** The `requeue` topics that are known to help none of the pods that are waiting now. */
  readonly #useless = new Set<string>();
  #arrivals = 0;
  readonly #backoff: BackoffOptions;

  constructor(options: QueueOptions = {}) {
    const { backoffInitialMs = 100, backoffMaxMs = 10_000 } = options;
    this.#backoff = { initialMs: backoffInitialMs, maxMs: backoffMaxMs };
  }

  has(uid: string): boolean {
    return this.#entries.has(uid);
  }

  get size(): number {
    return this.#entries.size;
  }

  count(phase: Entry['phase']): number {
    return this.#phases[phase].size;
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
      const base = { attempts: 0, lastAttemptMs: 0, dueMs: nowMs, helped: false };
      const arrival = this.#arrivals++;
      const added: Entry = {
        info: podInfo(pod),
        sinceMs: nowMs,
        arrival,
        phase: 'active',
        ...base,
      };
      this.#entries.set(uid, added);
      this.#phases.active.add(added);
      return;
    }
    const changed = schedulingFields(entry.info.pod) !== schedulingFields(pod);
    entry.info = podInfo(pod);
    if (!changed) return;
    if (entry.phase === 'deciding' || entry.phase === 'binding') entry.helped = true;
    else this.#move(entry, 'active');
  }

  delete(uid: string): void {
    const entry = this.#entries.get(uid);
    if (entry) this.#phases[entry.phase].delete(entry);
    this.#entries.delete(uid);
  }

  /** Returns the due pods, by priority, then by waiting time, and marks them as being decided. */
  take(limit: number, nowMs: number): readonly PodInfo[] {
    const { active, 'backing-off': backingOff } = this.#phases;
    while (backingOff.first && backingOff.first.dueMs <= nowMs)
      this.#move(backingOff.first, 'active');
    const taken: PodInfo[] = [];
    for (let entry = active.first; entry && taken.length < limit; entry = active.first) {
      this.#move(entry, 'deciding');
      entry.attempts++;
      entry.lastAttemptMs = nowMs;
      entry.helped = false;
      taken.push(entry.info);
    }
    return taken;
  }

  /** A node was chosen for the pod. It stays in the queue until its binding is visible or fails. */
  bind(uid: string): void {
    const entry = this.#entries.get(uid);
    if (entry) this.#move(entry, 'binding');
  }

  /** The pod is unschedulable: it waits for a change. */
  wait(uid: string, nowMs: number): void {
    const entry = this.#entries.get(uid);
    if (!entry) return;
    this.#useless.clear();
    if (entry.helped) this.#backOff(entry, nowMs);
    else this.#move(entry, 'waiting');
  }

  /** An attempt failed for another reason: it is retried after its backoff. */
  retry(uid: string, nowMs: number): void {
    const entry = this.#entries.get(uid);
    if (entry) this.#backOff(entry, nowMs);
  }

  /**
   * Makes the waiting pods that `isHelped` selects due after their backoff. Calls with the same
   * `topic` (default none) must select the same pods, so a repeated call skips the waiting pods
   * until another pod has started to wait.
   */
  requeue(isHelped: (info: PodInfo) => boolean, nowMs: number, topic?: string): void {
    for (const entry of this.#phases.deciding) entry.helped ||= isHelped(entry.info);
    if (topic !== undefined && this.#useless.has(topic)) return;
    for (const entry of this.#phases.waiting) if (isHelped(entry.info)) this.#backOff(entry, nowMs);
    if (topic !== undefined) this.#useless.add(topic);
  }

  /**
   * Milliseconds until a pod is due; 0 if one is now, undefined if none will be without a change.
   */
  msToNext(nowMs: number): number | undefined {
    if (this.#phases.active.size > 0) return 0;
    const next = this.#phases['backing-off'].first;
    return next && Math.max(0, next.dueMs - nowMs);
  }

  #backOff(entry: Entry, nowMs: number): void {
    const waitMs = backoffMs(Math.max(entry.attempts - 1, 0), this.#backoff);
    this.#move(entry, 'backing-off', Math.max(nowMs, entry.lastAttemptMs + waitMs));
  }

  #move(entry: Entry, phase: Entry['phase'], dueMs = entry.dueMs): void {
    this.#phases[entry.phase].delete(entry);
    entry.phase = phase;
    entry.dueMs = dueMs;
    this.#phases[phase].add(entry);
  }
}

/** The fields of a pod that scheduling depends on: a changed condition needs no new attempt. */
function schedulingFields(pod: Pod): string {
  return JSON.stringify([pod.spec, pod.metadata.labels ?? {}, pod.status?.resourceClaimStatuses]);
}
