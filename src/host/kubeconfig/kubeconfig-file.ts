/** Changes a kubeconfig file atomically, under the lock that kubectl takes. */

import { randomUUID } from 'node:crypto';
import { constants, existsSync, type Stats } from 'node:fs';
import * as fs from 'node:fs/promises';
import { basename, dirname, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { decodeCharacters, refuseUndecoded } from '../../lib/decode-text.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import {
  type AddedContext,
  addContext,
  type FreshKubeconfig,
  type OwnContext,
  removeContext,
  renewContext,
} from './contexts.ts';

/**
 * A file whose directory is held open. `path` keeps pointing into that directory, even if parts of
 * the original path `name` are renamed or replaced.
 */
type PinnedFile = AsyncDisposable & { readonly name: string; readonly path: string };

const { O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_RDWR } = constants;
const LOCK_ATTEMPTS = 40;
const LOCK_RETRY_MS = 50;

/**
 * Adds the context of the kubeconfig `text` to the file, mode 0600; see addContext. Rejects with
 * config-invalid, and leaves the file as it is, if it holds something else or cannot be written.
 */
export function addToKubeconfig(path: string, text: string, use = true): Promise<AddedContext> {
  return changeKubeconfig(path, (present) => addContext(present, text, use));
}

/**
 * Renews the context in an existing file and keeps the file's mode; see renewContext. Resolves with
 * the context's `certificate-authority-data` if it was renewed. Rejects like addToKubeconfig.
 */
export async function renewInKubeconfig(
  path: string,
  fresh: FreshKubeconfig,
  own: OwnContext,
): Promise<string | undefined> {
  if (!existsSync(path)) return undefined;
  const renew = (text: string) => renewContext(text, fresh, own) ?? { text, authority: undefined };
  return (await changeKubeconfig(path, renew, { keepsMode: true })).authority;
}

/** Removes the context, and the file if nothing else is in it. Rejects like addToKubeconfig. */
export async function removeFromKubeconfig(path: string, own: OwnContext): Promise<void> {
  if (existsSync(path))
    await changeKubeconfig(path, (present) => ({ text: removeContext(present, own) }));
}

/**
 * Replaces the file's text with the `text` that `edit` returns, and resolves with the result of
 * `edit`. Rejects like addToKubeconfig.
 */
export async function changeKubeconfig<T extends { readonly text: string }>(
  path: string,
  edit: (present: string) => T,
  { keepsMode = false } = {},
): Promise<T> {
  try {
    await fs.mkdir(dirname(path), { recursive: true, mode: 0o700 });
    await using lockFile = await pin(`${path}.lock`);
    await using _lock = await lock(lockFile);
    const link = await fs.readlink(path).catch(() => undefined);
    await using file = await pin(
      await fs.realpath(path).catch(() => (link ? resolve(dirname(path), link) : path)),
    );
    const { text, stats } = await readWritable(file.path);
    const edited = edit(text);
    if (edited.text === text) return edited;
    if (edited.text === '' && link === undefined) await fs.rm(file.path);
    else await replace(file.path, edited.text, { former: stats, keepsMode });
    return edited;
  } catch (cause) {
    const text = `${path} cannot be changed as a kubeconfig: ${messageOf(cause)}`;
    throw new SkeinError('config-invalid', text, { cause });
  }
}

/**
 * Opens the directory of `name`, and returns a path that goes through the open descriptor.
 * Root also edits files in other users' directories. A user who replaced such a directory with a
 * symbolic link between the read and the write could make root read an administrator's file, and
 * write the new key into the user's own file. Only Linux has paths for open directories. No node
 * runs on other systems, so users there only change their own files.
 */
async function pin(name: string): Promise<PinnedFile> {
  const directory = await fs.open(dirname(name), O_RDONLY | O_DIRECTORY);
  const path =
    process.platform === 'linux' ? `/proc/self/fd/${directory.fd}/${basename(name)}` : name;
  return { name, path, [Symbol.asyncDispose]: () => directory.close() };
}

/**
 * Reads the file, but opens it for writing too, so that a read-only file is refused. The later
 * rename would replace it regardless of its mode.
 */
async function readWritable(file: string): Promise<{ text: string; stats?: Stats }> {
  if (!existsSync(file)) return { text: '' };
  if (!(await fs.stat(file)).isFile()) throw new Error('it is no regular file');
  await using handle = await fs.open(file, O_RDWR | O_NOFOLLOW | O_NONBLOCK);
  const text = decodeCharacters(await handle.readFile());
  // Refuse undecodable bytes even in YAML comments, because the comments are written back.
  refuseUndecoded(text);
  return { text, stats: await handle.stat() };
}

async function lock({ name, path }: PinnedFile): Promise<AsyncDisposable> {
  for (let attempt = 0; attempt < LOCK_ATTEMPTS; attempt++) {
    try {
      await fs.writeFile(path, '', { flag: 'wx' });
      return { [Symbol.asyncDispose]: () => fs.rm(path, { force: true }) };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
    await delay(LOCK_RETRY_MS);
  }
  throw new Error(`${name} exists; delete it if no kubectl runs`);
}

async function replace(
  file: string,
  text: string,
  { former, keepsMode }: { readonly former: Stats | undefined; readonly keepsMode: boolean },
): Promise<void> {
  const temporary = `${file}.${randomUUID()}`;
  try {
    await using handle = await fs.open(temporary, 'wx', 0o600);
    await handle.writeFile(text);
    if (former && former.uid !== process.geteuid?.()) await handle.chown(former.uid, former.gid);
    if (former && keepsMode) {
      // The user may lack the right to set the file's former group. In that case drop the group's
      // permissions, so that a different group does not gain access.
      await handle.chown(-1, former.gid).catch(() => {});
      const hasGroup = (await handle.stat()).gid === former.gid;
      await handle.chmod(former.mode & (hasGroup ? 0o666 : 0o606));
    }
    await handle.sync();
    await fs.rename(temporary, file);
  } finally {
    await fs.rm(temporary, { force: true });
  }
}
