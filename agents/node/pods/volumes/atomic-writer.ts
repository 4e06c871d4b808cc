/**
 * The kubelet's AtomicWriter. Files live in a timestamped directory, the symlink `..data` points to
 * it and is swapped by rename, and the visible names link through `..data`. A reader sees either
 * all old or all new files.
 */

import { randomBytes } from 'node:crypto';
import {
  chmod,
  chown,
  lstat,
  mkdir,
  readdir,
  readFile,
  readlink,
  rename,
  rm,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { removeTree } from '../../../../src/lib/linux/remove-tree.ts';

export type VolumeFile = {
  readonly data: Uint8Array;
  readonly mode: number;
  /** Owner; root when absent. */
  readonly uid?: number;
  readonly gid?: number;
};

/** Files by relative path, without `..` and without a leading slash. */
export type Payload = ReadonlyMap<string, VolumeFile>;

const DATA = '..data';
const DATA_NEXT = '..data_tmp';

/** Makes `directory` contain exactly `payload`; returns false if nothing changed. */
export async function writeAtomically(directory: string, payload: Payload): Promise<boolean> {
  const current = await readlink(join(directory, DATA)).catch(() => undefined);
  const same = current !== undefined && (await isSame(join(directory, current), payload));
  const shown = same ? current : await swap(directory, payload);
  // Update the links even if nothing changed: the previous write may have been interrupted.
  await linkNames(directory, payload, shown);
  return !same;
}

/** Writes a new timestamped directory, points `..data` to it and returns its name. */
async function swap(directory: string, payload: Payload): Promise<string> {
  const stamp = `..${Date.now().toString(36)}.${randomBytes(6).toString('hex')}`;
  const fresh = join(directory, stamp);
  await makeDirectory(fresh);
  for (const [path, file] of payload) await writeOne(fresh, path, file);
  const next = join(directory, DATA_NEXT);
  await rm(next, { force: true });
  await symlink(stamp, next);
  await rename(next, join(directory, DATA));
  return stamp;
}

/** Mode 0755 regardless of the umask. */
async function makeDirectory(path: string): Promise<void> {
  await mkdir(path, { recursive: true });
  await chmod(path, 0o755);
}

async function writeOne(root: string, name: string, file: VolumeFile): Promise<void> {
  const { data, mode, uid, gid } = file;
  const parts = name.split('/');
  for (let depth = 1; depth < parts.length; depth++) {
    await makeDirectory(join(root, ...parts.slice(0, depth)));
  }
  const path = join(root, name);
  await writeFile(path, data, { mode: 0o600 });
  if (uid !== undefined || gid !== undefined) await chown(path, uid ?? 0, gid ?? 0);
  await chmod(path, mode);
}

/** Creates the user-visible symlinks, and removes stale ones and old timestamped directories. */
async function linkNames(directory: string, payload: Payload, shown: string): Promise<void> {
  const wanted = new Set([...payload.keys()].map((path) => path.split('/')[0] ?? path));
  for (const name of wanted) {
    const link = join(directory, name);
    if (await lstat(link).catch(() => undefined)) continue;
    await symlink(join(DATA, name), link);
  }
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    const { name } = entry;
    if (name === DATA || name === shown || wanted.has(name)) continue;
    // Keep real directories: such a directory is a subPath created before its key existed.
    if (!name.startsWith('..') && !entry.isSymbolicLink()) continue;
    await removeTree(join(directory, name));
  }
}

async function isSame(directory: string, payload: Payload): Promise<boolean> {
  const present = await files(directory);
  if (present === undefined || present.length !== payload.size) return false;
  for (const path of present) {
    const wanted = payload.get(path);
    if (wanted === undefined) return false;
    const data = await readFile(join(directory, path)).catch(() => undefined);
    if (data === undefined || !data.equals(wanted.data)) return false;
    const { mode, uid, gid } = await lstat(join(directory, path));
    const isOwned = uid === (wanted.uid ?? uid) && gid === (wanted.gid ?? gid);
    if ((mode & 0o7777) !== wanted.mode || !isOwned) return false;
  }
  return true;
}

async function files(directory: string, prefix = ''): Promise<string[] | undefined> {
  const entries = await readdir(join(directory, prefix), { withFileTypes: true }).catch(
    () => undefined,
  );
  if (entries === undefined) return undefined;
  const found: string[] = [];
  for (const entry of entries) {
    const path = prefix ? `${prefix}/${entry.name}` : entry.name;
    if (entry.isDirectory()) found.push(...((await files(directory, path)) ?? []));
    else found.push(path);
  }
  return found;
}
