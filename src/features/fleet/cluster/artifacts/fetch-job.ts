/**
 * Retries the fetch of one revision's images and packages until it succeeds, and reports its state.
 */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { sleep } from '../../../../lib/async.ts';
import { backoffMs } from '../../../../lib/backoff.ts';
import { hasCode, messageOf, SkeinError } from '../../../../lib/errors.ts';

export type ArtifactsState =
  | { readonly state: 'Ready' }
  | { readonly state: 'Fetching' | 'Failed'; readonly message: string };

export type Attempt = {
  readonly signal: AbortSignal;
  /** Names the image or package that later progress and error messages refer to. */
  readonly begin: (subject: string) => void;
  readonly tell: (progress: string) => void;
};

type Context = Pick<ControllerContext, 'clock' | 'random' | 'signal'>;

/** The interval between progress messages. Each causes a status write at the site and the hub. */
const PROGRESS_MS = 60_000;
const BACKOFF = { initialMs: 1_000, maxMs: 2 * 60_000 };
const FAULT_BACKOFF = { initialMs: 2_000, maxMs: 15 * 60_000 };
/**
 * For a blob with a wrong digest. Each retry transfers the whole blob again, perhaps over a metered
 * link.
 */
const DAMAGE_BACKOFF = { initialMs: 60_000, factor: 4, maxMs: 24 * 3_600_000 };
/**
 * The number of errors after which the job still reports `Fetching`. `Failed` may make the hub undo
 * a whole roll-out, and a single error of Docker should not cause that.
 */
const FAULTS_TOLERATED = 2;

export class FetchJob {
  readonly #context: Context;
  readonly #onChange: () => void;
  readonly #cancel = new AbortController();
  #state: ArtifactsState = { state: 'Fetching', message: 'looking for its images and packages' };
  #subject = 'its images and packages';
  #toldMs = -Infinity;
  /** The number of transient errors, such as a cut link, since the last progress. */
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

  /** Retries at once if the job is backing off after a transient error, such as a cut link. */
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

  /** Records a failed attempt, and returns the delay before the next attempt. */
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
