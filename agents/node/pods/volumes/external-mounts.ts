/**
 * Detects paths on external mounts (network file systems, FUSE, secondary disks), where any system
 * call can hang.
 */

import { readlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Mount } from '../../../../src/lib/linux/mounts.ts';

/** Virtual file systems, which never hang. */
const KERNEL =
  /^(tmpfs|ramfs|devtmpfs|devpts|hugetlbfs|mqueue|proc|sysfs|cgroup2?|securityfs|bpf)$/;
/** The kernel's MAXSYMLINKS. */
const LINKS_MAX = 40;

/**
 * The mounts that are neither virtual nor on the device of / or of `home`, a canonical path. Pure.
 */
export function externalMounts(mounts: readonly Mount[], home: string): readonly Mount[] {
  const own = ['/', home].map((path) => mountOf(mounts, path)?.device);
  return mounts.filter(({ type, device }) => !KERNEL.test(type) && !own.includes(device));
}

/**
 * The server or device that backs `path`; undefined if it is on no `external` mount. Resolves
 * symlinks one component at a time and never touches an external mount.
 */
export async function backendOf(
  path: string,
  external: readonly Mount[],
): Promise<string | undefined> {
  if (external.length === 0) return undefined;
  let at = '/';
  let links = 0;
  const rest = partsOf(path);
  for (let name = rest.shift(); name !== undefined; name = rest.shift()) {
    const next = name === '..' ? dirname(at) : join(at, name);
    const mount = external.find(({ point }) => point === next);
    if (mount !== undefined) return serverOf(mount);
    const target = await readlink(next).catch(() => undefined);
    if (target === undefined) {
      at = next;
      continue;
    }
    if (++links > LINKS_MAX) return undefined;
    if (target.startsWith('/')) at = '/';
    rest.unshift(...partsOf(target));
  }
  return undefined;
}

/** The topmost mount that contains `path`. */
function mountOf(mounts: readonly Mount[], path: string): Mount | undefined {
  const above = mounts.filter(
    ({ point }) => point === '/' || path === point || path.startsWith(`${point}/`),
  );
  const deepest = Math.max(...above.map(({ point }) => point.length));
  return above.findLast(({ point }) => point.length === deepest);
}

function partsOf(path: string): string[] {
  return path.split('/').filter((part) => part !== '' && part !== '.');
}

/**
 * The server in `server:/path` or `//server/path`, else the mount's source. Shares are grouped by
 * server because they fail together.
 */
function serverOf({ source, point }: Mount): string {
  return /^(.+):\/|^\/\/([^/]+)/.exec(source)?.slice(1).find(Boolean) ?? (source || point);
}
