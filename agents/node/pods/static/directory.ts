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
 * Copies that editors, package managers and people leave beside a file. They sort before or after
 * it, and would run its pod in an old version, or after the file is deleted.
 */
const LEFTOVERS = [
  /^#.*#$|~$/,
  /\.(bak|backup|old|orig|rej|save|sw[a-p]|tmp|disabled|rpm(new|orig|save)|(dpkg|ucf)-\w+)$/i,
  // pod.yaml.2026-01-31, pod.yaml-bak; Notepad appends .txt to the name that it is given.
  /\.(ya?ml|json)[-_.](?!(.*\.)?(ya?ml|json|txt)$)/i,
];
const LEFTOVER = 'it is named like a backup copy; move it away, or end its name in .yaml to run it';

/**
 * Every file directly in the directory, by name; hidden files and directories are left out, and
 * backup copies are a problem. An absent directory is an empty one; `path` may also be a single
 * file. Rejects when the directory cannot be read.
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
