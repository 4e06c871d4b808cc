/**
 * Wakes a resting watchdog (loop-watch.ts) when there is work. It needs no timer, since it observes
 * the turns that the event loop makes anyway.
 */

import { onEveryTurn } from './every-turn.ts';
import { busyMs } from './loop-meter.ts';

/**
 * A rest ends when one turn takes this long, or when the process has used this much CPU time beyond
 * CPU_SHARE of the elapsed time.
 */
const WORK_MS = 30;
const CPU_SHARE = 0.1;
/** The CPU time is read at most this often, since reading it is a system call. */
const READ_EVERY_MS = 100;

/**
 * Calls `onWork` when a turn of this loop was long, or when the process has used much CPU time. In
 * the second case the other loop may be stalled, and cannot report that itself. Returns the
 * function that cancels the alarm and returns how long the current turn has lasted.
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
