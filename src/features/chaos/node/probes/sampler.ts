/** Takes the samples of one probe on a schedule, and sums them by the second. */

import { withDeadline } from '../../../../lib/async.ts';
import type { Clock, Timer } from '../../../../lib/clock.ts';
import { hasCode } from '../../../../lib/errors.ts';
import {
  addSeconds,
  type ProbeOrder,
  type ProbeResults,
  type ProbeSecond,
  secondOf,
  toTenths,
} from '../../kinds/probes.ts';
import type { CheckResult } from './checks.ts';

type Components = {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly perform: (signal: AbortSignal) => Promise<CheckResult>;
};

/**
 * How many seconds each report holds. Without a quorum nothing can be reported, and this covers the
 * longest time for which the probe's lease survives that.
 */
const SECONDS_MAX = 30;
/**
 * If this node's wall clock says that the probe was ordered longer ago than this, the clock is
 * assumed to be wrong, and time is counted from `orderedAtMs`.
 */
const ORDER_AGE_MS_MAX = 10_000;
const BEAT_MS = 20;
const MESSAGE_LENGTH_MAX = 200;

export class Sampler {
  readonly #components: Components;
  readonly #order: ProbeOrder;
  /** Added to the monotonic clock, this gives the time since the StatusCheck or GameDay started. */
  readonly #offsetMs: number;
  readonly #seconds = new Map<number, ProbeSecond>();
  readonly #inFlight = new Set<{ readonly atMs: number }>();
  #timer: Timer | undefined;
  #dueAtMs: number;
  #beatAtMs: number;
  #stalledMs = 0;

  /** Samples at once, and then at each multiple of the interval until `signal` fires. */
  constructor(components: Components, order: ProbeOrder) {
    const { clock, signal } = components;
    this.#components = components;
    this.#order = order;
    const ageMs = clock.nowMs() - order.originMs - order.orderedAtMs;
    const startMs = order.orderedAtMs + (ageMs > 0 && ageMs < ORDER_AGE_MS_MAX ? ageMs : 0);
    this.#offsetMs = startMs - clock.monotonicMs();
    this.#dueAtMs = startMs - 1;
    this.#beatAtMs = startMs;
    signal.addEventListener('abort', () => this.#timer?.cancel(), { once: true });
    if (!signal.aborted) this.#beat();
  }

  /**
   * Returns the seconds whose samples have all ended. `untilMs` reaches up to the next due sample,
   * so the result does not change between two samples, and causes no status write.
   */
  results(): ProbeResults {
    const [oldest] = this.#inFlight;
    const untilMs = secondOf(oldest?.atMs ?? this.#dueAtMs);
    const seconds = [...this.#seconds.values()].filter(({ atMs }) => atMs < untilMs);
    return { untilMs, seconds: seconds.sort((a, b) => a.atMs - b.atMs).slice(-SECONDS_MAX) };
  }

  #nowMs(): number {
    return this.#components.clock.monotonicMs() + this.#offsetMs;
  }

  /**
   * Starts a sample when one is due. While a sample is in flight, this runs every BEAT_MS: a late
   * tick shows that this process stalled, which must not count as the application's latency.
   */
  #beat(): void {
    const nowMs = this.#nowMs();
    const { intervalMs } = this.#order;
    this.#stalledMs = this.#stalledUntilNow();
    if (nowMs >= this.#dueAtMs) {
      this.#dueAtMs = (Math.floor(nowMs / intervalMs) + 1) * intervalMs;
      this.#beatAtMs = nowMs;
      void this.#sample(nowMs);
    }
    const delayMs = Math.min(this.#dueAtMs - nowMs, this.#inFlight.size > 0 ? BEAT_MS : Infinity);
    this.#beatAtMs = nowMs + delayMs;
    this.#timer = this.#components.clock.after(delayMs, () => this.#beat());
  }

  #stalledUntilNow(): number {
    const lateMs = this.#nowMs() - this.#beatAtMs;
    return this.#stalledMs + (lateMs > BEAT_MS ? lateMs : 0);
  }

  async #sample(atMs: number): Promise<void> {
    const { clock, signal, perform } = this.#components;
    const { timeoutMs, slowMs = Infinity } = this.#order;
    const flight = { atMs };
    const stalledBeforeMs = this.#stalledMs;
    this.#inFlight.add(flight);
    const deadline = { deadlineMs: timeoutMs, clock, signal, what: 'the probe' };
    const result = await withDeadline(perform, deadline).catch((error: unknown) =>
      hasCode(error, 'deadline-exceeded') ? undefined : ({ kind: 'unmeasured' } as const),
    );
    this.#inFlight.delete(flight);
    const latencyMs = this.#nowMs() - atMs;
    const awakeMs = latencyMs - (this.#stalledUntilNow() - stalledBeforeMs);
    const sample = { atMs: secondOf(atMs), samples: 1, errors: 0, slow: 0 };
    if (result === undefined) {
      // Drop the timeout if this process stalled for much of it: the answer may have waited unread.
      if (awakeMs < timeoutMs / 2) return;
      const late = slowMs < timeoutMs && { timeouts: 1 };
      this.#add({ ...sample, ...late, errors: 1, message: `no answer within ${timeoutMs} ms` });
    } else if (result.kind === 'failure') {
      this.#add({ ...sample, errors: 1, message: result.message.slice(0, MESSAGE_LENGTH_MAX) });
    } else if (result.kind === 'success' && (latencyMs <= slowMs || awakeMs > slowMs)) {
      const latency = { latencySumMs: toTenths(awakeMs), latencyMaxMs: toTenths(awakeMs) };
      const message = `answered after ${Math.round(awakeMs)} ms`;
      this.#add({ ...sample, ...latency, ...(awakeMs > slowMs && { slow: 1, message }) });
    }
  }

  #add(sample: ProbeSecond): void {
    const known = this.#seconds.get(sample.atMs);
    this.#seconds.set(sample.atMs, known ? addSeconds(known, sample) : sample);
    const [oldest] = this.#seconds.keys();
    // The map holds more seconds than are reported, because it also has those that are incomplete.
    if (oldest !== undefined && this.#seconds.size > 2 * SECONDS_MAX) this.#seconds.delete(oldest);
  }
}
