/** Mounts through mount(8), and safe removal of mount points. */

import { existsSync } from 'node:fs';
import { readdir, rmdir, unlink } from 'node:fs/promises';
import { release } from 'node:os';
import { join } from 'node:path';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import {
  listedPath,
  type Mount,
  pointsWithin,
  readMounts,
} from '../../../../src/lib/linux/mounts.ts';
import { packageName } from '../../../../src/lib/linux/packages.ts';
import { exists, ifMissing } from '../../../../src/lib/missing-files.ts';
import { labelFiles, relabelVolume } from './relabel.ts';

export type NfsShare = {
  readonly server: string;
  /** The exported directory. */
  readonly path: string;
  readonly readOnly: boolean;
  /** Further options, as in spec.mountOptions of a persistent volume. */
  readonly options: readonly string[];
};

/** Mounts in the node's mount namespace, and sets SELinux labels. */
export interface Mounter {
  /** Mounts a tmpfs at an existing directory; nothing happens if one is mounted there already. */
  mountTmpfs(
    path: string,
    options: { readonly sizeBytes?: number; readonly mode: number },
  ): Promise<void>;
  /** Mounts hugetlbfs at an existing directory. Idempotent. */
  mountHugePages(
    path: string,
    options: { readonly pageBytes: number; readonly sizeBytes?: number; readonly mode: number },
  ): Promise<void>;
  /**
   * Bind-mounts `source` at the existing `path`. `source` is not canonicalized, so a /proc/<pid>/fd
   * path mounts the open file even after a rename. With `isPrivate`, mounts and unmounts below
   * either path do not propagate to the other.
   */
  bind(source: string, path: string, options?: { readonly isPrivate: boolean }): Promise<void>;
  /** Mounts a share at an existing directory; nothing happens if something is mounted there already. */
  mountNfs(path: string, share: NfsShare, signal: AbortSignal): Promise<void>;
  /** Unmounts everything at and below `path`. */
  unmountBelow(path: string): Promise<void>;
  readonly labelFiles: typeof labelFiles;
  readonly relabelVolume: typeof relabelVolume;
}

const MOUNT_DEADLINE_MS = 10_000;
/** mount.nfs itself would retry an unresponsive server for minutes. */
const NFS_DEADLINE_MS = 60_000;
/** The helpers that mount(8) runs for NFS. */
const NFS_HELPERS = ['/sbin/mount.nfs', '/usr/sbin/mount.nfs'];

/** The real mounter. Needs CAP_SYS_ADMIN. */
export const systemMounter: Mounter = {
  labelFiles,
  relabelVolume,

  async mountTmpfs(path, { sizeBytes, mode }) {
    if (await mountAt(path)) return;
    const options = [
      `mode=${mode.toString(8)}`,
      ...(sizeBytes ? [`size=${sizeBytes}`] : []),
      // Secrets must not reach a disk by way of the swap space.
      ...(knowsNoswap(release()) ? ['noswap'] : []),
    ];
    const args = ['-t', 'tmpfs', '-o', options.join(','), 'tmpfs', path];
    await runCommand('mount', args, { deadlineMs: MOUNT_DEADLINE_MS });
    if (!existsSync('/sys/fs/selinux/enforce')) return;
    // Directories on the tmpfs inherit this SELinux type. A confined Docker may search it, and
    // containers may not read it. Errors are ignored, because a policy that lacks the type does not
    // confine Docker.
    await runCommand('chcon', ['--type=container_var_lib_t', '--', path]).catch(() => {});
  },

  async mountHugePages(path, { pageBytes, sizeBytes, mode }) {
    if (await mountAt(path)) return;
    const size = sizeBytes ? [`size=${sizeBytes}`] : [];
    const options = [`mode=${mode.toString(8)}`, `pagesize=${pageBytes}`, ...size];
    const args = ['-t', 'hugetlbfs', '-o', options.join(','), 'hugetlbfs', path];
    await runCommand('mount', args, { deadlineMs: MOUNT_DEADLINE_MS });
  },

  async bind(source, path, options) {
    const propagation = options?.isPrivate ? ['--make-private'] : [];
    // mount(8) would resolve the descriptor to a path, which may lead elsewhere by the time it is used.
    const args = ['--no-canonicalize', '--bind', ...propagation, source, path];
    await runCommand('mount', args, { deadlineMs: MOUNT_DEADLINE_MS });
  },

  async mountNfs(path, { server, path: exported, readOnly, options }, signal) {
    if (await mountAt(path)) return;
    const helpers = await Promise.all(NFS_HELPERS.map((helper) => exists(helper)));
    if (!helpers.includes(true)) {
      const text = `mount.nfs is not installed on this node (package ${packageName('nfs-common')})`;
      throw new SkeinError('prerequisite-missing', text);
    }
    const all = [...options, ...(readOnly ? ['ro'] : [])];
    const host = server.includes(':') && !server.startsWith('[') ? `[${server}]` : server;
    const chosen = all.length > 0 ? ['-o', all.join(',')] : [];
    const args = ['-t', 'nfs', ...chosen, '--', `${host}:${exported}`, path];
    // Kill the process group: mount.nfs would outlive mount(8) and leak a mount.
    await runCommand('mount', args, { deadlineMs: NFS_DEADLINE_MS, signal, ownGroup: true });
  },

  async unmountBelow(path) {
    const points = pointsWithin(await readMounts(), await listedPath(path));
    if (points.length === 0) return;
    // A lazy unmount, so that neither a leftover process nor a dead server blocks termination.
    await runCommand('umount', ['-l', '--', ...points], { deadlineMs: MOUNT_DEADLINE_MS });
  },
};

/** Since Linux 6.4 a tmpfs can be kept out of the swap space. */
function knowsNoswap(kernel: string): boolean {
  const [major = 0, minor = 0] = kernel.split('.').map(Number);
  return major > 6 || (major === 6 && minor >= 4);
}

/** What is mounted at `path`, according to the mount table. */
export async function mountAt(path: string): Promise<Mount | undefined> {
  const listed = await listedPath(path);
  return (await readMounts()).find(({ point }) => point === listed);
}

/**
 * Removes `path` and the mount points up to `depth` levels below it. It never recurses further,
 * which would delete user data if something were still mounted; it rejects with EBUSY instead. A
 * missing `path` is fine.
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
  return readdir(path).catch(ifMissing([]));
}
