/** The record of the contexts that `skein` has put into kubeconfig files, in the data directory. */

import { readFile } from 'node:fs/promises';
import { dataPaths } from '../../data-directory/data-dir.ts';
import { writePrivateFile } from '../../lib/private-file.ts';
import type { FileOwner } from '../../lib/sudo-user.ts';
import type { OwnContext } from './contexts.ts';

export type WrittenContext = OwnContext & {
  readonly path: string;
  /** The user who invoked sudo. The file is changed with this user's rights. */
  readonly user?: FileOwner;
  /** The file was named with `--file`: `reset` and `uninstall` leave it alone. */
  readonly isNamedFile?: true;
  /** Wall-clock time. Absent in records of release 0.3.0. */
  readonly writtenAtMs?: number;
};

/** Empty if there is no record. */
export function readWrittenContexts(dataDir: string): Promise<readonly WrittenContext[]> {
  return readFile(dataPaths(dataDir).mergedContexts, 'utf8')
    .then(JSON.parse)
    .catch(() => []);
}

/** Records `context` as written now, replacing any earlier record of it. */
export async function noteWritten(dataDir: string, context: WrittenContext): Promise<void> {
  await replace(dataDir, context, [{ ...context, writtenAtMs: Date.now() }]);
}

/** Removes the record of `context`. */
export function forgetWritten(dataDir: string, context: WrittenContext): Promise<void> {
  return replace(dataDir, context, []);
}

async function replace(dataDir: string, old: WrittenContext, added: readonly WrittenContext[]) {
  const others = (await readWrittenContexts(dataDir)).filter(
    ({ path, name }) => path !== old.path || name !== old.name,
  );
  await writePrivateFile(dataPaths(dataDir).mergedContexts, JSON.stringify([...others, ...added]));
}
