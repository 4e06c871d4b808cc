/** Repeats the fetch of one revision's artifacts until it succeeds, and says how it stands. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { sleep } from '../../../../lib/async.ts';
import { backoffMs } from '../../../../lib/backoff.ts';
import { hasCode, messageOf, SkeinError } from '../../../../lib/errors.ts';

export type ArtifactsState =
  | { readonly state: 'Ready' }
  | { readonly state: 'Fetching' | 'Failed'; readonly message: string };

export type Attempt = {
  readonly signal: AbortSignal;
  /** Names what the following progress and errors are about. */
  readonly begin: (subject: string) => void;
  readonly tell: (progress: string) => void;
};

type Context = Pick<ControllerContext, 'clock' | 'random' | 'signal'>;

/** Each new message is a write at the site and at the hub. */
const PROGRESS_MS = 60_000;
const BACKOFF = { initialMs: 1_000, maxMs: 2 * 60_000 };
const FAULT_BACKOFF = { initialMs: 2_000, maxMs: 15 * 60_000 };
/** Each of these tries costs a whole blob, perhaps over a metered link. */
const DAMAGE_BACKOFF = { initialMs: 60_000, factor: 4, maxMs: 24 * 3_600_000 };
/** A failure may undo a whole roll-out, so one error of Docker is not enough. */
const FAULTS_TOLERATED = 2;

export class FetchJob {
  readonly #context: Context;
  readonly #onChange: () => void;
  readonly #cancel = new AbortController();
  #state: ArtifactsState = { state: 'Fetching', message: 'looking for its images and packages' };
  #subject = 'its images and packages';
  #toldMs = -Infinity;
  /** Errors that end without a person, since the last progress. */
  #interruptions = 0;
  #faults = 0;
  #damages = 0;
  #wake: AbortController | undefined;

  constructor(context: Context, work: (attempt: Attempt) => Promise<void>, onChange: () => void) {
    this.#context = context;
    this.#onChange = onChange;
    void this.#run(work);
  }

  get state(): ArtifactsState {
    return this.#state;
  }

  /** Ends the wait after an interruption. */
  resume(): void {
    this.#wake?.abort();
  }

  cancel(): void {
    this.#cancel.abort();
  }

  async #run(work: (attempt: Attempt) => Promise<void>): Promise<void> {
    const signal = AbortSignal.any([this.#context.signal, this.#cancel.signal]);
    const begin = (subject: string) => {
      this.#subject = subject;
    };
    while (!signal.aborted) {
      this.#wake = new AbortController();
      try {
        await work({ signal, begin, tell: (progress) => this.#tell(progress) });
        return this.#become({ state: 'Ready' });
      } catch (error) {
        if (signal.aborted) return;
        const until = isInterruption(error) ? AbortSignal.any([signal, this.#wake.signal]) : signal;
        await sleep(this.#failed(error), this.#context.clock, until).catch(() => {});
      }
    }
  }

  /** Returns the time until the next try. */
  #failed(error: unknown): number {
    const { random } = this.#context;
    const message = `${this.#subject}: ${messageOf(error)}`;
    if (isInterruption(error)) {
      this.#become({ state: 'Fetching', message });
      return backoffMs(this.#interruptions++, BACKOFF, random);
    }
    const isTolerated = this.#faults + this.#damages < FAULTS_TOLERATED;
    this.#become({ state: isTolerated ? 'Fetching' : 'Failed', message });
    if (hasCode(error, 'data-damaged')) return backoffMs(this.#damages++, DAMAGE_BACKOFF, random);
    return backoffMs(this.#faults++, FAULT_BACKOFF, random);
  }

  #tell(progress: string): void {
    const nowMs = this.#context.clock.monotonicMs();
    if (this.#interruptions === 0 && nowMs - this.#toldMs < PROGRESS_MS) return;
    this.#interruptions = 0;
    this.#toldMs = nowMs;
    this.#become({ state: 'Fetching', message: `${this.#subject}: ${progress}` });
  }

  #become(state: ArtifactsState): void {
    this.#state = state;
    this.#onChange();
  }
}

function isInterruption(error: unknown): boolean {
  if (hasCode(error, 'runtime-failed', 'store-full')) return false;
  return (
    (error instanceof SkeinError && error.retryable) ||
    hasCode(error, 'peer-unreachable', 'stream-closed', 'deadline-exceeded', 'aborted')
  );
}
