/**
 * Runs the background work of orders: fetching and checking packages. Its state is only in memory.
 * After a restart, the leader's repeated order starts the work again.
 */

import { isDeepStrictEqual } from 'node:util';
import { backoffMs } from '../../../../lib/backoff.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { messageOf } from '../../../../lib/errors.ts';
import type { Logger } from '../../../../lib/logger.ts';
import type { Random } from '../../../../lib/random.ts';
import type { InstallerOrder, PackageFacts, Preparation } from '../../protocol/installer.ts';
import { Refusal } from './machine.ts';
import type { Progress } from './package-store.ts';

export type PackageOrder = Extract<InstallerOrder, { digest: string }>;
export type PreparationsDeps = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
};

type Work = (order: PackageOrder, progress: Progress) => Promise<PackageFacts | undefined>;

type Job = {
  readonly order: PackageOrder;
  readonly cancel: AbortController;
  state: Preparation;
  /**
   * Failure counts by reason. They are separate so that a link that was down does not lengthen the
   * backoff after a wrong file.
   */
  readonly failures: Map<string, number>;
  /** When the job may run again, on the monotonic clock. */
  dueMs: number;
  /** When bytes last arrived, on the monotonic clock. */
  progressMs?: number;
  ended?: Promise<void>;
};

const JOBS_MAX = 16;
const MESSAGE_CHARACTERS_MAX = 800;
const BACKOFF = { initialMs: 2_000, maxMs: 60_000 };
/**
 * The backoff after a wrong file. Each retry costs a whole download, perhaps over a metered link.
 */
const WRONG_FILE_BACKOFF = { initialMs: 60_000, factor: 4, maxMs: 24 * 3_600_000 };
const WRONG_FILE: readonly string[] = ['DigestMismatch', 'PackageTooLarge'];
/**
 * A failed transfer that received bytes within this time is reported as TransferInterrupted instead
 * of PackageUnavailable. The leader then does not start the download again on another replica.
 */
const INTERRUPTION_MS_MAX = 3_600_000;

export class Preparations {
  readonly #deps: PreparationsDeps;
  readonly #work: Work;
  /** By action and digest, the oldest first. */
  readonly #jobs = new Map<string, Job>();

  constructor(deps: PreparationsDeps, work: Work) {
    this.#deps = deps;
    this.#work = work;
  }

  /** Starts the order's work if it is new or due again, and returns its state. */
  advance(order: PackageOrder): Preparation {
    const key = `${order.action} ${order.digest}`;
    let job = this.#jobs.get(key);
    if (job === undefined || isOutdated(job, order)) {
      this.#drop(key);
      for (const old of [...this.#jobs.keys()].slice(0, 1 - JOBS_MAX)) this.#drop(old);
      const state = { phase: 'Working', message: 'looking for the package' } as const;
      job = { order, cancel: new AbortController(), state, failures: new Map(), dueMs: -Infinity };
      this.#jobs.set(key, job);
    }
    if (job.dueMs <= this.#deps.clock.monotonicMs()) job.ended = this.#run(job);
    return job.state;
  }

  /** Cancels and forgets work at once. Resolves when it has ended. */
  async cancel(matches: (order: PackageOrder, state: Preparation) => boolean): Promise<void> {
    const matching = [...this.#jobs].filter(([, { order, state }]) => matches(order, state));
    for (const [key] of matching) this.#drop(key);
    for (const [, { ended }] of matching) await ended;
  }

  #drop(key: string): void {
    this.#jobs.get(key)?.cancel.abort();
    this.#jobs.delete(key);
  }

  /**
   * Runs one try. The previous failure stays in `job.state` until this try reports progress or
   * ends.
   */
  async #run(job: Job): Promise<void> {
    const { clock, random, log } = this.#deps;
    const { signal } = job.cancel;
    const tell = (message: string): void => {
      job.state = { phase: 'Working', message };
      job.progressMs = clock.monotonicMs();
    };
    job.dueMs = Infinity;
    try {
      const facts = await this.#work(job.order, { signal, tell });
      job.state = { phase: 'Ready', ...(facts && { facts }) };
    } catch (error) {
      if (signal.aborted) return;
      const reason = reasonOf(error, clock.monotonicMs() - (job.progressMs ?? -Infinity));
      const message = messageOf(error)
        .replace(/[\s\p{Cc}]+/gu, ' ')
        .trim()
        .slice(0, MESSAGE_CHARACTERS_MAX);
      if (job.state.phase !== 'Failed') log.warn({ reason }, message);
      job.state = { phase: 'Failed', reason, message };
      const backoff = WRONG_FILE.includes(reason) ? WRONG_FILE_BACKOFF : BACKOFF;
      const before = job.failures.get(reason) ?? 0;
      job.failures.set(reason, before + 1);
      job.dueMs = clock.monotonicMs() + backoffMs(before, backoff, random);
    }
  }
}

function reasonOf(error: unknown, sinceProgressMs: number): string {
  if (!(error instanceof Refusal)) return 'PreparationFailed';
  const isInterrupted =
    error.reason === 'PackageUnavailable' && sinceProgressMs < INTERRUPTION_MS_MAX;
  return isInterrupted ? 'TransferInterrupted' : error.reason;
}

/**
 * True if `order` needs a new job. Changed terms, such as the keys, need new checks. Changed
 * sources matter only if the job has failed.
 */
function isOutdated(job: Job, order: PackageOrder): boolean {
  const ignored = job.state.phase === 'Failed' ? {} : { from: undefined, url: undefined };
  return !isDeepStrictEqual({ ...job.order, ...ignored }, { ...order, ...ignored });
}
