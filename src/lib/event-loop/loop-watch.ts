/**
 * The watchdog of an event loop. A stalled loop answers no request, and other metrics do not
 * explain it: CPU time looks like work. Each loop beats, 20 times a second while it is busy; a late
 * beat shows how long the stall was, and whether the thread computed, was blocked or had no
 * processor. The two loops watch each other (`loop-beats.ts`): when one is silent, the other
 * samples its stack (`loop-samples.ts`). Idle loops rest: they beat every 5 s, and work in either
 * of them ends the rest of both (`loop-alarm.ts`).
 *
 * Alternatives, measured on Node 24 with a node's code loaded: V8's CPU profiler, running all the
 * time so that it can be read after a stall, costs an idle process 0.2 to 0.9 % of a core and 5
 * MiB, and stops it for 80 to 250 ms at each start; a debugger's pause first receives every script.
 * Beats of an idle loop cost a fifth of `monitorEventLoopDelay` at 10 ms, a sample 0.1 ms of a
 * stall. A thread only for sampling would cost 8 MiB.
 *
 * Limits: a stall is measured to within one beat; the first after an idle time may go unnoticed
 * below 300 ms, and unsampled below 500. One that ends a rest is always noticed, but sampled only
 * from the other loop's next turn on, and if it uses no CPU, from its next beat. A pause of a
 * resting process may go unnoticed below 5 s. A sample is taken when native code returns
 * (JSON.parse, garbage collection), and shows its caller. A very slow machine leaves stalls unsampled.
 */

import { threadId } from 'node:worker_threads';
import type { Instruments, Metric } from '../instruments.ts';
import type { Logger } from '../logger.ts';
import type { Registry } from '../metrics.ts';
import { resolveSourcePositions } from '../source-positions.ts';
import { awaitWork } from './loop-alarm.ts';
import { BEAT_MS, LoopBeats, type LoopName } from './loop-beats.ts';
import { LoopLag } from './loop-lag.ts';
import { LoopMeter, threadCpuMs } from './loop-meter.ts';
import { LoopSampler, LoopSamples } from './loop-samples.ts';
import {
  detectStall,
  type Gap,
  type Sample,
  SamplingBudget,
  type Stall,
  type StallCause,
  StallLimiter,
  summarize,
} from './loop-stall.ts';

export type LoopWatchComponents = { readonly log: Logger; readonly metrics: Registry };

export type LoopWatchOptions = {
  readonly name: LoopName;
  /** From `createBeatTable`; the same for both loops. */
  readonly beats: SharedArrayBuffer;
  /** How long after a log line only much longer stalls get another. Default 10 s. */
  readonly quietMs?: number;
  /** How long both loops are idle before they rest. Default 5 s. */
  readonly restAfterMs?: number;
};

export interface LoopWatch {
  stop(): void;
}

/** The fields of a stall's log line. */
export type StallFacts = {
  readonly loop: string;
  readonly stallMs: number;
  readonly cause: StallCause;
  /** The thread's own CPU time during the stall. */
  readonly cpuMs: number;
  /** Time in which it was runnable without a processor. */
  readonly waitedMs: number;
  /** Functions most often at the top of the stack, and their share of the samples. */
  readonly heaviest: readonly string[];
  /** One stack of the heaviest, innermost first. */
  readonly stack: readonly string[];
  /** Number and total of the stalls since the last line that were not logged. */
  readonly unlogged?: { readonly stalls: number; readonly ms: number };
};

/** The shortest stall that is logged and counted. */
const STALL_MS = 100;
/** A loop that is busy for a smaller share of its time counts as idle. */
const BUSY_SHARE = 0.1;
/** A loop that is overdue by more is sampled: early enough for a stall of 100 ms. */
const OVERDUE_MS = 10;
/** Interval between samples: short at first, longer during a long stall. */
const SAMPLE_MS = { first: 10, most: 250, growth: 1.05 };
const STALLS: Metric = {
  name: 'skein_event_loop_stall_seconds',
  type: 'histogram',
  help: `How long event loops stood still, from ${STALL_MS} ms on, by loop and cause.`,
  labels: ['loop', 'cause'],
  buckets: [0.15, 0.25, 0.5, 1, 2.5, 5, 10, 30],
};
const WHY: Readonly<Record<StallCause, string>> = {
  code: 'while it ran code',
  blocked: 'in a blocking call',
  starved: 'without a processor: this machine is too busy',
  paused: 'because the process or the machine was paused',
};

/** Watches the event loop of the calling thread until stopped. Does not keep the process alive. */
export function watchLoop(components: LoopWatchComponents, options: LoopWatchOptions): LoopWatch {
  return new Watch(components, options);
}

