/**
 * Mount points from /proc/self/mountinfo: no request goes to a mounted file system, which might
 * hang.
 */

import { readFile, realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { ifMissing } from '../missing-files.ts';

export type Mount = {
  readonly point: string;
  /** Device number, major:minor; file systems without a device have one as well. */
  readonly device: string;
  /** File system type: ext4, tmpfs, nfs4, fuse.sshfs. */
  readonly type: string;
  /** A device, a share (`server:/path`), or another name that the file system gives. */
  readonly source: string;
};

/** Reads all mounts in this process's mount namespace. */
export async function readMounts(): Promise<Mount[]> {
  return parseMounts(await readFile('/proc/self/mountinfo', 'utf8'));
}

/**
 * Returns `path` as the mount table lists it, with the links in its parent directories resolved.
 * The file system that is mounted at `path` itself is not accessed.
 */
export async function listedPath(path: string): Promise<string> {
  const above = dirname(path);
  return join(await realpath(above).catch(ifMissing(above)), basename(path));
}

/** Parses the text of /proc/self/mountinfo (proc_pid_mountinfo(5)). Pure. */
export function parseMounts(mountinfo: string): Mount[] {
  return mountinfo
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => {
      // The number of fields before the dash varies.
      const [place = '', system = ''] = line.split(' - ');
      const [, , device = '', , point = ''] = place.split(' ');
      const [type = '', source = ''] = system.split(' ');
      return { point: decode(point), device, type, source: decode(source) };
    });
}

/** Mount points at and below `path`, deepest first. Pure. */
export function pointsWithin(mounts: readonly Mount[], path: string): string[] {
  return mounts
    .map(({ point }) => point)
    .filter((point) => point === path || point.startsWith(`${path}/`))
    .sort((one, other) => other.length - one.length || (one < other ? -1 : 1));
}

/** The `upperdir` of the overlay at `/` in a process's mountinfo; empty for other file systems. Pure. */
export function upperDirOfRoot(mountinfo: string): string {
  const root = mountinfo.split('\n').find((line) => line.split(' ')[4] === '/') ?? '';
  return decode(/ - overlay .*,upperdir=([^,]+)/.exec(root)?.[1] ?? '');
}

/** The kernel writes spaces, tabs, line ends and backslashes as octal numbers. */
function decode(field: string): string {
  return field.replace(/\\(\d{3})/g, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 8)),
  );
}
