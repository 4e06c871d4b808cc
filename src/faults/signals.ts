/**
 * Kills, pauses and resumes processes, for the lab and for NodeChaos. A process is identified by pid
 * and start time, so that a reused pid is never mistaken for it.
 */

import { readFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { readProcessStat, readThreadStates } from '../lib/linux/process-stat.ts';

/** A process in the caller's pid namespace. `startTime` is field 22 of /proc/pid/stat. */
export type ProcessId = { readonly pid: number; readonly startTime: string };

const POLL_MS = 20;
const KILL_DEADLINE_MS = 15_000;
const PAUSE_DEADLINE_MS = 15_000;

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
    await delay(POLL_MS);
  }
  return true;
}

/** Sends SIGKILL, and waits for the exit; false if the process outlives 15 s. */
export async function killProcess(id: ProcessId | undefined): Promise<boolean> {
  const parent = await parentOf(id);
  await signalProcess(id, 'SIGKILL');
  // The parent of a paused process may have stopped too (nsenter, sudo), and must run to reap it.
  await signalProcess(parent, 'SIGCONT');
  return waitGone(id, KILL_DEADLINE_MS);
}

/**
 * Sends SIGSTOP, and waits up to 15 s until no thread of the process can run; false if the process
 * has exited. The kernel hands the signal to one thread, which then stops the others. Until that
 * thread gets a processor, the other threads go on working and answering requests.
 */
export async function pauseProcess(id: ProcessId | undefined): Promise<boolean> {
  if (!id || !(await signalProcess(id, 'SIGSTOP'))) return false;
  const deadline = performance.now() + PAUSE_DEADLINE_MS;
  // A thread in state D is not awaited, because it may wait for a hung disk for ever.
  while (/[RS]/.test(await readThreadStates(id.pid)) && performance.now() < deadline) {
    await delay(POLL_MS);
  }
  return isAlive(id);
}

/** Lets a paused process go on; does nothing to a running one. */
export async function resumeProcess(id: ProcessId | undefined): Promise<void> {
  const parent = await parentOf(id);
  await signalProcess(id, 'SIGCONT');
  // nsenter and sudo stop themselves together with their child.
  await signalProcess(parent, 'SIGCONT');
}

/** True if the kernel reports the process as stopped by a signal. */
export async function isPaused(id: ProcessId): Promise<boolean> {
  return /^State:\s*T/m.test(await statusOf(id));
}

async function parentOf(id: ProcessId | undefined): Promise<ProcessId | undefined> {
  const pid = Number(/^PPid:\s*(\d+)/m.exec(await statusOf(id))?.[1] ?? 0);
  return pid > 1 ? identify(pid) : undefined;
}

async function statusOf(id: ProcessId | undefined): Promise<string> {
  if (!(await isAlive(id))) return '';
  return readFile(`/proc/${id?.pid}/status`, 'utf8').catch(() => '');
}
