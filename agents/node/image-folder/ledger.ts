/** Remembers the images of each loaded archive, so that a start need not read gigabytes again. */

import type { Stats } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import * as v from 'valibot';
import { writePrivateFile } from '../../../src/lib/private-file.ts';
import type { Infer } from '../../../src/lib/schema.ts';

export type LedgerEntry = Infer<typeof ENTRIES>[number];

/**
 * Entries of absent files are kept, since their disk may be mounted late. Above this limit the
 * oldest entries are dropped.
 */
const ENTRIES_MAX = 4096;
const IMAGE = v.object({ name: v.string(), id: v.string() });
const ENTRIES = v.array(v.object({ path: v.string(), stamp: v.string(), images: v.array(IMAGE) }));

/**
 * A stamp that changes with a file's content. It includes the ctime, because two reproducible
 * builds may have the same size and mtime.
 */
export const stampOf = ({ size, mtimeMs, ctimeMs }: Stats): string =>
  `${size} ${mtimeMs} ${ctimeMs}`;

/** A missing or damaged ledger is an empty one. */
export async function readLedger(ledgerPath: string): Promise<readonly LedgerEntry[]> {
  try {
    const entries: unknown = JSON.parse(await readFile(ledgerPath, 'utf8'));
    return v.is(ENTRIES, entries) ? entries : [];
  } catch {
    return [];
  }
}

/** Replaces the entry of the same archive. Rejects with the file system's errors. */
export async function addToLedger(ledgerPath: string, entry: LedgerEntry): Promise<void> {
  const others = (await readLedger(ledgerPath)).filter(({ path }) => path !== entry.path);
  await mkdir(dirname(ledgerPath), { recursive: true, mode: 0o700 });
  await writePrivateFile(ledgerPath, JSON.stringify([...others, entry].slice(-ENTRIES_MAX)));
}
