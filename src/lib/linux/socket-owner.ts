/** Finds out which process listens on a Unix socket. Needs root for the processes of other users. */

import { readdir, readFile, readlink, realpath } from 'node:fs/promises';

/**
 * True if the process with the directory `proc` has a socket open that is bound to `socketPath`.
 * A connection's peer would not tell: with socket activation, the kernel names systemd as the peer.
 */
export async function hasSocket(proc: string, socketPath: string): Promise<boolean> {
  const wanted = await realpath(socketPath);
  const descriptors = await readdir(`${proc}/fd`);
  const targetOf = (name: string) => readlink(`${proc}/fd/${name}`).catch(() => '');
  const open = new Set(await Promise.all(descriptors.map(targetOf)));
  // The last two columns are the socket's inode and its path.
  const bound = (await readFile(`${proc}/net/unix`, 'utf8')).matchAll(/ (\d+) (\/.*)$/gm);
  for (const [, inode, path = ''] of bound) {
    if (!open.has(`socket:[${inode}]`)) continue;
    if ((await realpath(path).catch(() => path)) === wanted) return true;
  }
  return false;
}

/** The directory in /proc of the process called `program` that listens on `socketPath`, if any. */
export async function findListener(
  program: string,
  socketPath: string,
): Promise<string | undefined> {
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const proc = `/proc/${pid}`;
    const name = await readFile(`${proc}/comm`, 'utf8').catch(() => '');
    if (name.trim() !== program) continue;
    if (await hasSocket(proc, socketPath).catch(() => false)) return proc;
  }
  return undefined;
}
