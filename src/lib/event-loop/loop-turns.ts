/**
 * Measures the CPU time of each turn of an event loop, which the watchdog's beats (loop-watch.ts)
 * are too far apart for.
 */

import { gauge, type Metric } from '../instruments.ts';
import type { Registry } from '../metrics.ts';
import { onEveryTurn } from './every-turn.ts';
import { threadCpuMs } from './loop-meter.ts';

/** Turns up to this total time are measured together, as reading the CPU time is a system call. */
const RESOLUTION_MS = 1;
/** The shortest turn in the histogram. */
const LONG_MS = 5;
const LONG_TURNS: Metric = {
  name: 'skein_event_loop_turn_cpu_seconds',
  type: 'histogram',
  help: `CPU time of single turns of an event loop, from ${LONG_MS} ms on.`,
  labels: ['loop'],
  buckets: [0.01, 0.02, 0.05, 0.1],
};
const LONGEST_TURN = gauge(
  'skein_event_loop_longest_turn_cpu_seconds',
  'CPU time of the longest turn of an event loop since the node started.',
  ['loop'],
);

/** Measures the calling thread from its next turn until it ends. `loop` labels the metrics. */
export function observeTurns(metrics: Registry, loop: string): void {
  const long = metrics.own.of(LONG_TURNS, loop);
  const longest = metrics.own.of(LONGEST_TURN, loop);
  let unreadMs = RESOLUTION_MS;
  let lastCpuMs: number | undefined;
  onEveryTurn((wallMs) => {
    unreadMs += wallMs;
    if (unreadMs < RESOLUTION_MS) return;
    unreadMs = 0;
    const cpuMs = threadCpuMs();
    const turnMs = cpuMs - (lastCpuMs ?? cpuMs);
    lastCpuMs = cpuMs;
    if (turnMs >= LONG_MS) long.observe(turnMs / 1000);
    longest.value = Math.max(longest.value, turnMs / 1000);
  });
}
