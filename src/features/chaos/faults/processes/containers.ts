/**
 * Finds the processes and threads of containers. The calls block, so they are only for a fault's
 * helper processes (companions), not for the node's own process.
 */

import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { parseProcessStat } from '../../../../lib/linux/process-stat.ts';
import type { OrderedContainer } from './orders.ts';

/** Returns what `read` returns, or undefined if the process has ended meanwhile. */
export function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ESRCH') return undefined;
    throw error;
  }
}

const numbersIn = (directory: string): number[] =>
  (unlessGone(() => readdirSync(directory)) ?? []).map(Number).filter(Number.isInteger);

function mountNamespaceOf(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/mnt`);
  } catch {
    // The process has ended, or we may not inspect it, in which case it is not in a container.
    return undefined;
  }
}

export const threadsOf = (pid: number): number[] => numbersIn(`/proc/${pid}/task`);

/** Reads all processes once, and returns the function that picks those of a container. */
export function scanProcesses(): (container: OrderedContainer) => readonly number[] {
  const byNamespace = Map.groupBy(numbersIn('/proc'), mountNamespaceOf);
  const ofNode = [mountNamespaceOf(1), mountNamespaceOf(process.pid)];
  return ({ pid, startTime }) => {
    const namespace = mountNamespaceOf(pid);
    const stat = unlessGone(() => readFileSync(`/proc/${pid}/stat`, 'utf8')) ?? '';
    if (namespace === undefined || parseProcessStat(stat)?.startTime !== startTime) return [];
    if (ofNode.includes(namespace))
      throw new Error("it has entered the node's mount namespace: choose another container");
    return byNamespace.get(namespace) ?? [];
  };
}
