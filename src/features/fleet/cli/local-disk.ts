/** The local file system as a `FileTree`, from which the commands read a folder. */

import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { kustomize } from '../../../../agents/node/manifests/builder.ts';
import { messageOf } from '../../../lib/errors.ts';
import { type FileTree, naming, type TreeEntry } from '../folder/file-tree.ts';
import {
  type FolderBundle,
  type FolderOptions,
  readFolder,
  readSingle,
} from '../folder/read-folder.ts';
import { UNPACKED_BYTES_MAX } from '../kinds/bundle-content.ts';

/** Paths are absolute, or relative to the working directory. */
export const localDisk: FileTree = {
  async list(folder) {
    const names = await readdir(folder).catch(rejectPlainly);
    return (await Promise.all(names.map((name) => entryOf(folder, name)))).flat();
  },
  async read(file) {
    if ((await stat(file).catch(rejectPlainly)).size > UNPACKED_BYTES_MAX)
      throw new Error(`a Bundle holds at most ${UNPACKED_BYTES_MAX} bytes`);
    return readFile(file).catch(rejectPlainly);
  },
  async kustomize(folder) {
    const output = await kustomize(resolve(folder), new AbortController().signal);
    if (output instanceof Error) throw output;
    return output;
  },
};

/** `path` is a folder, one manifest or a chart's archive. Rejects with config-invalid. */
export async function readPath(
  path: string,
  given: Omit<FolderOptions, 'defaultName'> = {},
): Promise<FolderBundle> {
  const stats = await naming(path, () => stat(path).catch(rejectPlainly));
  const read = stats.isDirectory() ? readFolder : readSingle;
  const bundle = await read(localDisk, path, { ...given, defaultName: nameOf(path) });
  const apart = bundle.nested.map(
    (one) => `${one} is left out, since it has a fleet.yaml; apply it too`,
  );
  return { ...bundle, warnings: [...bundle.warnings, ...apart] };
}

/**
 * The default name of the Bundle. An archive's version is removed from the name, so that the next
 * version of the chart replaces this one in the same Bundle.
 */
function nameOf(path: string): string {
  const stem = basename(resolve(path))
    .toLowerCase()
    .replace(/(-v?\d+\.\d+\.\d+.*)?\.(tgz|tar\.gz)$|\.(ya?ml|json)$/, '');
  return stem.replace(/[ _.]+/g, '-');
}

/** Returns no entry for a socket, a device, or a link to `folder` or one of its ancestors. */
async function entryOf(folder: string, name: string): Promise<TreeEntry[]> {
  try {
    const realPath = await realpath(join(folder, name));
    const stats = await stat(realPath);
    if (stats.isFile()) return [{ name, isFolder: false }];
    const isCycle = `${await realpath(folder)}/`.startsWith(`${realPath}/`);
    return stats.isDirectory() && !isCycle ? [{ name, isFolder: true, realPath }] : [];
  } catch (error) {
    return [{ name, isFolder: false, problem: plainly(error) }];
  }
}

/**
 * The message of a file system error without its code, system call and path. The reader of folders
 * adds the path itself.
 */
const plainly = (error: unknown): string =>
  messageOf(error).replace(/^E[A-Z]+: (.*?), \w+(?: '.*')?$/s, '$1');

const rejectPlainly = (cause: unknown): Promise<never> =>
  Promise.reject(new Error(plainly(cause), { cause }));
