/** Runs the probe of one part: after a doubt, periodically, and for as long as the part is broken. */

import type { Probe, Symptom } from '../contracts/node-health.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';

export type Finding = Omit<Symptom, 'part'>;

/**
 * A probe that takes longer than the current patience counts as hung. The patience is twice the
 * duration of the last successful run, within these bounds, so that a part that is always slow is
 * reported at most once.
 */
const PATIENCE_MS_MIN = 7_000;
const PATIENCE_MS_MAX = 60_000;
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
  #timers: Timer[] = [];
  /** The next run is thorough. */
  #isDoubted = false;
  #thoroughEndedMs = Number.NEGATIVE_INFINITY;
  #failures = 0;
  #patienceMs = PATIENCE_MS_MIN;
  #isStopped = false;

  constructor(probe: Probe, clock: Clock, onFinding: (finding: Finding | undefined) => void) {
    this.#probe = probe;
    this.#clock = clock;
    this.#onFinding = onFinding;
    this.#runAfter(probe.periodMs);
  }

  doubt(): void {
    if (this.#isDoubted || this.#isStopped) return;
    this.#isDoubted = true;
    if (this.#running !== undefined) return;
    this.#runAfter(Math.max(0, this.#thoroughEndedMs + PAUSE_MS - this.#clock.monotonicMs()));
  }

  stop(): void {
    this.#isStopped = true;
    this.#runAfter(undefined);
    this.#running?.abort();
  }

  /** Cancels all timers, and plans the next run unless `delayMs` is undefined. */
  #runAfter(delayMs: number | undefined): void {
    for (const timer of this.#timers.splice(0)) timer.cancel();
    if (delayMs !== undefined) this.#after(delayMs, () => void this.#run());
  }

  #after(delayMs: number, action: () => void): void {
    this.#timers.push(this.#clock.after(delayMs, action));
  }

  async #run(): Promise<void> {
    const { what } = this.#probe;
    const running = new AbortController();
    const isThorough = this.#isDoubted;
    const startedMs = this.#clock.monotonicMs();
    this.#running = running;
    this.#isDoubted = false;
    this.#after(this.#patienceMs, () =>
      this.#after(LAST_CHANCE_MS, () =>
        this.#find({ kind: 'hung', detail: `${what} does not end` }),
      ),
    );
    this.#after(ABORT_MS, () => running.abort());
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
    this.#patienceMs = Math.min(Math.max(2 * durationMs, PATIENCE_MS_MIN), PATIENCE_MS_MAX);
    this.#find(undefined);
    // A long run may have been a hang that has ended. The next run tells: if that run is quick, the
    // patience is short again for the next hang.
    this.#isDoubted ||= this.#patienceMs > PATIENCE_MS_MIN;
    this.#runAfter(this.#isDoubted ? PAUSE_MS : this.#probe.periodMs);
  }

  #failed(detail: string): void {
    this.#failures++;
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
