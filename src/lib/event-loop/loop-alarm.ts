/**
 * Ends the rest of a watchdog (loop-watch.ts) without a timer: it looks at the turns
 * that the loop makes anyway.
 */

import { onEveryTurn } from './every-turn.ts';
import { busyMs } from './loop-meter.ts';

/** Work that ends a rest: of one turn, or of the whole process beyond CPU_SHARE of the time. */
const WORK_MS = 30;
const CPU_SHARE = 0.1;
/** Reading the CPU time is a system call. */
const READ_EVERY_MS = 100;

/**
 * Calls `onWork` once, when a turn was long or any thread has computed for long: the other loop may
 * be stalled, and cannot say so. Returns the function that cancels it, and tells how long the
 * current turn has lasted.
 */
export function awaitWork(onWork: () => void): () => number {
  let lastBusyMs = busyMs();
  let read = { atMs: performance.now(), cpuMs: processCpuMs() };
  const hasComputed = (): boolean => {
    const atMs = performance.now();
    const last = read;
    if (atMs - last.atMs < READ_EVERY_MS) return false;
    read = { atMs, cpuMs: processCpuMs() };
    return read.cpuMs - last.cpuMs >= WORK_MS + (atMs - last.atMs) * CPU_SHARE;
  };
  const forgetTurns = onEveryTurn((_turnMs, endMs) => {
    const turnMs = endMs - lastBusyMs;
    if (turnMs >= WORK_MS || hasComputed()) onWork();
    else lastBusyMs += turnMs;
  });
  return () => {
    forgetTurns();
    return busyMs() - lastBusyMs;
  };
}

function processCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}
