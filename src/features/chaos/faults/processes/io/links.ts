/**
 * Symbolic links in a container. The kernel names an open file by its real path, while `volumePath`
 * and the program may each go through a link, such as /var/run.
 */

import { existsSync, lstatSync, readlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { unlessGone } from '../containers.ts';

/** The most symbolic links in one path, as in Linux. */
const LINKS_MAX = 40;

/**
 * Resolves the links in a thread's absolute path. If the result lies inside `directory`, returns it
 * as a path that starts with `directory`; otherwise undefined. The last component is not followed,
 * since a call may act on the link itself. Throws for an invalid path.
 */
export function spelledBelow(tid: number, directory: string, path: string): string | undefined {
  const base = realPath(tid, directory);
  const real = join(realPath(tid, dirname(path)), basename(path));
  return `${real}/`.startsWith(`${base}/`) ? directory + real.slice(base.length) : undefined;
}

/** Throws if the process's container lacks the directory. */
export function requireDirectory(pid: number, directory: string): void {
  const root = `/proc/${pid}/root`;
  if (existsSync(root + realPath(pid, directory))) return;
  // If the process has ended or is in a chroot, its view does not show what the container has.
  if (unlessGone(() => readlinkSync(root)) !== '/') return;
  throw new Error(`the container has no ${directory}: set volumePath to a volume's mountPath`);
}

/**
 * Resolves links one component at a time, inside the thread's root. The kernel would resolve an
 * absolute link from the node's root instead.
 */
function realPath(tid: number, path: string): string {
  const parts = path.split('/');
  let real = '/';
  for (let links = 0; parts.length > 0; ) {
    const next = join(real, parts.shift() ?? '');
    const target = next === real ? undefined : targetOf(`/proc/${tid}/root${next}`);
    if (target === undefined) real = next;
    else if (++links > LINKS_MAX) throw new Error(`${path} has a loop of symbolic links`);
    else {
      parts.unshift(...target.split('/'));
      if (target.startsWith('/')) real = '/';
    }
  }
  return real;
}

function targetOf(path: string): string | undefined {
  const stat = unlessGone(() => lstatSync(path, { throwIfNoEntry: false }));
  return stat?.isSymbolicLink() ? readlinkSync(path) : undefined;
}
