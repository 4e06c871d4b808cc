/**
 * Tells whether a program listens on a Unix socket, without connecting to the socket. The socket's
 * file does not tell, because it appears at bind(2), and connections are refused until listen(2).
 */

import { readdir, readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { readProcessStat } from '../../../lib/linux/process-stat.ts';
import { socketsOf } from './process-sockets.ts';

/** A row of /proc/net/unix with the flag of a listening socket. Captures its inode and its path. */
const LISTENING_ROW = /^\S+ \S+ \S+ 00010000 \S+ \S+ +(\d+) (.+)$/gm;

/**
 * True if the process `pid`, or its only child, listens on a socket file called `name`. The
 * directory is not compared, because the kernel shows the path as the program spelled it: relative,
 * or inside another mount namespace. Needs the right to trace the process.
 */
export async function listensOn(pid: number, name: string): Promise<boolean> {
  // The table is missing once the process has ended.
  const table = await readFile(`/proc/${pid}/net/unix`, 'utf8').catch(() => '');
  const rows = [...table.matchAll(LISTENING_ROW)].filter(([, , path = '']) => {
    return basename(path) === name;
  });
  const listeners = new Set(rows.map(([, inode]) => `socket:[${inode}]`));
  const holdsListener = (holder: number | undefined): boolean =>
    [...socketsOf(holder).values()].some((socket) => listeners.has(socket));
  return listeners.size > 0 && (holdsListener(pid) || holdsListener(await childOf(pid)));
}

/**
 * Returns a child of `parent`, if it has one. Searches all processes, because not every kernel has
 * /proc/PID/task/PID/children.
 */
async function childOf(parent: number): Promise<number | undefined> {
  const pids = (await readdir('/proc')).map(Number).filter(Number.isInteger);
  // A child's id follows closely on its parent's, unless the ids have wrapped around.
  const likelyFirst = [...pids.filter((id) => id > parent), ...pids.filter((id) => id < parent)];
  for (const pid of likelyFirst) {
    if ((await readProcessStat(pid))?.parent === parent) return pid;
  }
  return undefined;
}
