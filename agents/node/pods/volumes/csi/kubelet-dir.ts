/** The directory that the node shares with drivers: its mount points, its propagation, its removal. */

import type { Dirent } from 'node:fs';
import { mkdir, readdir, readFile, realpath, rm, rmdir, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { KeyedMutex } from '../../../../../src/lib/keyed-mutex.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { readMounts } from '../../../../../src/lib/linux/mounts.ts';
import { PLUGIN_DIRECTORIES } from '../../plugins/plugin-watcher.ts';
import { namesIn, removeMountPoints, systemMounter } from '../mounter.ts';
import { Records } from './records.ts';
import type { CsiDeps } from './types.ts';

type Directories = Pick<CsiDeps, 'kubeletDir' | 'root' | 'log'>;

const VOLUME_DATA = 'vol_data.json';
/**
 * A file in the agent's directory. It holds the id of the boot in which this node bind-mounted the
 * kubelet directory onto itself.
 */
const BOUND_MARKER = 'kubelet-dir-bound';
const BOOT_ID = '/proc/sys/kernel/random/boot_id';
/** Every real kubelet writes this file. If it exists, Skein must not clear the directory. */
const KUBELET_FILE = 'cpu_manager_state';
/** Sockets lie at `plugins/<driver>/`, empty staging directories a few levels deeper. */
const SWEEP_DEPTH = 6;

/**
 * Volumes share parent directories, so one volume's cleanup must not remove a directory that
 * another volume is creating.
 */
const mutex = new KeyedMutex();

async function locked(kubeletDir: string, work: () => Promise<void>): Promise<void> {
  const unlock = await mutex.take(kubeletDir);
  await work().finally(unlock);
}

/** Lets mounts propagate between drivers and the node. Under systemd they already do. */
export function shareKubeletDir({ kubeletDir, root }: Directories): Promise<void> {
  return locked(kubeletDir, async () => {
    const stack = await runCommand('findmnt', ['-n', '-o', 'PROPAGATION', '-T', kubeletDir]);
    if (stack.trim().split('\n').at(-1)?.includes('shared')) return;
    if (!(await isMountPoint(await realpath(kubeletDir)))) {
      await writeFile(join(root, BOUND_MARKER), await readFile(BOOT_ID));
      await runCommand('mount', ['--rbind', kubeletDir, kubeletDir]);
    }
    await runCommand('mount', ['--make-rshared', kubeletDir]);
  });
}

/** Reads only the mount table and the parent of `path`: the mount itself might hang. */
export async function isMountPoint(path: string): Promise<boolean> {
  const real = await canonical(path);
  return (await readMounts()).some(({ point }) => point === real);
}

/** Creates the parent of a staging or target path, with `data` as its vol_data.json; `withItself`: the path too. */
export function preparePath(
  kubeletDir: string,
  path: string,
  how: { readonly data: object | undefined; readonly withItself: boolean },
): Promise<void> {
  return locked(kubeletDir, async () => {
    const isWanted = how.withItself && !(await isMountPoint(path));
    await mkdir(isWanted ? path : dirname(path), { recursive: true, mode: 0o750 });
    if (how.data) await writeFile(join(dirname(path), VOLUME_DATA), JSON.stringify(how.data));
  });
}

/** Undoes `preparePath`; rejects while something is mounted there. Files that a driver left stay. */
export function removePath(kubeletDir: string, path: string): Promise<void> {
  return locked(kubeletDir, async () => {
    if (await isMountPoint(path)) throw new Error(`the driver left ${path} mounted`);
    await removeMountPoints(path, 0).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOTEMPTY') throw error;
    });
    await rm(join(dirname(path), VOLUME_DATA), { force: true });
    // Beyond the path's own parent, remove empty directories only below `tops`. Drivers mount the
    // directories higher up, so those must stay.
    const tops = ['pods', 'plugins/kubernetes.io/csi/volumeDevices'].map((top) =>
      join(kubeletDir, top, '/'),
    );
    let parent = dirname(path);
    while (await removeIfEmpty(parent)) {
      parent = dirname(parent);
      if (!tops.some((top) => parent.startsWith(top))) return;
    }
  });
}

/**
 * For a node whose containers are gone: unmounts its CSI volumes, and removes the sockets of
 * plugins. A driver's directory with files stays whole, since some keep volumes there.
 */
export async function cleanUpKubeletDir({ kubeletDir, root, log }: Directories): Promise<void> {
  for (const { publications, stagingPath } of (await Records.load(root, log)).all()) {
    for (const path of [
      ...publications.map((one) => one.targetPath),
      ...(stagingPath ? [stagingPath] : []),
    ]) {
      await systemMounter.unmountBelow(await canonical(path));
      await removePath(kubeletDir, path);
    }
  }
  if ((await namesIn(kubeletDir)).includes(KUBELET_FILE)) return;
  const real = await realpath(kubeletDir).catch(() => kubeletDir);
  const boundIn = await readFile(join(root, BOUND_MARKER), 'utf8').catch(() => undefined);
  if (boundIn === (await readFile(BOOT_ID, 'utf8'))) {
    await systemMounter.unmountBelow(real);
    await rm(join(root, BOUND_MARKER));
  }
  const mounted = new Set((await readMounts()).map(({ point }) => point));
  for (const top of PLUGIN_DIRECTORIES.map((name) => join(real, name))) {
    for (const entry of await readdir(top, { withFileTypes: true }).catch(() => [])) {
      for (const path of (await leftoversOf(entry, mounted, SWEEP_DEPTH)) ?? [])
        await removeMountPoints(path, 0);
    }
    await removeIfEmpty(top);
  }
  await removeIfEmpty(kubeletDir);
}

/** The paths of a tree, deepest first; undefined if it has more than sockets and directories. */
async function leftoversOf(
  entry: Dirent,
  mounted: ReadonlySet<string>,
  depth: number,
): Promise<string[] | undefined> {
  const path = join(entry.parentPath, entry.name);
  if (mounted.has(path)) return undefined;
  if (entry.isSocket()) return [path];
  if (depth === 0 || !entry.isDirectory()) return undefined;
  const paths: string[] = [];
  for (const inner of await readdir(path, { withFileTypes: true })) {
    const below = await leftoversOf(inner, mounted, depth - 1);
    if (below === undefined) return undefined;
    paths.push(...below);
  }
  return [...paths, path];
}

function removeIfEmpty(directory: string): Promise<boolean> {
  return rmdir(directory).then(
    () => true,
    ({ code }: NodeJS.ErrnoException) => code === 'ENOENT',
  );
}

async function canonical(path: string): Promise<string> {
  return join(await realpath(dirname(path)).catch(() => dirname(path)), basename(path));
}
