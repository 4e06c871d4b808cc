/**
 * Chooses the directories of the machine that a lab's hosts can see: its programs, and the places
 * where users keep files that they name in flags and commands. The machine's configuration and the
 * data of its services are not among them.
 */

import type { Dirent } from 'node:fs';
import { readdir, readlink, realpath } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { pointsWithin, readMounts } from '../lib/linux/mounts.ts';
import { ifMissing } from '../lib/missing-files.ts';
import { labRoot } from './state.ts';

export type MachineFiles = {
  /** Symbolic links that the host needs too, such as /bin on a system with a merged /usr. */
  readonly links: readonly { readonly path: string; readonly target: string }[];
  /** Each directory with the mount points below it, which must become read-only one by one. */
  readonly readOnly: readonly { readonly path: string; readonly mounts: readonly string[] }[];
  readonly writable: readonly string[];
};

/** The `skein` that runs the lab. */
export const LAUNCHER = fileURLToPath(new URL('../../scripts/skein', import.meta.url));

/**
 * A host has its own version of these directories, into which the machine's subdirectories are
 * mounted.
 */
export const MERGED = ['/', '/opt', '/srv', '/mnt', '/media'];
/**
 * These directories of the machine are not passed on to a host, apart from the writable paths below
 * them. host-root.ts sets up what a host needs in /dev, /etc, /proc and /sys. The entries in /opt
 * are hidden because nodes and add-ons write to them.
 */
const HIDDEN = [
  ...['/dev', '/etc', '/lost+found', '/proc', '/run', '/sys', '/var'],
  ...['/opt/cni', '/opt/containerd', '/opt/local-path-provisioner'],
];
const WRITABLE = ['/home', '/root', '/tmp', '/var/cache', '/var/tmp'];
/**
 * Mounts of these types are skipped: they can hang or refuse access to root, and must not block a
 * host's boot.
 */
const REMOTE_TYPE = /^(autofs|ceph|cifs|fuse(\..*)?|nfs4?|smb3)$/;

/** Returns the machine's directories and links that a host booting now should see. */
export async function findMachineFiles(): Promise<MachineFiles> {
  const mounts = await readMounts();
  const remote = mounts.filter(({ type }) => REMOTE_TYPE.test(type)).map(({ point }) => point);
  const writable = await writableDirectories();
  const entries = (await Promise.all(MERGED.map(entriesOf)))
    .flat()
    .filter((entry) => ![...MERGED, ...HIDDEN, ...remote, ...writable].includes(pathOf(entry)));
  const links = entries.filter((entry) => entry.isSymbolicLink()).map(pathOf);
  const directories = entries.filter((entry) => entry.isDirectory()).map(pathOf);
  return {
    links: await Promise.all(links.map(async (path) => ({ path, target: await readlink(path) }))),
    readOnly: directories.map((path) => ({
      path,
      mounts: pointsWithin(mounts, path).filter((point) => ![path, ...remote].includes(point)),
    })),
    // The host reaches a path below a link through the link's target.
    writable: writable.filter((path) => !links.some((link) => path.startsWith(`${link}/`))),
  };
}

async function writableDirectories(): Promise<string[]> {
  // The installation must be writable, because Skein caches compiled code in it. If the program
  // runs from `dist`, use the checkout that contains that folder.
  const installation = LAUNCHER.replace(/(\/dist)?\/scripts\/skein$/, '');
  const wanted = [...WRITABLE, tmpdir(), installation, labRoot()];
  // A directory behind a symbolic link is used under both of its paths.
  const found = await Promise.all(
    wanted.map((path) => realpath(path).then((real) => [path, real], ifMissing([]))),
  );
  const paths = [...new Set(found.flat())];
  return paths.filter((path) => !paths.some((other) => path.startsWith(`${other}/`)));
}

function entriesOf(directory: string): Promise<Dirent[]> {
  return readdir(directory, { withFileTypes: true }).catch(ifMissing([]));
}

function pathOf({ parentPath, name }: Dirent): string {
  return join(parentPath, name);
}
