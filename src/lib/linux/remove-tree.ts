/**
 * Removes directory trees, and never anything through a mount. All other code of the product calls
 * this module (scripts/lib/tree-removals.ts lists the exceptions).
 *
 * The files are deleted by rm(1), not by `fs.rm`. `fs.rm` walks by path, so it fails on a tree that
 * is deeper than PATH_MAX, and a pod that replaces a directory by a symbolic link meanwhile can lead
 * it out of the tree. It also keeps this process busy for as long as a million files take.
 */

import { lstat, readdir, realpath, rm, rmdir, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { SkeinError } from '../errors.ts';
import { ifMissing } from '../missing-files.ts';
import { attemptCommand, type CommandOptions, type CommandOutcome, runCommand } from './command.ts';
import { maybeFindProgram } from './find-program.ts';
import { listedPath, pointsWithin, readMounts } from './mounts.ts';

export type RemovalOptions = {
  /** A removal that takes longer is stopped, and the next call continues it. Default 1 h. */
  readonly deadlineMs?: number;
  /** How often to try again, for a tree into which an ending process may still write. Default 0. */
  readonly retries?: number;
  readonly signal?: AbortSignal;
};

const DEADLINE_MS = 3_600_000;
/** The wait before the first retry. Each further wait is longer by as much. */
const RETRY_MS = 200;
const BTRFS_SUPER_MAGIC = 0x9123683e;

/**
 * Removes `path` with everything below it. A missing path is fine, and a symbolic link is removed
 * without being followed. If anything is mounted at or below `path`, rejects with command-failed
 * before anything is deleted. Only root can remove the entries of a read-only directory.
 */
export async function removeTree(path: string, options: RemovalOptions = {}): Promise<void> {
  const { retries = 0, ...limits } = { deadlineMs: DEADLINE_MS, ...options };
  // With a slash at its end, the path of a symbolic link would mean the link's target.
  const root = path.replace(/\/+$/, '');
  for (let attempt = 0; !(await maybeRemoveEntry(root)); attempt++) {
    if (attempt > 0) await delay(attempt * RETRY_MS);
    const { error, limit, stderr } = await runRm(root, limits);
    if (error === undefined) return;
    if (limit !== undefined || attempt >= retries) {
      // rm prints a line for each file that it cannot remove.
      const why = stderr.split('\n', 1)[0] || error;
      throw new SkeinError('command-failed', `cannot remove ${root}: ${why}`);
    }
  }
}

/** Rejects with command-failed while anything is mounted at or below `path`. */
export async function requireUnmounted(path: string): Promise<void> {
  const [point] = pointsWithin(await readMounts(), await listedPath(path));
  if (point === undefined) return;
  throw new SkeinError('command-failed', `${point} is still mounted; unmount it first`);
}

/**
 * Unmounts everything below the directory, but not the directory itself. Rejects with
 * command-failed if a mount stays.
 */
export async function unmountBelow(directory: string): Promise<void> {
  // The kernel lists real paths.
  const root = await realDirectory(directory);
  if (root === undefined) return;
  const below = async () => pointsWithin(await readMounts(), root).filter((one) => one !== root);
  let points = await below();
  // A mount may hide others, which appear in the next round.
  while (points.length > 0) {
    for (const point of points.toReversed()) {
      // Unmounting inside a shared bind mount would propagate to its source.
      await runCommand('mount', ['--no-canonicalize', '--make-rslave', point])
        .then(() => runCommand('umount', ['--no-canonicalize', '--internal-only', '--lazy', point]))
        .catch(() => {});
    }
    const left = await below();
    if (left.length >= points.length) {
      throw new SkeinError('command-failed', `${left[0]} is still mounted; unmount it`);
    }
    points = left;
  }
}

/**
 * Unmounts everything below the directory, then deletes it. One that is a mount point or a symbolic
 * link stays, empty. Idempotent. Rejects like `unmountBelow`, before anything is deleted.
 */
export async function unmountAndRemoveTree(directory: string): Promise<void> {
  const root = await realDirectory(directory);
  if (root === undefined) return;
  await unmountBelow(root);
  for (const name of await readdir(root)) await removeTree(join(root, name));
  await rmdir(directory).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EBUSY' && error.code !== 'ENOTDIR') throw error;
  });
}

function realDirectory(path: string): Promise<string | undefined> {
  return realpath(path).catch(ifMissing(undefined));
}

/**
 * Removes what needs no walk, and so no program: a file, a link or an empty directory. Returns false
 * for a directory that has entries or is a mount point.
 */
async function maybeRemoveEntry(path: string): Promise<boolean> {
  try {
    await ((await lstat(path)).isDirectory() ? rmdir(path) : rm(path));
    return true;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOTEMPTY' || code === 'EEXIST' || code === 'EBUSY') return false;
    if (code === 'ENOENT') return true;
    throw error;
  }
}

/**
 * Checks the mount table, and runs rm. The table shows every mount, also a bind mount of the same
 * file system. `--one-file-system` adds protection from a volume that is mounted after the check.
 */
async function runRm(root: string, limits: CommandOptions): Promise<CommandOutcome> {
  const run = (...flags: string[]) => attemptRm(['-rf', ...flags, '--', root], limits);
  // Other systems run no pods, and have neither the table nor the flag.
  if (process.platform !== 'linux') return run();
  await requireUnmounted(root);
  const outcome = await run('--one-file-system');
  if (outcome.error === undefined || outcome.limit !== undefined) return outcome;
  // rm also takes a btrfs subvolume for another file system, and any pod can create a subvolume.
  const system = await statfs(root).catch(ifMissing(undefined));
  if (system?.type !== BTRFS_SUPER_MAGIC && (await knowsOneFileSystem())) return outcome;
  await requireUnmounted(root);
  return run();
}

/** False for the rm of BusyBox, which a container that runs a witness or a command may have. */
async function knowsOneFileSystem(): Promise<boolean> {
  const { error, limit } = await attemptRm(['-f', '--one-file-system'], {});
  return error === undefined || limit !== undefined;
}

function attemptRm(args: readonly string[], limits: CommandOptions): Promise<CommandOutcome> {
  return attemptCommand(maybeFindProgram('rm') ?? 'rm', args, limits);
}
