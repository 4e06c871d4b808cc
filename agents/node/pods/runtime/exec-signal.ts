/** Signals a command in a container with its children. Neither runtime has a call for that. */

import { readFile } from 'node:fs/promises';
import { readProcessStat } from '../../../../src/lib/linux/process-stat.ts';

/**
 * The argument for `process.kill` that reaches the command with this host pid: its process group if
 * it has its own, else the pid. Undefined if the command has exited. Never rejects.
 */
async function signalTargetOf(pid: number, containerId: string): Promise<number | undefined> {
  // The pid may have been reused.
  const groups = await readFile(`/proc/${pid}/cgroup`, 'utf8').catch(() => '');
  const own = groups.includes(containerId) ? await readProcessStat(pid) : undefined;
  if (own === undefined) return undefined;
  const shim = await readProcessStat(own.parent);
  // The runtime gives each exec a process group. Under crun before 1.20 the command is not that
  // group's leader. A runtime that makes no group leaves the command in the shim's.
  return shim && own.group > 1 && own.group !== shim.group ? -own.group : pid;
}

/** False if the container has no process with this host pid. Never rejects. */
export async function signalCommand(
  pid: number,
  containerId: string,
  signal: 'SIGKILL' | 'SIGHUP',
): Promise<boolean> {
  const target = await signalTargetOf(pid, containerId);
  try {
    if (target !== undefined) process.kill(target, signal);
  } catch {
    // The process may exit at any time.
  }
  return target !== undefined;
}
