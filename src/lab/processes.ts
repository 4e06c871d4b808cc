/**
 * Processes that outlive the command that started them, identified by pid and start time, so that a
 * reused pid is never mistaken for ours.
 */

import { readProcessStat } from '../lib/linux/process-stat.ts';

/** A process in the machine's pid namespace. `startTime` is field 22 of /proc/pid/stat. */
export type ProcessId = { readonly pid: number; readonly startTime: string };

const POLL_MS = 20;

/** Returns the identity of a running process, or undefined when its last thread has ended. */
export async function identify(pid: number): Promise<ProcessId | undefined> {
  const stat = await readProcessStat(pid);
  return stat && { pid, startTime: stat.startTime };
}

/** True while exactly this process is alive. */
export async function isAlive(id: ProcessId | undefined): Promise<boolean> {
  return id !== undefined && (await identify(id.pid))?.startTime === id.startTime;
}

/** Sends `signal` unless the process has exited; true if it was sent. */
export async function signalProcess(
  id: ProcessId | undefined,
  signal: NodeJS.Signals,
): Promise<boolean> {
  if (!id || !(await isAlive(id))) return false;
  try {
    process.kill(id.pid, signal);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
    throw error;
  }
}

/** Waits until the process has exited; false at the deadline. */
export async function waitGone(id: ProcessId | undefined, deadlineMs: number): Promise<boolean> {
  const deadline = performance.now() + deadlineMs;
  while (await isAlive(id)) {
    if (performance.now() > deadline) return false;
    await pause(POLL_MS);
  }
  return true;
}

/** Waits `ms` between two checks; less when the signal fires. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal?.addEventListener('abort', end);
  });
}
