/**
 * Measures how the calling thread spends its time between two calls: on a processor, idle, or
 * runnable but waiting for a processor. The waiting time comes from a kernel file that costs as
 * much to read as everything else together, so it is read only once a second and after a long
 * interval.
 */

import { closeSync, openSync, readSync } from 'node:fs';
import type { Gap } from './loop-stall.ts';

/** The running thread: nanoseconds on a processor, nanoseconds runnable without one, turns (proc(5), sched-stats). */
const SCHEDULER_FILE = '/proc/thread-self/schedstat';
const NS_PER_MS = 1e6;
const WAITED_EVERY_MS = 1000;

export class LoopMeter {
  readonly #longMs: number;
  readonly #text = Buffer.alloc(80);
  readonly #file = openScheduler();
  #last = times();
  #waited = { ms: this.#readWaited(), atMs: this.#last.wallMs };

  /** @param longMs an interval of at least this length always reads the waiting time. */
  constructor(longMs: number) {
    this.#longMs = longMs;
  }

  /** Returns the times since the last call, or since the start. */
  read(): Gap {
    const last = this.#last;
    const now = times();
    this.#last = now;
    const wallMs = now.wallMs - last.wallMs;
    const cpuMs = now.cpuMs - last.cpuMs;
    return {
      wallMs,
      idleMs: now.idleMs - last.idleMs,
      cpuMs,
      // Clamped, since part of the waiting time may belong to the second before this interval.
      waitedMs: Math.max(0, Math.min(this.#waitedSince(now.wallMs, wallMs), wallMs - cpuMs)),
    };
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
  }

  #waitedSince(nowMs: number, wallMs: number): number {
    if (wallMs < this.#longMs && nowMs - this.#waited.atMs < WAITED_EVERY_MS) return 0;
    const { ms } = this.#waited;
    this.#waited = { ms: this.#readWaited(), atMs: nowMs };
    return this.#waited.ms - ms;
  }

  #readWaited(): number {
    if (this.#file === undefined) return 0;
    const length = readSync(this.#file, this.#text, 0, this.#text.length, 0);
    return Number(this.#text.toString('latin1', 0, length).split(' ')[1]) / NS_PER_MS;
  }
}

/** Returns the CPU time of the calling thread. */
export function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

/** A clock that stands still while the loop waits for events. */
export function busyMs(): number {
  return performance.now() - performance.nodeTiming.idleTime;
}

function times() {
  return {
    wallMs: performance.now(),
    idleMs: performance.eventLoopUtilization().idle,
    cpuMs: threadCpuMs(),
  };
}

/** Undefined if the kernel does not count runnable time. */
function openScheduler(): number | undefined {
  try {
    return openSync(SCHEDULER_FILE, 'r');
  } catch {
    return undefined;
  }
}
