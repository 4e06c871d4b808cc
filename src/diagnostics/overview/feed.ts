/** The overview for any number of watchers. They pull it: without one, nothing is computed. */

import { abortableWait, sleep } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { atOnce } from '../../lib/event-loop/time-budget.ts';
import type { OverviewOptions, ReadAccess } from '../types.ts';
import { type ClusterState, composeOverview, type OtherChecks } from './compose.ts';
import { findShared, RecordedAccess } from './recorded-access.ts';
import type { Survey, Surveys } from './surveys.ts';

type Components = {
  readonly clock: Clock;
  readonly surveys: Surveys;
  readonly observe: () => Promise<ClusterState>;
  /** Asks the other replicas for their failing health checks. Too expensive to do for a watch. */
  readonly otherChecks: () => Promise<OtherChecks>;
};

type Line = { readonly asked: RecordedAccess; readonly bytes: Buffer };

/** One period: a state of the cluster, and the lines that were made of it. */
type Tick = {
  readonly state: Promise<ClusterState>;
  readonly lines: Map<Survey, Line[]>;
  otherChecks?: Promise<OtherChecks>;
  /** Resolves when watchers stop waiting for a survey. */
  readonly late: Promise<void>;
  readonly ended: Promise<void>;
};

const PERIOD_MS = 1000;
/**
 * How long a watcher waits for a survey. A slower survey must not delay updates on members and
 * quorum.
 */
const SURVEY_WAIT_MS = 500;
const NO_SURVEY: Survey = { workloads: [], problems: [], problemCount: 0 };

export class OverviewFeed {
  readonly #components: Components;
  #tick: Tick | undefined;

  constructor(components: Components) {
    this.#components = components;
  }

  /** Yields a line of JSON, then each one that differs from the last. Ends when `signal` fires. */
  async *lines(
    access: ReadAccess,
    signal: AbortSignal,
    options: OverviewOptions = {},
  ): AsyncGenerator<Buffer> {
    let last: Buffer | undefined;
    try {
      while (!signal.aborted) {
        const tick = this.#currentTick();
        const line = await abortableWait(
          this.#lineOf(tick, access, { ...options, signal }),
          signal,
        );
        if (!last?.equals(line)) yield line;
        last = line;
        await abortableWait(tick.ended, signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  #currentTick(): Tick {
    const { clock, observe } = this.#components;
    this.#tick ??= {
      state: observe(),
      lines: new Map(),
      late: sleep(SURVEY_WAIT_MS, clock),
      ended: sleep(PERIOD_MS, clock).then(() => {
        this.#tick = undefined;
      }),
    };
    return this.#tick;
  }

  async #lineOf(
    tick: Tick,
    access: ReadAccess,
    { signal, ...options }: OverviewOptions & { readonly signal: AbortSignal },
  ): Promise<Buffer> {
    const state = await tick.state;
    const { last, next } = await this.#components.surveys.get(access, signal, options);
    // Wait for the first survey, or the overview would claim that all is well. Without a quorum
    // there is a problem to report anyway, so the wait is limited.
    const mayGoWithout = (last !== undefined && !options.isSingle) || !state.status.quorum;
    const newest = await (next && mayGoWithout ? Promise.race([next, tick.late]) : next);
    const survey = newest ?? last ?? NO_SURVEY;
    if (options.isSingle && state.status.quorum) {
      tick.otherChecks ??= this.#components.otherChecks();
      return lineOf({ ...state, otherChecks: await tick.otherChecks }, survey, access);
    }
    const lines = tick.lines.get(survey) ?? [];
    const shared = atOnce(findShared(lines, access));
    if (shared !== undefined) return shared.bytes;
    const asked = new RecordedAccess(access);
    const bytes = lineOf(state, survey, asked);
    tick.lines.set(survey, [...lines, { asked, bytes }]);
    return bytes;
  }
}

function lineOf(state: ClusterState, survey: Survey, access: ReadAccess): Buffer {
  return Buffer.from(`${JSON.stringify(composeOverview(state, survey, access))}\n`);
}
