/** Runs the probe of one part: after a doubt, periodically, and for as long as the part is broken. */

import type { Probe, Symptom } from '../contracts/node-health.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';

export type Finding = Omit<Symptom, 'part'>;

/**
 * A probe that takes longer than the current patience counts as hung. The patience is twice the
 * duration of the last successful run, so that a part that is always slow is reported at most once.
 * It is at least the probe's `patienceMs`, whose default this is.
 */
const PATIENCE_MS = 7_000;
const PATIENCE_MS_MAX = 80_000;
/** Watched work, or a run, is slow once it has taken this share of the patience. */
const SLOW_SHARE = 0.25;
/**
 * When the patience has run out, the probe gets this much more time on a second timer. If the whole
 * process was paused, the first timer fires before the probe's waiting answer has been read.
 */
const LAST_CHANCE_MS = 1_000;
/** A run is aborted after this time, since a request to a daemon may never be answered. */
const ABORT_MS = 90_000;
/** So many failures in a row make a symptom. A single failure may be a race with other work. */
const FAILURES_MIN = 3;
const RETRY_MS = 1_000;
/** The pause between runs while the part fails, and the least pause between thorough runs. */
const PAUSE_MS = 3_000;

/** Runs from its creation until `stop`. At most one run is pending, even if that run never ends. */
export class ProbeLoop {
  readonly #probe: Probe;
  readonly #clock: Clock;
  readonly #onFinding: (finding: Finding | undefined) => void;
  #finding: Finding | undefined;
  #running: AbortController | undefined;
  /** Starts the next run, or aborts the pending one. */
  #timer: Timer | undefined;
  /** The next run is thorough. */
  #isDoubted = false;
  /** The next run repeats a slow run. */
  #isRecheck = false;
  #thoroughEndedMs = Number.NEGATIVE_INFINITY;
  #failures = 0;
  readonly #patienceMsMin: number;
  #patienceMs: number;
  #overdue: Timer | undefined;
  /** The pending run has outlasted the patience, but the probe's load explains that. */
  #isExcused = false;
  #isStopped = false;

  constructor(probe: Probe, clock: Clock, onFinding: (finding: Finding | undefined) => void) {
    this.#probe = probe;
    this.#clock = clock;
    this.#onFinding = onFinding;
    this.#patienceMsMin = probe.patienceMs ?? PATIENCE_MS;
    this.#patienceMs = this.#patienceMsMin;
    this.#runAfter(probe.periodMs);
  }

  doubt(): void {
    if (this.#isDoubted || this.#isStopped) return;
    this.#isDoubted = true;
    if (this.#running !== undefined) return;
    this.#runAfter(Math.max(0, this.#thoroughEndedMs + PAUSE_MS - this.#clock.monotonicMs()));
  }

  /** See `Evidence.watch`. */
  watch(work: Promise<unknown>): void {
    const slow = this.#clock.after(this.#patienceMs * SLOW_SHARE, () => this.doubt());
    const succeeded = () => this.#running && !this.#isStopped && this.#restartPatience();
    void work.then(succeeded, () => this.doubt()).finally(() => slow.cancel());
  }

  stop(): void {
    this.#isStopped = true;
    this.#runAfter(undefined);
    this.#running?.abort();
  }

  /** Cancels all timers, and plans the next run unless `delayMs` is undefined. */
  #runAfter(delayMs: number | undefined): void {
    this.#timer?.cancel();
    this.#overdue?.cancel();
    if (delayMs !== undefined) this.#timer = this.#clock.after(delayMs, () => void this.#run());
  }

  #restartPatience(): void {
    const wait = (delayMs: number, action: () => void): void => {
      this.#overdue?.cancel();
      this.#overdue = this.#clock.after(delayMs, action);
    };
    // The load is measured only once a run is slow, so that quick runs cost nothing for it.
    wait(this.#patienceMs * SLOW_SHARE, () => {
      const slowMs = this.#clock.monotonicMs();
      const isHeavy = this.#probe.load?.();
      const decide = () => this.#onOverdue(isHeavy?.(this.#clock.monotonicMs() - slowMs) === true);
      wait(this.#patienceMs * (1 - SLOW_SHARE), () => wait(LAST_CHANCE_MS, decide));
    });
  }

  #onOverdue(isExcused: boolean): void {
    this.#isExcused = isExcused;
    if (isExcused) this.#restartPatience();
    else this.#find({ kind: 'hung', detail: `${this.#probe.what} does not end` });
  }

  async #run(): Promise<void> {
    const { what } = this.#probe;
    const running = new AbortController();
    const isThorough = this.#isDoubted;
    const startedMs = this.#clock.monotonicMs();
    this.#running = running;
    this.#isDoubted = false;
    this.#isExcused = false;
    this.#restartPatience();
    this.#timer = this.#clock.after(ABORT_MS, () => running.abort());
    const failure = await this.#probe.run({ isThorough, signal: running.signal }).then(
      () => undefined,
      (error: unknown) => messageOf(error),
    );
    this.#running = undefined;
    if (this.#isStopped) return;
    const endedMs = this.#clock.monotonicMs();
    if (isThorough) this.#thoroughEndedMs = endedMs;
    if (failure === undefined) this.#succeeded(endedMs - startedMs);
    else this.#failed(`${what} fails: ${failure}`);
  }

  #succeeded(durationMs: number): void {
    this.#failures = 0;
    this.#patienceMs = Math.min(Math.max(2 * durationMs, this.#patienceMsMin), PATIENCE_MS_MAX);
    this.#find(undefined);
    // A long run may have been a hang that has ended. One more run tells: if that run is quick, the
    // patience is short again for the next hang. If it is slow too, more runs would only add load.
    this.#isRecheck = !this.#isRecheck && this.#patienceMs > this.#patienceMsMin;
    this.#isDoubted ||= this.#isRecheck;
    this.#runAfter(this.#isDoubted ? PAUSE_MS : this.#probe.periodMs);
  }

  #failed(detail: string): void {
    // A run under heavy load ends with a timeout, which says nothing about the part.
    if (!this.#isExcused) this.#failures++;
    this.#isRecheck = false;
    this.#isDoubted = true;
    const isConfirmed = this.#failures >= FAILURES_MIN;
    if (isConfirmed) this.#find({ kind: 'failing', detail });
    this.#runAfter(isConfirmed ? PAUSE_MS : RETRY_MS);
  }

  /** Keeps the first text of a fault: an error's text may differ each time, by an id or a port. */
  #find(finding: Finding | undefined): void {
    if (finding?.kind === this.#finding?.kind) return;
    this.#finding = finding;
    this.#onFinding(finding);
  }
}
