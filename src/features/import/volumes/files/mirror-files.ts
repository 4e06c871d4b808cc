/** Makes the files of one volume equal to those of another, and verifies that by checksums. */

import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { escapeControls, humanBytes } from '../../../../cli/output.ts';
import { countOf } from '../../../../diagnostics/why/common/refs.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { removeTree } from '../../../../lib/linux/remove-tree.ts';
import { additions, removals } from './decide-steps.ts';
import { differs, pairUp } from './entries.ts';
import { type Listing, listFiles, stampOf } from './listing.ts';
import { askScript, failureIn } from './run-script.ts';
import { type StepOptions, takeSteps, type Volumes } from './take-steps.ts';
import { type LostXattrs, lostXattrsOf, withXattrs } from './xattrs.ts';

export type Totals = Omit<Listing, 'entries'>;

export type MirrorOptions = StepOptions & {
  /** Called with what the copy holds, before its first change. It may reject to prevent that. */
  readonly beforeChange: (copy: Totals) => Promise<void>;
};

export type Mirrored = {
  readonly source: Totals;
  /** As read back from the copy, after a sync. */
  readonly copy: Totals;
  /** Whether the source changed during the copy. If it did not, the two checksums are equal. */
  readonly hasSourceChanged: boolean;
  /** The titles of the volumes at which extended attributes can be neither read nor written. */
  readonly withoutXattrs: readonly string[];
  /** The extended attributes that the copy's file system, or the helper's rights, have refused. */
  readonly lostXattrs: LostXattrs | undefined;
};

/**
 * Rejects without a change if the source cannot be read, has no files while the copy has some, or
 * does not fit. Rejects with data-damaged if the copy differs from a source that has not changed.
 */
export async function mirrorFiles(volumes: Volumes, options: MirrorOptions): Promise<Mirrored> {
  const scratch = await mkdtemp(join(tmpdir(), 'skein-import-'));
  const ended = new AbortController();
  const signal = AbortSignal.any([options.signal, ended.signal]);
  try {
    const [source, copy] = await Promise.all([
      withXattrs(volumes.source, signal),
      withXattrs(volumes.copy, signal),
    ]);
    return await mirror({ source, copy }, scratch, { ...options, signal });
  } finally {
    ended.abort();
    await removeTree(scratch);
  }
}

async function mirror(volumes: Volumes, scratch: string, options: MirrorOptions) {
  const { signal } = options;
  const listCopy = () => listFiles(volumes.copy, { file: `${scratch}/copy`, sync: true, signal });
  const stamp = await stampOf(volumes.source, signal);
  const [source, former] = await Promise.all([
    listFiles(volumes.source, { file: `${scratch}/source`, signal }),
    listCopy(),
  ]);
  let copy = former;
  if (source.checksum !== former.checksum || source.xattrsChecksum !== former.xattrsChecksum) {
    requireFiles(source, former);
    requireRoom(source, former.storedBytes + (await freeBytesOf(volumes, signal)));
    await options.beforeChange(former);
    for (const steps of [removals, additions])
      await takeSteps(volumes, steps(pairUp(source.entries(), former.entries())), options);
    copy = await listCopy();
  }
  const hasSourceChanged = stamp !== (await stampOf(volumes.source, signal));
  if (!hasSourceChanged && source.checksum !== copy.checksum) throw await mismatch(source, copy);
  const withoutXattrs = [volumes.source, volumes.copy].flatMap((one) =>
    one.xattrs ? [] : one.title,
  );
  const lostXattrs =
    source.xattrsChecksum === copy.xattrsChecksum
      ? undefined
      : await lostXattrsOf(pairUp(source.entries(), copy.entries()));
  return { source, copy, hasSourceChanged, withoutXattrs, lostXattrs };
}

function requireFiles(source: Totals, copy: Totals): void {
  if (source.files > 0 || copy.files === 0) return;
  const problem = `the old volume has no files, so the ${countOf(copy.files, 'file')} in Skein stay`;
  const remedy = 'check that its disk is mounted, or delete the claim in Skein to start anew';
  throw new SkeinError('data-damaged', `${problem}; ${remedy}`);
}

function requireRoom({ storedBytes }: Totals, roomBytes: number): void {
  if (storedBytes <= roomBytes) return;
  const problem = `the data takes ${humanBytes(storedBytes)}, but the volume in Skein has room for ${humanBytes(roomBytes)}`;
  throw new SkeinError('store-full', `${problem}; expand the claim there, or free its node's disk`);
}

async function freeBytesOf({ copy }: Volumes, signal: AbortSignal): Promise<number> {
  const answer = await askScript(copy, "busybox stat -f -c '%a %S' .", { signal });
  const [, blocks, bytesEach] = /^(\d+) (\d+)\n$/.exec(answer) ?? [];
  if (blocks === undefined) throw failureIn(copy.title, '');
  return Number(blocks) * Number(bytesEach);
}

async function mismatch(source: Listing, copy: Listing): Promise<SkeinError> {
  let first = '';
  for await (const pair of pairUp(source.entries(), copy.entries())) {
    first = escapeControls(Buffer.from(pair.path, 'latin1').toString());
    if (differs(pair)) break;
  }
  const problem = `the checksum of the copy differs from that of the old volume, first at /${first}`;
  return new SkeinError(
    'data-damaged',
    `${problem}; run the import again, and check both disks if it stays`,
  );
}
