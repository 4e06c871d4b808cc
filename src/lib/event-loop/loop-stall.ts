/**
 * Classifies event loop stalls: their cause, the functions that ran, and whether to sample and log
 * them. Pure.
 */

/**
 * `code`: the thread computed for longer than the limit. `blocked`: it was in a call that did not
 * return (a synchronous read, a page fault). `starved`: it was runnable without a processor.
 * `paused`: the process or the machine was stopped.
 */
export type StallCause = 'code' | 'blocked' | 'starved' | 'paused';

/** How a thread spent the time between two beats, in milliseconds. */
export type Gap = {
  readonly wallMs: number;
  /** Spent waiting for events, as libuv counts it. */
  readonly idleMs: number;
  /** The thread's own CPU time. */
  readonly cpuMs: number;
  /** Spent runnable without a processor. 0 if the kernel does not count it. */
  readonly waitedMs: number;
};

export type Stall = {
  readonly stallMs: number;
  readonly cause: StallCause;
};

/** One function of a sampled stack: `name file:line`. The innermost comes first in a stack. */
export type Sample = readonly string[];

/** Functions listed besides the stack. */
const HEAVIEST_MAX = 5;
const STACK_FRAMES_MAX = 12;

/**
 * Returns the stall in a gap between beats that should be `intervalMs` apart; undefined if it is
 * shorter than `limitMs`. `sampled` is true if samples were taken meanwhile.
 */
export function detectStall(
  gap: Gap,
  options: { readonly intervalMs: number; readonly limitMs: number; readonly sampled: boolean },
): Stall | undefined {
  const { wallMs, idleMs, cpuMs, waitedMs } = gap;
  const { intervalMs, limitMs, sampled } = options;
  // A loop that was paused while it waited for events shows only idle time. So the stall is the
  // greater of the beat's delay and the busy time.
  const stallMs = Math.max(wallMs - intervalMs, wallMs - idleMs);
  // If the beat came nearly on time, the loop was busy but not stalled.
  if (stallMs < limitMs || wallMs - intervalMs < limitMs / 2) return undefined;
  // This much CPU time stalls the loop on an idle machine as well.
  if (cpuMs >= limitMs) return { stallMs, cause: 'code' };
  const restMs = stallMs - cpuMs - waitedMs;
  if (waitedMs >= restMs) return { stallMs, cause: 'starved' };
  // A loop that only waited for events was not blocked by a call. Neither was one without samples:
  // the sampling thread was stopped as well.
  return { stallMs, cause: idleMs > restMs / 2 || !sampled ? 'paused' : 'blocked' };
}

/**
 * Summarizes samples: the functions most often on top, with their share, and the stack of the
 * first.
 */
export function summarize(samples: readonly Sample[]): {
  readonly heaviest: readonly string[];
  readonly stack: readonly string[];
} {
  const counts = new Map<string, number>();
  for (const [top = ''] of samples) counts.set(top, (counts.get(top) ?? 0) + 1);
  const ranked = [...counts].sort(([, one], [, other]) => other - one);
  const heaviest = ranked
    .slice(0, HEAVIEST_MAX)
    .map(([top, count]) => `${Math.round((100 * count) / samples.length)}% ${top}`);
  const stack = samples.find(([top]) => top === ranked[0]?.[0]) ?? [];
  return { heaviest, stack: stack.slice(0, STACK_FRAMES_MAX) };
}

/** How long further stalls of a loop are not logged after a line, unless one is much longer. */
const QUIET_MS = 10_000;
const MUCH_LONGER = 1.5;

export type Unlogged = { readonly stalls: number; readonly ms: number };

/**
 * Limits the log lines of a loop that stalls repeatedly: longer stalls are logged at once, others
 * counted.
 */
export class StallLimiter {
  readonly #quietMs: number;
  #quietUntilMs = Number.NEGATIVE_INFINITY;
  #longestMs = 0;
  #unlogged: Unlogged = { stalls: 0, ms: 0 };

  /** `quietMs`: how long after a line other stalls are only counted. Default 10 s. */
  constructor(quietMs = QUIET_MS) {
    this.#quietMs = quietMs;
  }

  /**
   * Returns the stalls not logged since the last line if a stall that ended at `nowMs` is to be
   * logged; else undefined.
   */
  admit(stallMs: number, nowMs: number): Unlogged | undefined {
    const isQuiet = nowMs < this.#quietUntilMs;
    if (isQuiet && stallMs < this.#longestMs * MUCH_LONGER) {
      const { stalls, ms } = this.#unlogged;
      this.#unlogged = { stalls: stalls + 1, ms: ms + stallMs };
      return undefined;
    }
    const unlogged = this.#unlogged;
    this.#unlogged = { stalls: 0, ms: 0 };
    this.#longestMs = stallMs;
    this.#quietUntilMs = nowMs + this.#quietMs;
    return unlogged;
  }
}

/** The share of its time that a loop may spend on sampling the other, and how much it may save up. */
const SAMPLING = { share: 0.01, savedMsMax: 100 };

/**
 * Limits the CPU time of sampling. On a machine that is thirty times slower nearly every beat is
 * late, and sampling each would take the processor and so cause the next stall.
 */
export class SamplingBudget {
  /** The time at which the budget will have earned back all the CPU time that was spent. */
  #earnedAtMs = Number.NEGATIVE_INFINITY;

  allows(nowMs: number): boolean {
    return nowMs >= this.#earnedAtMs;
  }

  spend(cpuMs: number, nowMs: number): void {
    const savingSinceMs = nowMs - SAMPLING.savedMsMax / SAMPLING.share;
    this.#earnedAtMs = Math.max(this.#earnedAtMs, savingSinceMs) + cpuMs / SAMPLING.share;
  }
}
