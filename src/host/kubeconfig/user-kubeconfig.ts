/**
 * Adds, renews and removes the contexts in users' files: `~/.kube/config` of the user who runs the
 * command or invoked sudo, and files that a user has named.
 */

import { existsSync } from 'node:fs';
import { rmdir } from 'node:fs/promises';
import { homedir, userInfo } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { messageOf } from '../../lib/errors.ts';
import { type FileOwner, sudoUser } from '../../lib/sudo-user.ts';
import type { FreshKubeconfig } from './contexts.ts';
import { addToKubeconfig, removeFromKubeconfig, renewInKubeconfig } from './kubeconfig-file.ts';
import { forgetWritten, noteWritten, readWrittenContexts } from './written-contexts.ts';

export type MergedContext = {
  readonly path: string;
  readonly name: string;
  readonly isCurrent: boolean;
};

/**
 * Merges the kubeconfig `text` into the user's `~/.kube/config`, and records that in the data
 * directory. Rejects with config-invalid.
 */
export async function mergeForUser(dataDir: string, text: string): Promise<MergedContext> {
  const user = sudoUser();
  // sudo sets HOME to root's, unless it is told to keep the environment.
  const isRootsHome = user !== undefined && homedir() === userInfo().homedir;
  const { path, name, authority, isCurrent } = await asUser(user, async () => {
    const home = isRootsHome ? userInfo().homedir : homedir();
    const path = join(home, '.kube', 'config');
    return { path, ...(await addToKubeconfig(path, text, false)) };
  });
  await noteWritten(dataDir, { path, name, authority, ...(user && { user }) });
  return { path, name, isCurrent };
}

/** Like `mergeForUser`, but for a file that the user named. The context becomes the current one. */
export async function mergeIntoFile(dataDir: string, file: string, text: string): Promise<void> {
  const path = resolve(file);
  const { name, authority } = await addToKubeconfig(path, text);
  const noted = (await readWrittenContexts(dataDir)).find(
    (one) => one.path === path && one.name === name,
  );
  await noteWritten(dataDir, { ...(noted ?? { path, name, isNamedFile: true }), authority });
}

/** Gives every written context the certificates of `fresh`. Returns a line for each failure. */
export async function renewWrittenContexts(
  dataDir: string,
  fresh: FreshKubeconfig,
): Promise<string[]> {
  const failures: string[] = [];
  for (const context of await readWrittenContexts(dataDir)) {
    const { path, name, user, isNamedFile } = context;
    try {
      const renewed = await asUser(user, () => renewInKubeconfig(path, fresh, context));
      const authority = renewed ?? context.authority;
      // If the file is missing, keep the record for a home directory, which may be mounted again
      // later. Forget a missing file that the user named: it was temporary.
      if (existsSync(path)) await noteWritten(dataDir, { ...context, authority });
      else if (isNamedFile) await forgetWritten(dataDir, context);
    } catch (error) {
      failures.push(`the context ${name}: ${messageOf(error)}`);
    }
  }
  return failures;
}

/** Removes every context that `mergeForUser` has added. Returns a line for each failure. */
export async function removeMergedContexts(dataDir: string): Promise<string[]> {
  const failures: string[] = [];
  for (const { path, user, isNamedFile, ...own } of await readWrittenContexts(dataDir)) {
    if (isNamedFile) continue;
    await asUser(user, async () => {
      await removeFromKubeconfig(path, own);
      await rmdir(dirname(path)).catch(() => {}); // Only if it is empty.
    }).catch((error: unknown) => failures.push(`the context ${own.name}: ${messageOf(error)}`));
  }
  return failures;
}

/**
 * Runs `work` with the effective ids of `user`. New files then belong to that user, and the user's
 * symbolic links give no access to root's files.
 */
async function asUser<T>(user: FileOwner | undefined, work: () => Promise<T>): Promise<T> {
  if (user === undefined) return work();
  const [gid = 0, groups = []] = [process.getegid?.(), process.getgroups?.()];
  try {
    process.setgroups?.([]);
    process.setegid?.(user.gid);
    process.seteuid?.(user.uid);
    return await work();
  } finally {
    process.seteuid?.(0);
    process.setegid?.(gid);
    process.setgroups?.(groups);
  }
}
