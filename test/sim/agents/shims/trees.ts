/** Replaces `node:fs/promises` for `removeTree` in a simulation, where it must start no program. */

export { readdir, realpath, rm, rmdir, statfs } from './files.ts';

/** Reports every path as a file. The simulated `rm` then removes it with all that is below it. */
export async function lstat() {
  return { isDirectory: () => false };
}
