/**
 * The leader's in-memory timers for one experiment. A new leader starts without them, which only
 * makes it wait longer.
 */

import type { Clock } from '../../../../lib/clock.ts';
import type { Injection } from '../../kinds/injection.ts';

/**
 * This long after `spec.stop`, the fault is over even if the node has not answered. The node no
 * longer renews the fault's lease, and the last renewal lasts less than this.
 */
export const LEASE_OVER_MS = 35_000;
/** After this time an effect should show in the counters, which nodes report every five seconds. */
const EFFECT_DUE_MS = 15_000;
/**
 * Choosing among many pods is costly. After each choice comes a pause of its run time divided by
 * this share, up to CHOICE_PAUSE_MS_MAX.
 */
const CHOICE_SHARE = 0.2;
const CHOICE_PAUSE_MS_MAX = 5_000;
const COUNTERS_EVERY_MS = 1_000;

/**
 * Answers whether something is due, on the monotonic clock, which a NodeChaos cannot shift. Each
 * answer "not yet" also records the due time, so that `againAfterMs` schedules a reconcile for it.
 */
export class RunTimers {
  readonly #clock: Clock;
  /** By the uid of an Injection: when this leader first saw it, and first saw its `spec.stop`. */
  readonly #seenAtMs = new Map<string, { live: number; stop?: number }>();
  #end: { readonly wallMs: number; readonly atMs: number } | undefined;
  #isChoiceStale = true;
  #chooseAtMs = 0;
  #countersAtMs = 0;
  #nextMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Begins a reconcile, and forgets the Injections that are gone. */
  begin(injections: readonly Injection[]): void {
    this.#nextMs = undefined;
    const nowMs = this.#clock.monotonicMs();
    const earlier = new Map(this.#seenAtMs);
    this.#seenAtMs.clear();
    for (const { metadata, spec } of injections) {
      const seen = earlier.get(metadata.uid ?? '') ?? { live: nowMs };
      if (spec.stop) seen.stop ??= nowMs;
      this.#seenAtMs.set(metadata.uid ?? '', seen);
    }
  }

  /**
   * The time until the earliest thing that was not yet due in this reconcile; undefined if there is
   * none.
   */
  get againAfterMs(): number | undefined {
    if (this.#nextMs === undefined) return undefined;
    return Math.max(1, Math.ceil(this.#nextMs - this.#clock.monotonicMs()));
  }

  /** True if `remainingMs` is not positive. */
  isDueIn(remainingMs: number): boolean {
    if (remainingMs <= 0) return true;
    const atMs = this.#clock.monotonicMs() + remainingMs;
    this.#nextMs = Math.min(this.#nextMs ?? atMs, atMs);
    return false;
  }

  /** The time until a record's `endsAtMs`. The wall clock is read only when that value is new. */
  remainingMs(wallMs: number): number {
    const nowMs = this.#clock.monotonicMs();
    if (this.#end?.wallMs !== wallMs) {
      this.#end = { wallMs, atMs: nowMs + wallMs - this.#clock.nowMs() };
    }
    return this.#end.atMs - nowMs;
  }

  /** True if the node has not answered a stop for longer than its lease can last. */
  isLeaseOver({ metadata }: Injection): boolean {
    const stopMs = this.#seenAtMs.get(metadata.uid ?? '')?.stop;
    return stopMs !== undefined && this.#isDueAt(stopMs + LEASE_OVER_MS);
  }

  /** True if the Injection is old enough to have reported counters. */
  isEffectDue({ metadata }: Injection): boolean {
    const liveMs = this.#seenAtMs.get(metadata.uid ?? '')?.live;
    return liveMs !== undefined && this.#isDueAt(liveMs + EFFECT_DUE_MS);
  }

  /**
   * Marks the choice of targets as outdated. With `soon`, it is made again after the usual pause.
   * With `first`, it is made at the next reconcile, before any Injection is written.
   */
  invalidateChoice(when: 'soon' | 'first'): void {
    this.#isChoiceStale = true;
    if (when === 'first') this.#chooseAtMs = 0;
  }

  /** Calls `choose` if the choice is stale and the pause after the last one is over. */
  async maybeChoose<T>(choose: () => Promise<T>): Promise<T | undefined> {
    if (!this.#isChoiceStale || !this.#isDueAt(this.#chooseAtMs)) return undefined;
    this.#isChoiceStale = false;
    const startMs = this.#clock.monotonicMs();
    const choice = await choose();
    const endMs = this.#clock.monotonicMs();
    this.#chooseAtMs = endMs + Math.min(CHOICE_PAUSE_MS_MAX, (endMs - startMs) / CHOICE_SHARE);
    return choice;
  }

  /** Rate-limits status writes in which only counters have changed: true at most once a second. */
  mayWriteCounters(): boolean {
    if (!this.#isDueAt(this.#countersAtMs)) return false;
    this.#countersAtMs = this.#clock.monotonicMs() + COUNTERS_EVERY_MS;
    return true;
  }

  #isDueAt(atMs: number): boolean {
    return this.isDueIn(atMs - this.#clock.monotonicMs());
  }
}
