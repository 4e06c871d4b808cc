/** Changes a kubeconfig file atomically, under the lock that kubectl takes. */

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import * as fs from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { decodeCharacters, refuseUndecoded } from '../../lib/decode-text.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import {
  type AddedContext,
  addContext,
  type OwnContext,
  removeContext,
  renewContext,
} from './contexts.ts';

const LOCK_ATTEMPTS = 40;
const LOCK_RETRY_MS = 50;

/**
 * Adds the context of the kubeconfig `text` to the file, mode 0600; see addContext. Rejects with
 * config-invalid, and leaves the file as it is, if it holds something else or cannot be written.
 */
export function addToKubeconfig(path: string, text: string, use = true): Promise<AddedContext> {
  return change(path, (present) => addContext(present, text, use));
}

/** Renews the context of an existing file; see renewContext. Rejects like addToKubeconfig. */
export async function renewInKubeconfig(path: string, fresh: string, name: string): Promise<void> {
  if (!existsSync(path)) return;
  await change(path, (present) => ({ text: renewContext(present, fresh, name) ?? present }));
}

/** Removes the context, and the file if nothing else is in it. Rejects like addToKubeconfig. */
export async function removeFromKubeconfig(path: string, own: OwnContext): Promise<void> {
  if (existsSync(path)) await change(path, (present) => ({ text: removeContext(present, own) }));
}

async function change<T extends { readonly text: string }>(
  path: string,
  edit: (present: string) => T,
): Promise<T> {
  let unlock: (() => Promise<void>) | undefined;
  try {
    await fs.mkdir(dirname(path), { recursive: true, mode: 0o700 });
    unlock = await lock(`${path}.lock`);
    const link = await fs.readlink(path).catch(() => undefined);
    const file = await fs.realpath(path).catch(() => (link ? resolve(dirname(path), link) : path));
    const present = await readWritable(file);
    const edited = edit(present);
    if (edited.text === present) return edited;
    if (edited.text === '' && link === undefined) await fs.rm(file);
    else await replace(file, edited.text);
    return edited;
  } catch (cause) {
    const text = `${path} cannot be changed as a kubeconfig: ${messageOf(cause)}`;
    throw new SkeinError('config-invalid', text, { cause });
  } finally {
    await unlock?.();
  }
}

/** Opens for writing, since a rename would also replace a read-only file. */
async function readWritable(file: string): Promise<string> {
  if (!existsSync(file)) return '';
  if (!(await fs.stat(file)).isFile()) throw new Error('it is no regular file');
  const text = decodeCharacters(await fs.readFile(file, { flag: 'r+' }));
  // Also in comments: they are written back.
  refuseUndecoded(text);
  return text;
}

async function lock(path: string): Promise<() => Promise<void>> {
  for (let attempt = 0; attempt < LOCK_ATTEMPTS; attempt++) {
    try {
      await fs.writeFile(path, '', { flag: 'wx' });
      return () => fs.rm(path, { force: true });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
    await delay(LOCK_RETRY_MS);
  }
  throw new Error(`${path} exists; delete it if no kubectl runs`);
}

async function replace(file: string, text: string): Promise<void> {
  const owner = await fs.stat(file).catch(() => undefined);
  const temporary = `${file}.${randomUUID()}`;
  try {
    await using handle = await fs.open(temporary, 'wx', 0o600);
    await handle.writeFile(text);
    if (owner && owner.uid !== process.geteuid?.()) await handle.chown(owner.uid, owner.gid);
    await handle.sync();
    await fs.rename(temporary, file);
  } finally {
    await fs.rm(temporary, { force: true });
  }
}
