/**
 * Opens paths inside a volume without symlink races (TOCTOU). A container that swaps a directory
 * for a symlink must not lead the agent, which is root, out of the volume: each component is opened
 * from its parent with O_NOFOLLOW, and then used only through its descriptor.
 */

import {
  chmod,
  constants,
  type FileHandle,
  mkdir,
  open,
  readlink,
  realpath,
  stat,
} from 'node:fs/promises';
import { join } from 'node:path';
import { O_PATH, openEntry, pathOfOpened } from '../../../../src/lib/linux/open-entry.ts';
import { ifMissing } from '../../../../src/lib/missing-files.ts';

const PERMISSIONS = 0o7777;
/** The most components of one path, including those of its symlinks. Each may hold a descriptor. */
const COMPONENTS_MAX = 255;

/** The path escapes its volume, or was swapped while it was being opened. */
export class OutsideVolume extends Error {}

/**
 * Opens the relative `path` under `root`. Follows symlinks that stay inside, and rejects with
 * OutsideVolume otherwise. The caller uses the handle through `pathOfOpened` and closes it.
 */
export async function openInside(root: string, path: string): Promise<FileHandle> {
  const base = await realpath(root);
  return descend(base, partsBelow(base, await realpath(join(base, path))));
}

/**
 * Opens `path` as if `root` were `/`: `..` and symlinks cannot leave `root`, so no system call sees
 * anything outside. Rejects with system errors. The caller uses the handle through `pathOfOpened`
 * and closes it.
 */
export async function openAsRoot(root: string, path: string): Promise<FileHandle> {
  let at = await openDirectory(root);
  const above: FileHandle[] = [];
  const ascend = async (levels: number): Promise<void> => {
    for (const parent of above.splice(-levels).reverse()) {
      await at.close();
      at = parent;
    }
  };
  try {
    const rest = path.split('/');
    for (let count = 0; rest.length > 0; count++) {
      if (count === COMPONENTS_MAX) {
        throw Object.assign(new Error('too many symlinks or directories'), { code: 'ELOOP' });
      }
      const name = rest.shift();
      if (name === '..') await ascend(1);
      if (name === '..' || name === '.' || name === '') continue;
      const entry = `${pathOfOpened(at)}/${name}`;
      const next = await openEntry(entry);
      above.push(at);
      at = next;
      if (!(await at.stat()).isSymbolicLink()) continue;
      const target = await readlink(entry);
      await ascend(target.startsWith('/') ? above.length : 1);
      rest.unshift(...target.split('/'));
    }
    return at;
  } catch (error) {
    await at.close();
    throw error;
  } finally {
    await Promise.all(above.map((handle) => handle.close()));
  }
}

/**
 * Creates the missing directories of `path` with the mode of `root`: the kubelet's SafeMakeDir.
 * Rejects with OutsideVolume like `openInside`.
 */
export async function makeInside(root: string, path: string): Promise<void> {
  const base = await realpath(root);
  const { existing, missing } = await divide(base, path);
  if (missing.length === 0) return;
  let at = await descend(base, partsBelow(base, existing));
  try {
    const mode = (await stat(base)).mode & PERMISSIONS;
    for (const name of missing) {
      await mkdir(`${pathOfOpened(at)}/${name}`).catch(ignoreExisting);
      const next = await openNoLink(at, name);
      await at.close();
      at = next;
      // mkdir applies the umask, but the subPath must be as writable as the volume.
      await chmod(pathOfOpened(at), mode);
    }
  } finally {
    await at.close();
  }
}

/** As `openEntry`, for a directory; rejects with ENOTDIR or ELOOP for anything else. */
export function openDirectory(path: string): Promise<FileHandle> {
  return open(path, O_PATH | constants.O_NOFOLLOW | constants.O_DIRECTORY);
}

/** Opens the already resolved `parts` under `base`; any symlink among them is a race. */
async function descend(base: string, parts: readonly string[]): Promise<FileHandle> {
  let at = await openDirectory(base);
  for (const name of parts) {
    try {
      const next = await openNoLink(at, name);
      await at.close();
      at = next;
    } catch (error) {
      await at.close();
      throw error;
    }
  }
  return at;
}

async function openNoLink(directory: FileHandle, name: string): Promise<FileHandle> {
  const opened = await openEntry(`${pathOfOpened(directory)}/${name}`);
  if (!(await opened.stat()).isSymbolicLink()) return opened;
  await opened.close();
  throw new OutsideVolume(`${name} became a link while it was being opened`);
}

/** The longest part of `path` that exists, resolved, and the names that are missing below it. */
async function divide(
  base: string,
  path: string,
): Promise<{ existing: string; missing: readonly string[] }> {
  const parts = path.split('/').filter((part) => part !== '' && part !== '.');
  let existing = base;
  for (const [index, name] of parts.entries()) {
    const next = await realpath(join(existing, name)).catch(ifMissing(undefined));
    if (next === undefined) return { existing, missing: parts.slice(index) };
    existing = next;
  }
  return { existing, missing: [] };
}

function partsBelow(base: string, target: string): readonly string[] {
  if (target === base) return [];
  const prefix = base === '/' ? '/' : `${base}/`;
  if (!target.startsWith(prefix)) throw new OutsideVolume(`${target} is not within ${base}`);
  return target.slice(prefix.length).split('/');
}

function ignoreExisting(error: NodeJS.ErrnoException): void {
  if (error.code !== 'EEXIST') throw error;
}
