/**
 * `refusal.json` records why this data must never again be used with its identity. It is saved
 * because the peers that detected the problem may be offline at the next start, or may have
 * forgotten it.
 *
 * The refusal applies to one identity in one cluster. It ends with `skein reset`, with
 * `skein recover`, or when the newest copy of the directory is put back.
 */

import { readFile } from 'node:fs/promises';
import { ifMissing } from '../lib/missing-files.ts';
import { writePrivateFile } from '../lib/private-file.ts';
import type { NodeFile } from './data-dir.ts';

type Identity = Pick<NodeFile, 'clusterId' | 'peer'>;

export type RefusalFile = Identity & { readonly why: string; readonly atMs: number };

/** Returns the path of the file in the data directory `root`. */
export const refusalPath = (root: string): string => `${root}/refusal.json`;

/** Replaces the file durably. */
export function writeRefusal(root: string, refusal: RefusalFile): Promise<void> {
  return writePrivateFile(refusalPath(root), `${JSON.stringify(refusal, null, 2)}\n`);
}

/** Returns the refusal of this identity, or undefined. A damaged file is a refusal too. */
export async function readRefusal(
  root: string,
  { clusterId, peer }: Identity,
): Promise<RefusalFile | undefined> {
  const text = await readFile(refusalPath(root), 'utf8').catch(ifMissing(undefined));
  if (text === undefined) return undefined;
  try {
    const refusal = JSON.parse(text) as RefusalFile;
    return refusal.clusterId === clusterId && refusal.peer === peer ? refusal : undefined;
  } catch {
    return { clusterId, peer, why: `the reason in ${refusalPath(root)} cannot be read`, atMs: 0 };
  }
}
