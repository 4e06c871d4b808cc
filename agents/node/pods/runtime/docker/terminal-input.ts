/**
 * Input for a terminal in a container. Docker scans terminal input for its detach keys, which can
 * be changed but not switched off. When it sees the first of those keys, it holds the key back
 * until another byte follows. So the input bypasses Docker, and is written to the FIFO from which
 * containerd's shim reads it.
 */

import { constants, open } from 'node:fs';
import { readdir, readFile, readlink } from 'node:fs/promises';
import { Socket } from 'node:net';
import { promisify } from 'node:util';

/**
 * The detach keys for input that must go through Docker after all. The first key is rare, and
 * nobody types the whole sequence.
 */
export const DETACH_KEYS = [...'^_^^_]\\_]^\\\\_^]_'].map((key) => `ctrl-${key}`).join(',');

/** A process that containerd's shim has started. */
export type ShimProcess = {
  readonly pid: number;
  readonly containerId: string;
  /** Absent for the container's main process. */
  readonly execId?: string;
};

/**
 * Opens the FIFO of the process's standard input; the caller destroys the stream. Undefined if the
 * process has exited, or is no child of the shim, as under gVisor. Never rejects.
 */
export async function openTerminalInput(target: ShimProcess): Promise<Socket | undefined> {
  try {
    const path = await fifoOf(target);
    if (path === undefined) return undefined;
    const fd = await promisify(open)(path, constants.O_WRONLY | constants.O_NONBLOCK);
    // A socket waits for a full pipe without blocking a thread. Errors reach the write's callback.
    return new Socket({ fd, readable: false }).on('error', () => {});
  } catch {
    return undefined;
  }
}

/** Searches the shim's descriptors: Docker's API does not tell the directory of its FIFOs. */
async function fifoOf({ pid, containerId, execId }: ShimProcess): Promise<string | undefined> {
  // Docker 20.10 calls the main process `init`.
  const names = execId === undefined ? [containerId, 'init'] : [execId];
  const shim = /^PPid:\s*(\d+)/m.exec(await readFile(`/proc/${pid}/status`, 'utf8'))?.[1];
  for (const fd of await readdir(`/proc/${shim}/fd`)) {
    const target = await readlink(`/proc/${shim}/fd/${fd}`).catch(() => '');
    const isInput = names.some((name) => target.endsWith(`/${containerId}/${name}-stdin`));
    // The name is opened, not the descriptor, whose number the shim may reuse at any time.
    if (isInput) return `/proc/${shim}/root${target}`;
  }
  return undefined;
}
