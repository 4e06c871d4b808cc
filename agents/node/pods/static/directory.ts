/** Reads and watches the static pod path. */

import { type FSWatcher, watch } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { readTextFile } from '../../../../src/lib/decode-text.ts';
import { messageOf, SkeinError } from '../../../../src/lib/errors.ts';

export type ManifestFile =
  | { readonly path: string; readonly text: string }
  | { readonly path: string; readonly problem: string };

const FILE_BYTES_MAX = 1024 * 1024;
const FILES_MAX = 512;
/**
 * Names of the backup copies that editors, package managers and people leave beside a file. If such
 * a copy were read, it could run an old version of the pod (when it sorts before the original), or
 * keep the pod running after the original is deleted.
 */
const LEFTOVERS = [
  /^#.*#$|~$/,
  /\.(bak|backup|old|orig|rej|save|sw[a-p]|tmp|disabled|rpm(new|orig|save)|(dpkg|ucf)-\w+)$/i,
  // Matches pod.yaml.2026-01-31 and pod.yaml-bak, but not pod.yaml.txt, because Notepad appends
  // .txt to the name that it is given.
  /\.(ya?ml|json)[-_.](?!(.*\.)?(ya?ml|json|txt)$)/i,
];
const LEFTOVER = 'it is named like a backup copy; move it away, or end its name in .yaml to run it';

/**
 * Reads every file directly in the directory, sorted by name. Hidden files and subdirectories are
 * skipped, and backup copies are returned with a `problem`. A missing directory counts as empty;
 * `path` may also be a single file. Rejects when the directory cannot be read.
 */
export async function readManifests(path: string): Promise<readonly ManifestFile[]> {
  const paths = await pathsIn(path);
  if (paths.length > FILES_MAX) {
    const text = `${path} has ${paths.length} files, at most ${FILES_MAX} are read`;
    throw new SkeinError('config-invalid', text);
  }
  const isLeftover = (one: string) =>
    one !== path && LEFTOVERS.some((name) => name.test(basename(one)));
  const files = await Promise.all(
    paths.map((one) => (isLeftover(one) ? { path: one, problem: LEFTOVER } : readOne(one))),
  );
  return files.filter((file) => file !== undefined);
}

/** Calls `onChange` for changes in the directory. Undefined if it cannot be watched now. */
export function watchManifests(path: string, onChange: () => void): FSWatcher | undefined {
  try {
    const watcher = watch(path, { persistent: false }, onChange);
    watcher.on('error', () => watcher.close());
    return watcher;
  } catch {
    return undefined; // The periodic scan tries again.
  }
}

async function pathsIn(path: string): Promise<readonly string[]> {
  try {
    const names = await readdir(path);
    const shown = names.filter((name) => !name.startsWith('.')).sort();
    return shown.map((name) => join(path, name));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return [];
    if (code === 'ENOTDIR') return [path];
    throw error;
  }
}

async function readOne(path: string): Promise<ManifestFile | undefined> {
  try {
    const found = await stat(path);
    if (found.isDirectory()) return undefined;
    if (!found.isFile()) return { path, problem: 'it is no regular file' };
    if (found.size > FILE_BYTES_MAX)
      return { path, problem: `it is larger than ${FILE_BYTES_MAX} bytes` };
    return { path, text: await readTextFile(path) };
  } catch (error) {
    // Removed since the readdir.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    return { path, problem: messageOf(error) };
  }
}
