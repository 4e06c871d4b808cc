/**
 * Scheduling priority of threads. On Linux a nice value applies to a single thread
 * (setpriority(2)), relative to threads of the same cgroup, or session (sched(7), autogroup); each
 * step is a factor of 1.25. The I/O priority follows from it.
 */

import { readdir, readFile, writeFile } from 'node:fs/promises';
import { getPriority, setPriority } from 'node:os';
import { join } from 'node:path';

/**
 * Gives three times an ordinary thread's weight. With ten times the weight, a few busy nodes on one
 * machine would leave almost no CPU for the administrator's `kubectl`.
 */
export const PROCESS_NICE = -5;
/** Ten times the weight of PROCESS_NICE. */
export const THREAD_NICE = -15;

/**
 * Raises the calling thread's priority above all other threads of this process. For a thread that
 * must meet deadlines towards other nodes. Threads that it starts inherit the priority. Returns
 * false if that is not permitted (CAP_SYS_NICE).
 */
export function raiseThreadPriority(): boolean {
  return setNice(0, THREAD_NICE);
}

/**
 * Raises this process's threads, those they start and the programs it runs above ordinary ones.
 * Threads with a higher priority keep it. Returns false if that is not permitted.
 */
export async function raiseProcessPriority(): Promise<boolean> {
  const threads = (await readdir('/proc/self/task')).map(Number);
  return threads.map((thread) => setNice(thread, PROCESS_NICE)).every(Boolean);
}

/**
 * Raises the priority of this process's session. Outside cgroups the kernel may weigh sessions
 * (autogroups) instead of threads. A session with a terminal is left alone, since other programs
 * started there would get the same weight.
 */
export async function raiseSession(own = '/proc/self'): Promise<void> {
  const stat = await readFile(join(own, 'stat'), 'utf8').catch(() => '');
  // After the name, which may contain anything: state, parent, group, session, terminal.
  const terminal = stat.slice(stat.lastIndexOf(')') + 2).split(' ')[4];
  if (terminal !== '0') return;
  // The file is missing in kernels without autogroups.
  await writeFile(join(own, 'autogroup'), String(PROCESS_NICE)).catch(() => {});
}

/** `thread` 0 is the calling thread. */
function setNice(thread: number, nice: number): boolean {
  try {
    if (getPriority(thread) > nice) setPriority(thread, nice);
    return true;
  } catch (error) {
    // The thread has ended meanwhile.
    return (error as { readonly info?: { readonly code?: string } }).info?.code === 'ESRCH';
  }
}