class Watch implements LoopWatch {
  readonly #log: Logger;
  readonly #name: string;
  readonly #instruments: Instruments;
  /** Only for the main thread, since these metrics have no label for the loop. */
  readonly #lag: LoopLag | undefined;
  readonly #beats: LoopBeats;
  readonly #samples = new LoopSamples();
  readonly #limiter: StallLimiter;
  readonly #budget = new SamplingBudget();
  readonly #meter = new LoopMeter(STALL_MS);
  /** Present while the other loop stalls. */
  #sampling: { readonly sampler: LoopSampler; readonly timer: NodeJS.Timeout } | undefined;
  #timer: NodeJS.Timeout;
  #intervalMs: number = BEAT_MS.busy;
  /** Present while the loop rests. */
  #cancelAlarm: (() => number) | undefined;

  constructor({ log, metrics }: LoopWatchComponents, options: LoopWatchOptions) {
    const { name, beats, quietMs, restAfterMs } = options;
    this.#log = log;
    this.#name = name;
    this.#limiter = new StallLimiter(quietMs);
    this.#instruments = metrics.own;
    metrics.own.declare(STALLS);
    this.#lag = name === 'api' ? new LoopLag(metrics.own) : undefined;
    this.#beats = new LoopBeats(beats, { name, threadId, restAfterMs });
    this.#timer = this.#beatIn(this.#beats.beat(true));
    this.#beats.onRoused(() => this.#beat('roused'));
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#cancelAlarm?.();
    this.#stopSampling();
    this.#lag?.stop();
    this.#beats.stop();
    this.#samples.close();
    this.#meter.close();
  }

  #beatIn(ms: number): NodeJS.Timeout {
    this.#intervalMs = ms;
    if (ms === BEAT_MS.resting) {
      this.#cancelAlarm = awaitWork(() => this.#beat('work'));
    }
    return setTimeout(() => this.#beat('timer'), ms).unref();
  }

  #beat(cause: 'timer' | 'work' | 'roused'): void {
    clearTimeout(this.#timer);
    const turnMs = this.#cancelAlarm?.() ?? 0;
    this.#cancelAlarm = undefined;
    const gap = this.#meter.read();
    const samples = this.#samples.take();
    // A beat that ends a rest comes before its timer. It counts as late only by the length of the
    // current turn.
    const intervalMs = Math.min(this.#intervalMs, gap.wallMs - turnMs);
    this.#lag?.record(gap.wallMs - intervalMs);
    const busy = cause === 'work' || gap.wallMs - gap.idleMs > gap.wallMs * BUSY_SHARE;
    this.#timer = this.#beatIn(this.#beats.beat(busy));
    const limits = { intervalMs, limitMs: STALL_MS, sampled: samples.length > 0 };
    const stall = detectStall(gap, limits);
    if (stall !== undefined) void this.#report(stall, gap, samples);
    // After a pause of the process the other loop is overdue as well: a sample would blame its code.
    if (stall?.cause === 'paused') return;
    if (this.#sampling === undefined) this.#sampleOther(SAMPLE_MS.first);
  }

  /** Samples the stack of the other loop for as long as it stalls and the budget lasts. */
  #sampleOther(waitMs: number): void {
    const thread = this.#beats.stalledThread(OVERDUE_MS);
    if (thread === undefined || !this.#budget.allows(performance.now())) {
      this.#stopSampling();
      return;
    }
    const sampler = this.#sampling?.sampler ?? new LoopSampler(thread);
    const cpuMs = threadCpuMs();
    void sampler.sample().then(() => this.#budget.spend(threadCpuMs() - cpuMs, performance.now()));
    const next = () => this.#sampleOther(Math.min(SAMPLE_MS.most, waitMs * SAMPLE_MS.growth));
    this.#sampling = { sampler, timer: setTimeout(next, waitMs).unref() };
  }

  #stopSampling(): void {
    clearTimeout(this.#sampling?.timer);
    this.#sampling?.sampler.close();
    this.#sampling = undefined;
  }

  async #report(
    { stallMs, cause }: Stall,
    { cpuMs, waitedMs }: Gap,
    samples: readonly Sample[],
  ): Promise<void> {
    this.#instruments.of(STALLS, this.#name, cause).observe(stallMs / 1000);
    const unlogged = this.#limiter.admit(stallMs, performance.now());
    if (unlogged === undefined) return;
    // Ignore the samples of a starved thread: it could have been waiting at any place in the code.
    const { heaviest, stack } = summarize(cause === 'starved' ? [] : samples);
    const frames = await resolveSourcePositions([...heaviest, ...stack]);
    const facts: StallFacts = {
      loop: this.#name,
      stallMs: Math.round(stallMs),
      cause,
      cpuMs: Math.round(cpuMs),
      waitedMs: Math.round(waitedMs),
      heaviest: frames.slice(0, heaviest.length),
      stack: frames.slice(heaviest.length),
      ...(unlogged.stalls > 0 ? { unlogged } : {}),
    };
    this.#log.warn(facts, `the event loop stalled ${WHY[cause]}`);
  }
}
