/** Paces and shares the part of the overview that reads every object. */

import type { Down, Problem, Unobserved, WorkloadCount } from '../../contracts/diagnostics.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { runYielding } from '../../lib/event-loop/time-budget.ts';
import type { ProxyFault } from '../outbound/observations.ts';
import type { OverviewOptions, ReadAccess } from '../types.ts';
import { findShared, RecordedAccess } from './recorded-access.ts';

export type Survey = {
  readonly workloads: readonly WorkloadCount[];
  readonly down?: Down | undefined;
  readonly problems: readonly Problem[];
  readonly problemCount: number;
  readonly unobserved?: Unobserved | undefined;
  /** Absent if the user may not get nodes. */
  readonly proxyFaults?: readonly ProxyFault[] | undefined;
};

type Components = {
  readonly clock: Clock;
  /** Changes with every write to the store. */
  readonly revision: () => number;
  /** The number of objects in the store. */
  readonly objects: () => number;
  readonly survey: (access: ReadAccess) => Promise<Survey>;
};

type Known = {
  readonly asked: RecordedAccess;
  readonly survey: Survey;
  readonly revision: number;
  readonly begunMs: number;
  /** The survey is not repeated before it has this age. */
  readonly pauseMs: number;
  isUsed: boolean;
  next?: Promise<Survey>;
};

/** A little less than the feed's period, so that each of its ticks finds a cheap survey due. */
const PAUSE_MIN_MS = 800;
const PAUSE_MAX_MS = 60_000;
/**
 * The pause after a survey, as a multiple of its cost. All surveys together then take a thirtieth
 * of the time, as far as PAUSE_MAX_MS allows.
 */
const PAUSE_PER_COST = 30;
/**
 * Caps the cost that is attributed to a survey. A survey that takes longer has waited for other
 * work, as after a fail-over. That is when problems arise, so the wait must not delay the next
 * survey.
 */
const COST_MS_MAX = { base: 200, perObject: 0.05 };
/**
 * A survey is repeated at this age even if the store has not changed. Problems also arise as time
 * passes: a deadline is missed, or a certificate expires.
 */
const UNCHANGED_MS = 10_000;
const SWEEP_MS = 10_000;

/** The latest survey for each set of permissions in use. They are computed one at a time. */
export class Surveys {
  readonly #components: Components;
  readonly #known = new Set<Known>();
  #queue: Promise<unknown> = Promise.resolve();
  #sweep: Timer | undefined;

  constructor(components: Components) {
    this.#components = components;
  }

  /**
   * Returns the last survey that `access` may have, and the next survey if one is due. At least one
   * of the two is set. With `isSingle` a survey is due regardless of its cost, since no later line
   * will correct the answer.
   */
  async get(
    access: ReadAccess,
    signal: AbortSignal,
    { isSingle = false }: OverviewOptions = {},
  ): Promise<{ readonly last?: Survey; readonly next?: Promise<Survey> }> {
    const known = await this.#find(access);
    if (known === undefined) {
      const first = async () => {
        signal.throwIfAborted();
        return (await this.#find(access))?.survey ?? this.#compute(access);
      };
      return { next: this.#enqueue(first) };
    }
    known.isUsed = true;
    if (!this.#isDue(known, isSingle)) return { last: known.survey };
    known.next ??= this.#enqueue(() => this.#compute(access, known));
    // The next survey may run with another user's access, and make checks on which the two users
    // differ. So look again for a survey that this user may have.
    const next = known.next.then(async () => (await this.#find(access))?.survey ?? known.survey);
    return { last: known.survey, next };
  }

  #find(access: ReadAccess): Promise<Known | undefined> {
    return runYielding(findShared(this.#known, access), this.#components.clock);
  }

  #isDue({ begunMs, pauseMs, revision }: Known, isSingle: boolean): boolean {
    const ageMs = this.#components.clock.monotonicMs() - begunMs;
    // Ignore the revision, since a network path can break without any write to the store.
    if (isSingle) return ageMs >= PAUSE_MIN_MS;
    return ageMs >= pauseMs && (ageMs >= UNCHANGED_MS || revision !== this.#components.revision());
  }

  #enqueue(work: () => Promise<Survey>): Promise<Survey> {
    const done = this.#queue.then(work);
    this.#queue = done.catch(() => {});
    return done;
  }

  async #compute(access: ReadAccess, replaced?: Known): Promise<Survey> {
    const { clock } = this.#components;
    const asked = new RecordedAccess(access);
    const [begunMs, revision] = [clock.monotonicMs(), this.#components.revision()];
    const survey = await this.#components.survey(asked).finally(() => {
      if (replaced !== undefined) this.#known.delete(replaced);
    });
    const costMsMax = COST_MS_MAX.base + COST_MS_MAX.perObject * this.#components.objects();
    const costMs = Math.min(clock.monotonicMs() - begunMs, costMsMax);
    const fairMs = costMs * PAUSE_PER_COST * (this.#known.size + 1);
    const pauseMs = Math.min(Math.max(fairMs, PAUSE_MIN_MS), PAUSE_MAX_MS);
    this.#known.add({ asked, survey, revision, begunMs, pauseMs, isUsed: true });
    this.#sweep ??= clock.after(SWEEP_MS, () => this.#forgetUnused());
    return survey;
  }

  #forgetUnused(): void {
    for (const known of this.#known) {
      if (!known.isUsed) this.#known.delete(known);
      known.isUsed = false;
    }
    const again = () => this.#forgetUnused();
    this.#sweep = this.#known.size > 0 ? this.#components.clock.after(SWEEP_MS, again) : undefined;
  }
}
