/** `~/.kube/config` of the user who runs the command; under sudo, of the user who invoked sudo. */

import { readFile, rmdir } from 'node:fs/promises';
import { homedir, userInfo } from 'node:os';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../lib/errors.ts';
import { writePrivateFile } from '../../lib/private-file.ts';
import { dataPaths } from '../disk/data-dir.ts';
import type { OwnContext } from './contexts.ts';
import { addToKubeconfig, removeFromKubeconfig } from './kubeconfig-file.ts';

export type MergedContext = {
  readonly path: string;
  readonly name: string;
  readonly isCurrent: boolean;
};

type User = { readonly uid: number; readonly gid: number };
type Merge = OwnContext & { readonly path: string; readonly user?: User };

/** Merges the kubeconfig `text`, and records that in the data directory. Rejects with config-invalid. */
export async function mergeForUser(dataDir: string, text: string): Promise<MergedContext> {
  const user = sudoUser();
  // sudo sets HOME to root's, unless it is told to keep the environment.
  const isRootsHome = user !== undefined && homedir() === userInfo().homedir;
  const { path, name, authority, isCurrent } = await asUser(user, async () => {
    const home = isRootsHome ? userInfo().homedir : homedir();
    const path = join(home, '.kube', 'config');
    return { path, ...(await addToKubeconfig(path, text, false)) };
  });
  const merge: Merge = { path, name, authority, ...(user && { user }) };
  const others = (await readMerges(dataDir)).filter((one) => !isDeepStrictEqual(one, merge));
  await writePrivateFile(dataPaths(dataDir).mergedContexts, JSON.stringify([...others, merge]));
  return { path, name, isCurrent };
}

/** Removes every context that `mergeForUser` has added. Returns a line for each failure. */
export async function removeMergedContexts(dataDir: string): Promise<string[]> {
  const failures: string[] = [];
  for (const { path, user, ...own } of await readMerges(dataDir)) {
    await asUser(user, async () => {
      await removeFromKubeconfig(path, own);
      await rmdir(dirname(path)).catch(() => {}); // Only if it is empty.
    }).catch((error: unknown) => failures.push(`the context ${own.name}: ${messageOf(error)}`));
  }
  return failures;
}

function readMerges(dataDir: string): Promise<readonly Merge[]> {
  return readFile(dataPaths(dataDir).mergedContexts, 'utf8')
    .then(JSON.parse)
    .catch(() => []);
}

function sudoUser(): User | undefined {
  const [uid, gid] = [Number(process.env['SUDO_UID']), Number(process.env['SUDO_GID'])];
  return process.geteuid?.() === 0 && uid > 0 && gid >= 0 ? { uid, gid } : undefined;
}

/** With the user's rights new files are theirs, and their links cannot lead to files of root. */
async function asUser<T>(user: User | undefined, work: () => Promise<T>): Promise<T> {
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
