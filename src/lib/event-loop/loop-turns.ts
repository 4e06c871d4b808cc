/**
 * Measures the CPU time of each turn of an event loop, which the watchdog's beats (loop-watch.ts)
 * are too far apart for. An unreferenced immediate runs once in every turn and never wakes the loop.
 */

import { Gauge, Histogram, type Registry } from '../metrics.ts';
import { threadCpuMs } from './loop-meter.ts';

/** Turns within this time are measured together, as reading the CPU time is a system call. */
const RESOLUTION_MS = 1;
/** The shortest turn in the histogram. */
const LONG_MS = 5;

/** Measures the calling thread from its next turn until it ends. `loop` labels the metrics. */
export function observeTurns(metrics: Registry, loop: string): void {
  const common = { labelNames: ['loop'], registers: [metrics] };
  const long = new Histogram({
    name: 'skein_event_loop_turn_cpu_seconds',
    help: `CPU time of single turns of an event loop, from ${LONG_MS} ms on.`,
    buckets: [0.01, 0.02, 0.05, 0.1],
    ...common,
  });
  const longest = new Gauge({
    name: 'skein_event_loop_longest_turn_cpu_seconds',
    help: 'CPU time of the longest turn of an event loop since the node started.',
    ...common,
  });
  long.zero({ loop });
  longest.set({ loop }, 0);
  let longestMs = 0;
  let readAtMs = 0;
  let lastCpuMs: number | undefined;
  const onTurn = (): void => {
    setImmediate(onTurn).unref();
    const nowMs = performance.now();
    if (nowMs - readAtMs < RESOLUTION_MS) return;
    readAtMs = nowMs;
    const cpuMs = threadCpuMs();
    const turnMs = cpuMs - (lastCpuMs ?? cpuMs);
    lastCpuMs = cpuMs;
    if (turnMs >= LONG_MS) long.observe({ loop }, turnMs / 1000);
    if (turnMs <= longestMs) return;
    longestMs = turnMs;
    longest.set({ loop }, turnMs / 1000);
  };
  setImmediate(onTurn);
}
