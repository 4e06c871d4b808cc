/**
 * Finds the processes of a host by its network namespace: an interrupted command may not have saved
 * the processes it started.
 */

import { readdir, readFile, stat } from 'node:fs/promises';
import { identify, type ProcessId, signalProcess, waitGone } from '../faults/signals.ts';
import type { HostProcesses } from './state.ts';

type Found = ProcessId & {
  /** Number of nested pid namespaces, including the machine's. */
  readonly levels: number;
  /** The process's pid in its innermost pid namespace. */
  readonly innerPid: number;
  readonly command: string;
};

/** Level of a host's own pid namespace; containers are one level deeper. */
const HOST_LEVELS = 2;
const END_DEADLINE_MS = 10_000;
const DOCKERD = /^dockerd( |$)/;
/** The containerd that a dockerd starts has arguments. */
const CONTAINERD = /^(\S*\/)?containerd ?$/;
/** `skein join` changes its title, to hide the token. */
const SKEIN = /\/(cli\/main\.ts|cli-main\.js) (up|join) |^skein join /;

/** Returns every process in a named network namespace; none if it does not exist. */
export async function processesIn(netns: string): Promise<readonly Found[]> {
  const namespace = await stat(`/run/netns/${netns}`).catch(() => undefined);
  if (namespace === undefined) return [];
  const pids = (await readdir('/proc')).filter((entry) => /^\d+$/.test(entry));
  const found = await Promise.all(
    pids.map(async (pid) => {
      const own = await stat(`/proc/${pid}/ns/net`).catch(() => undefined);
      return own?.ino === namespace.ino ? describe(Number(pid)) : undefined;
    }),
  );
  return found.filter((process) => process !== undefined);
}

async function describe(pid: number): Promise<Found | undefined> {
  const [id, status = '', arguments_ = ''] = await Promise.all([
    identify(pid),
    readFile(`/proc/${pid}/status`, 'utf8').catch(() => ''),
    readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => ''),
  ]);
  if (id === undefined) return undefined;
  const pids = /^NSpid:\s*(.*)$/m.exec(status)?.[1]?.split(/\s+/) ?? [];
  const command = arguments_.replaceAll('\0', ' ');
  return { ...id, levels: pids.length, innerPid: Number(pids.at(-1)), command };
}

/** Finds the processes of a host that a lab's state records: its init, runtime and Skein. */
export async function findHostProcesses(netns: string): Promise<HostProcesses> {
  const own = (await processesIn(netns)).filter(({ levels }) => levels === HOST_LEVELS);
  const idOf = (found: Found | undefined): ProcessId | undefined =>
    found && { pid: found.pid, startTime: found.startTime };
  const init = idOf(own.find(({ innerPid }) => innerPid === 1));
  const dockerd = idOf(own.find(({ command }) => DOCKERD.test(command)));
  const containerd = idOf(own.find(({ command }) => CONTAINERD.test(command)));
  const skein = idOf(own.find(({ command }) => SKEIN.test(command)));
  return {
    ...(init && { init }),
    ...(dockerd && { dockerd }),
    ...(containerd && { containerd }),
    ...(skein && { skein }),
  };
}

/**
 * Kills everything in a named network namespace with SIGKILL, or all that has `word` in its command
 * line; resolves when they have ended.
 */
export async function endAllIn(netns: string, word = ''): Promise<void> {
  const deadline = performance.now() + END_DEADLINE_MS;
  for (;;) {
    const left = (await processesIn(netns)).filter(({ command }) => command.includes(word));
    if (left.length === 0 || performance.now() > deadline) return;
    for (const process of left) await signalProcess(process, 'SIGKILL');
    for (const process of left) await waitGone(process, END_DEADLINE_MS);
  }
}
