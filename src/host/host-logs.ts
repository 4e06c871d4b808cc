/** Reads the machine's log directory in parts. Symbolic links cannot lead outside it. */

import { open, readdir, realpath, stat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import type { LogPart } from '../contracts/node-details.ts';

/** The machine's log directory. */
export const LOG_DIRECTORY = '/var/log';

/** Most bytes per response. */
const PART_BYTES = 256 * 1024;

/**
 * Reads `path` in `root`, from `offset` on. Never rejects: an unreadable file is reported as
 * absent.
 */
export async function readHostLog(root: string, path: string, offset: number): Promise<LogPart> {
  try {
    const base = await realpath(root);
    // Resolve links and check the result. A container with write access to the log directory could
    // otherwise link to any file of the machine.
    const real = await realpath(join(base, path));
    const below = relative(base, real);
    if (below === '..' || below.startsWith('../')) return { kind: 'absent' };
    const found = await stat(real);
    if (found.isDirectory()) return { kind: 'directory', names: await namesIn(real) };
    // Reading a pipe or a device might never end.
    if (!found.isFile()) return { kind: 'absent' };
    return { kind: 'file', bytes: await readPart(real, offset) };
  } catch {
    return { kind: 'absent' };
  }
}

async function namesIn(directory: string): Promise<string[]> {
  const entries = await readdir(directory, { withFileTypes: true });
  return entries.map((entry) => `${entry.name}${entry.isDirectory() ? '/' : ''}`).sort();
}

async function readPart(path: string, offset: number): Promise<Uint8Array> {
  await using file = await open(path, 'r');
  const part = Buffer.alloc(PART_BYTES);
  const { bytesRead } = await file.read(part, 0, PART_BYTES, offset);
  return part.subarray(0, bytesRead);
}
