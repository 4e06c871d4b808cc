/** Lets this process run out of file descriptors. */

import { closeSync, openSync } from 'node:fs';
import { runCommand } from '../../src/lib/linux/command.ts';

const LIMIT = 256;

/** Runs `work` while only `free` descriptors are left. The process keeps a low limit afterwards. */
export async function withFreeDescriptors<T>(free: number, work: () => Promise<T>): Promise<T> {
  await runCommand('prlimit', [`--pid=${process.pid}`, `--nofile=${LIMIT}:`]);
  const taken: number[] = [];
  try {
    for (;;) taken.push(openSync('/dev/null', 'r'));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EMFILE') throw error;
  }
  for (const fd of taken.splice(0, free)) closeSync(fd);
  try {
    return await work();
  } finally {
    for (const fd of taken) closeSync(fd);
  }
}
