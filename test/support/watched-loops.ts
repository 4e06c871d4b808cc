/**
 * A program with two watched event loops, `api` in its main thread and `consensus` in another.
 * Commands on its standard input (`api compute`, `consensus compute`, `api wait`) stall a loop; it
 * prints the watchdog's log lines as JSON; `metrics` prints the main thread's metrics. With the
 * argument `resting` idle loops rest at once, and the other thread has a timer as Raft's; else never.
 */

import { createInterface } from 'node:readline';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { BEAT_MS, createBeatTable, LoopBeats } from '../../src/lib/event-loop/loop-beats.ts';
import { watchLoop } from '../../src/lib/event-loop/loop-watch.ts';
import type { Logger } from '../../src/lib/logger.ts';
import { Registry } from '../../src/lib/metrics.ts';

const CPU_MS = 1000;
const WAIT_MS = 2000;
const TICK_MS = 100;

const say = (facts: object, message: string): void => {
  const line = { ...facts, message };
  if (isMainThread) process.stdout.write(`${JSON.stringify(line)}\n`);
  else parentPort?.postMessage(line);
};
const log: Logger = { debug: say, info: say, warn: say, error: say, child: () => log };

/** By CPU time, so that the stall is long enough on a busy machine. */
function computeForLong(): void {
  const { user } = process.threadCpuUsage();
  while (process.threadCpuUsage().user - user < CPU_MS * 1000);
}

function waitForLong(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, WAIT_MS);
}

/** True if no beat is due for a long time. */
function areResting(): boolean {
  return (['api', 'consensus'] as const).every((name) => {
    // A copy, since a view writes its thread's id.
    const copy = createBeatTable();
    new Uint8Array(copy).set(new Uint8Array(beats));
    const soonMs = -(BEAT_MS.resting - WAIT_MS / 2);
    return new LoopBeats(copy, { name, threadId: 0 }).stalledThread(soonMs) === undefined;
  });
}

const rests = process.argv.includes('resting');
const metrics = new Registry();
const beats = isMainThread ? createBeatTable() : (workerData as SharedArrayBuffer);
// Every stall is logged: one that a busy machine causes must not hide the one that a test waits for.
const options = { beats, quietMs: 0, restAfterMs: rests ? 0 : Number.POSITIVE_INFINITY };
watchLoop({ log, metrics }, { name: isMainThread ? 'api' : 'consensus', ...options });
if (isMainThread) {
  const worker = new Worker(new URL(import.meta.url), { workerData: beats, argv: process.argv });
  worker.on('message', (line: object) => process.stdout.write(`${JSON.stringify(line)}\n`));
  createInterface(process.stdin).on('line', async (line) => {
    if (line === 'consensus compute') worker.postMessage('compute');
    else if (line === 'api compute') computeForLong();
    else if (line === 'api wait') waitForLong();
    else say({ metrics: [...metrics.own.text()].join('') }, 'metrics');
  });
} else {
  parentPort?.on('message', computeForLong);
  // Both loops are watched now.
  say({}, 'ready');
  if (rests) setInterval(() => say({}, areResting() ? 'resting' : 'awake'), TICK_MS);
}
