/** How many threads the machine has, and how many of them compete for its processors. */

import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';

export type Threads = { readonly runnable: number; readonly all: number };

/** With more runnable threads than this for each core, all work takes several times as long. */
const CROWD_PER_CORE = 3;

/** Parses the text of /proc/loadavg. Returns undefined for any other text. Pure. */
export function threadsOf(loadavg: string): Threads | undefined {
  const fields = /^\S+ \S+ \S+ (\d+)\/(\d+) /.exec(loadavg);
  return fields ? { runnable: Number(fields[1]), all: Number(fields[2]) } : undefined;
}

/**
 * True if the processors are overloaded at this moment. The load average would not do: it lags by a
 * minute, and it also counts the threads that wait for a hung disk.
 */
export function isCrowded(): boolean {
  try {
    const runnable = threadsOf(readFileSync('/proc/loadavg', 'utf8'))?.runnable ?? 0;
    return runnable > CROWD_PER_CORE * availableParallelism();
  } catch {
    // Timers call this function, and must not throw when no file descriptor is free.
    return false;
  }
}
