/**
 * Writes a tar.gz file that only its owner can read. It has a temporary name until it is complete.
 */

import { existsSync } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import { basename } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { pack } from 'tar-stream';
import { deferSignals } from '../../../cli/defer-signals.ts';
import { SkeinError } from '../../../lib/errors.ts';

export type AddFile = (name: string, text: string) => Promise<void>;

/**
 * Writes the files that `fill` adds, inside a folder named after the archive. Rejects with
 * config-invalid if `path` is `-`, already exists, or cannot be written.
 */
export function writeArchive<T>(path: string, fill: (add: AddFile) => Promise<T>): Promise<T> {
  return deferSignals((signal) => write(path, fill, signal));
}

async function write<T>(
  path: string,
  fill: (add: AddFile) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const unfit = (why: string) =>
    new SkeinError('config-invalid', `--file: ${path} ${why}; name another file`);
  if (path === '-') throw unfit('is standard output, where no archive is written');
  if (existsSync(path)) throw unfit('exists');
  const partial = `${path}.${process.pid}.partial`;
  const file = await open(partial, 'wx', 0o600).catch((error: NodeJS.ErrnoException) => {
    throw unfit(`cannot be written (${error.code})`);
  });
  const tar = pack();
  const folder = basename(path).replace(/\.(tar\.gz|tgz)$/, '');
  const written = pipeline(tar, createGzip(), file.createWriteStream({ flush: true }), {
    signal,
  }).catch((error: NodeJS.ErrnoException) => {
    throw error.syscall ? unfit(`cannot be written (${error.code})`) : error;
  });
  const add: AddFile = (name, text) =>
    new Promise((resolve) => {
      tar.entry({ name: `${folder}/${name}`, mode: 0o600 }, text, () => resolve());
    });
  try {
    const filled = fill(add).finally(() => tar.finalize());
    const [result] = await Promise.all([filled, written]);
    await rename(partial, path);
    return result;
  } finally {
    await rm(partial, { force: true });
  }
}
