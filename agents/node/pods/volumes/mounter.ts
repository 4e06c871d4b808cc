/** Mounts on the node through mount(8), and the twin that mounts nothing. */

import { access, readdir, realpath, rm, rmdir, symlink, unlink } from 'node:fs/promises';
import { release } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '../../../../src/lib/command.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { pointsWithin, readMounts } from '../../../../src/lib/mounts.ts';
import type { Mounter } from '../ports.ts';

const MOUNT_DEADLINE_MS = 10_000;
/** A server that does not answer is tried for minutes by mount.nfs itself. */
const NFS_DEADLINE_MS = 60_000;
/** mount(8) hands network file systems to these. */
const NFS_HELPERS = ['/sbin/mount.nfs', '/usr/sbin/mount.nfs'];

/** A mounter on the machine's own mount table. Needs the right to mount. */
export const systemMounter: Mounter = {
  async mountTmpfs(path, { sizeBytes, mode }) {
    if (await isMounted(path)) return;
    const options = [
      `mode=${mode.toString(8)}`,
      ...(sizeBytes ? [`size=${sizeBytes}`] : []),
      // Secrets must not reach a disk by way of the swap space.
      ...(knowsNoswap(release()) ? ['noswap'] : []),
    ];
    const args = ['-t', 'tmpfs', '-o', options.join(','), 'tmpfs', path];
    await runCommand('mount', args, { deadlineMs: MOUNT_DEADLINE_MS });
  },

  async mountHugePages(path, { pageBytes, sizeBytes, mode }) {
    if (await isMounted(path)) return;
    const size = sizeBytes ? [`size=${sizeBytes}`] : [];
    const options = [`mode=${mode.toString(8)}`, `pagesize=${pageBytes}`, ...size];
    const args = ['-t', 'hugetlbfs', '-o', options.join(','), 'hugetlbfs', path];
    await runCommand('mount', args, { deadlineMs: MOUNT_DEADLINE_MS });
  },

  async bind(source, path) {
    // mount(8) would resolve the descriptor to a path, which may lead elsewhere by the time it is used.
    const args = ['--no-canonicalize', '--bind', source, path];
    await runCommand('mount', args, { deadlineMs: MOUNT_DEADLINE_MS });
  },

  async mountNfs(path, { server, path: exported, readOnly, options }, signal) {
    if (await isMounted(path)) return;
    const helpers = await Promise.all(NFS_HELPERS.map((helper) => exists(helper)));
    if (!helpers.includes(true)) {
      const text = 'mount.nfs is not installed on this node (Debian: nfs-common)';
      throw new SkeinError('prerequisite-missing', text);
    }
    const all = [...options, ...(readOnly ? ['ro'] : [])];
    const host = server.includes(':') && !server.startsWith('[') ? `[${server}]` : server;
    const chosen = all.length > 0 ? ['-o', all.join(',')] : [];
    const args = ['-t', 'nfs', ...chosen, '--', `${host}:${exported}`, path];
    // The helper goes on trying when mount(8) alone is ended, and would mount what nobody waits for any more.
    await runCommand('mount', args, { deadlineMs: NFS_DEADLINE_MS, signal, ownGroup: true });
  },

  async unmountBelow(path) {
    const points = pointsWithin(await readMounts(), path);
    if (points.length === 0) return;
    // Lazily, so that neither a straggling process nor an absent server holds the pod's end up.
    await runCommand('umount', ['-l', '--', ...points], { deadlineMs: MOUNT_DEADLINE_MS });
  },
};

/** A mounter that mounts nothing: directories stay what they are, and a link stands for a bind mount. */
export const memoryMounter: Mounter = {
  async mountTmpfs() {},
  async mountHugePages() {},
  async bind(source, path) {
    await rm(path, { recursive: true, force: true });
    await symlink(await realpath(source), path);
  },
  async mountNfs() {},
  async unmountBelow() {},
};

/** Since Linux 6.4 a tmpfs can be kept out of the swap space. */
function knowsNoswap(kernel: string): boolean {
  const [major = 0, minor = 0] = kernel.split('.').map(Number);
  return major > 6 || (major === 6 && minor >= 4);
}

function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}

async function isMounted(path: string): Promise<boolean> {
  return (await readMounts()).some(({ point }) => point === path);
}

/**
 * Removes `path` and what lies up to `depth` levels below it: empty directories and mount points that were files. Deeper than
 * that it never goes: were something still mounted, a recursive removal would delete what users keep there. Like this the
 * kernel refuses, and the removal rejects. Nothing at `path` is fine.
 */
export async function removeMountPoints(path: string, depth: number): Promise<void> {
  if (depth > 0) {
    for (const name of await namesIn(path)) await removeMountPoints(join(path, name), depth - 1);
  }
  try {
    await rmdir(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return;
    if (code !== 'ENOTDIR') throw error;
    await unlink(path);
  }
}

/** Names in a directory; none if there is no such directory. */
export function namesIn(path: string): Promise<string[]> {
  return readdir(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return [];
    throw error;
  });
}
