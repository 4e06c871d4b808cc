/**
 * Detects a peer that died silently, which TCP does not report, and sends nothing on a link that
 * carries traffic. A link is probed when it has been silent for its idle time, or when data that we
 * sent got no reaction; it is dead when the probe gets none either.
 *
 *   listening --idle time, unanswered data, check()--> probing --no bytes in time--> dead
 *       ^------------------- any bytes -------------------/
 */

import type { Clock, Timer } from '../lib/clock.ts';

/** The times of one link; see link-pace.ts. */
export type LinkPace = {
  /** Silence after which the link is probed. */
  readonly idleMs: number;
  /** Time after which data without a reaction is followed by a probe. */
  readonly reactionMs: number;
  /** Time for the answer to a probe. */
  readonly answerMs: number;
};

export type LinkWatchComponents = {
  readonly clock: Clock;
  /** Sends a frame that the peer answers at once. */
  readonly probe: () => void;
  /** Sends a frame that needs no answer. */
  readonly answer: () => void;
  /** The probe has had no answer for a fifth of its time. Default: nothing. */
  readonly onOverdue?: () => void;
  /** Bytes arrived `tookMs` after the probe. Default: nothing. */
  readonly onAnswer?: (tookMs: number) => void;
  /** The probe got no answer; nothing has arrived for `silentMs`. */
  readonly onDead: (silentMs: number) => void;
};

/**
 * The wait for an answer is split into this many consecutive timers instead of one deadline. After
 * a stall of this process the answer may have arrived but not yet been read. A stall of any length
 * uses up only one timer, so it does not make the link look dead.
 */
const ANSWER_STEPS = 5;

type Phase =
  | { readonly kind: 'listening' }
  | { readonly kind: 'probing'; readonly sinceMs: number; stepsLeft: number }
  | { readonly kind: 'stopped' };

const LISTENING: Phase = { kind: 'listening' };

/** Watches one link. Traffic only updates timestamps, which the timer evaluates when it fires. */
export class LinkWatch {
  readonly #components: LinkWatchComponents;
  #pace: LinkPace;
  #phase = LISTENING;
  #heardMs: number;
  /** When we sent the first data since the peer's last bytes. */
  #unansweredMs: number | undefined;
  /** When the first data since our own last frame arrived. */
  #owedMs: number | undefined;
  #timer: Timer | undefined;
  #timerDueMs = 0;

  constructor(components: LinkWatchComponents, pace: LinkPace) {
    this.#components = components;
    this.#pace = pace;
    this.#heardMs = components.clock.monotonicMs();
    this.#listen();
  }

  /** While a probe is under way: for how long nothing has arrived. */
  get doubtedMs(): number | undefined {
    if (this.#phase.kind !== 'probing') return undefined;
    return this.#components.clock.monotonicMs() - this.#heardMs;
  }

  setPace(pace: LinkPace): void {
    this.#pace = pace;
    this.#maybeAdvanceTimer();
  }

  /** Bytes arrived on the control stream. */
  heard(): void {
    this.#heardMs = this.#components.clock.monotonicMs();
    this.#unansweredMs = undefined;
    if (this.#phase.kind !== 'probing') return;
    const tookMs = this.#heardMs - this.#phase.sinceMs;
    this.#phase = LISTENING;
    this.#listen();
    this.#components.onAnswer?.(tookMs);
  }

  /**
   * Bytes arrived on a stream other than the control stream. While they keep coming, we send
   * answers without being probed, because on a slow link the sender's probe is stuck behind its own
   * data.
   */
  received(): void {
    this.heard();
    this.#owedMs ??= this.#heardMs;
    if (this.#heardMs - this.#owedMs >= this.#pace.reactionMs) this.answer();
  }

  /** We sent data on a stream other than the control stream. */
  sent(): void {
    this.#owedMs = undefined;
    if (this.#unansweredMs !== undefined) return;
    this.#unansweredMs = this.#components.clock.monotonicMs();
    this.#maybeAdvanceTimer();
  }

  /** Tells the peer that we are alive. */
  answer(): void {
    this.#owedMs = undefined;
    this.#components.answer();
  }

  /** Probes now, unless a probe is under way. */
  check(): void {
    if (this.#phase.kind !== 'listening') return;
    const sinceMs = this.#components.clock.monotonicMs();
    this.#phase = { kind: 'probing', sinceMs, stepsLeft: ANSWER_STEPS };
    this.#components.probe();
    this.#setTimer(this.#pace.answerMs / ANSWER_STEPS);
  }

  stop(): void {
    this.#phase = { kind: 'stopped' };
    this.#timer?.cancel();
  }

  #probeDueMs(): number {
    const { idleMs, reactionMs } = this.#pace;
    return Math.min(this.#heardMs + idleMs, (this.#unansweredMs ?? Infinity) + reactionMs);
  }

  #maybeAdvanceTimer(): void {
    if (this.#phase.kind === 'listening' && this.#probeDueMs() < this.#timerDueMs) this.#listen();
  }

  #listen(): void {
    this.#setTimer(Math.max(0, this.#probeDueMs() - this.#components.clock.monotonicMs()));
  }

  #setTimer(delayMs: number): void {
    const { clock } = this.#components;
    this.#timer?.cancel();
    this.#timerDueMs = clock.monotonicMs() + delayMs;
    this.#timer = clock.after(delayMs, () => this.#onTimer());
  }

  #onTimer(): void {
    const nowMs = this.#components.clock.monotonicMs();
    const phase = this.#phase;
    if (phase.kind !== 'probing') {
      // Compared with the timer's own time as well, since a timer may fire a fraction early.
      if (this.#probeDueMs() <= Math.max(nowMs, this.#timerDueMs)) this.check();
      else this.#listen();
    } else if (--phase.stepsLeft > 0) {
      this.#setTimer(this.#pace.answerMs / ANSWER_STEPS);
      if (phase.stepsLeft === ANSWER_STEPS - 1) this.#components.onOverdue?.();
    } else {
      this.stop();
      this.#components.onDead(nowMs - this.#heardMs);
    }
  }
}
