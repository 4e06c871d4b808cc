/** Stops all threads of a process for a moment, unnoticed by its parent. */

import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { attach, detach, nextStop, type Stop } from '../../../../../faults/ptrace.ts';
import { backoffMs } from '../../../../../lib/backoff.ts';
import { threadsOf, unlessGone } from '../containers.ts';

/** Limits the wait, because a thread that is frozen or waits for a disk does not stop. */
const STOP_DEADLINE_MS = 200;
const POLL_BACKOFF = { initialMs: 1, maxMs: 50 };

/** Threads that were asked to stop and are still attached. Each is detached once it has stopped. */
const asked = new Set<number>();

/** Calls `work` with the threads' instruction pointers. Returns false if they did not all stop. */
export async function whileStopped(
  pid: number,
  work: (pointers: readonly number[]) => void,
): Promise<boolean> {
  if (threadsOf(pid).some((tid) => asked.has(tid))) return false;
  const stops = new Map<number, Promise<Stop>>();
  const late = delay(STOP_DEADLINE_MS, 'late' as const);
  try {
    // Repeat until no new thread appears: a thread may start another before it stops.
    for (let known = -1; known < stops.size; ) {
      known = stops.size;
      for (const tid of threadsOf(pid)) {
        if (!stops.has(tid) && attach(tid, false)) stops.set(tid, stopOf(tid));
      }
      if ((await Promise.race([Promise.all(stops.values()), late])) === 'late') return false;
    }
    work([...stops.keys()].map(instructionPointerOf));
    return true;
  } finally {
    for (const stop of stops.values()) void stop.then(release);
  }
}

async function stopOf(tid: number): Promise<Stop> {
  asked.add(tid);
  for (let poll = 0; ; poll++) {
    const stop = nextStop(tid);
    if (stop !== undefined) return stop;
    await delay(backoffMs(poll, POLL_BACKOFF));
  }
}

function release(stop: Stop): void {
  asked.delete(stop.tid);
  detach(stop);
}

function instructionPointerOf(tid: number): number {
  const fields = unlessGone(() => readFileSync(`/proc/${tid}/syscall`, 'latin1')) ?? '';
  return Number(fields.trim().split(' ').at(-1));
}
