/**
 * Corrupts disks beyond the effects of a crash: flipped bits in durable data, and misdirected
 * writes. Both affect the middle of a file. The last group commit of a log stays intact: its
 * corruption cannot be distinguished from an interrupted write by any log.
 */

import { SEGMENT_HEADER_BYTES } from '../../../src/consensus/wal/format.ts';
import { segmentNumber } from '../../../src/consensus/wal/segment-file.ts';
import type { Random } from '../../../src/lib/random.ts';
import { recordsIn } from '../../support/log-records.ts';
import type { Files, Inode } from './files.ts';

/** The parts of a file that can be corrupted. */
type Middle = {
  readonly name: string;
  readonly inode: Inode;
  /** Only before this offset. */
  readonly end: number;
  /** For a log: the ranges of all writes except the last one, as `[from, to)`. */
  readonly writes: readonly (readonly [number, number])[];
};

/** Most bits that flip at once, and their distance. */
const FLIPS_MAX = 4;
const FLIP_SPAN_BYTES = 64;
/** A write is misdirected as a whole, to the start of a sector. */
const SECTOR_BYTES = 512;

/**
 * Corrupts one of the files of the stopped member at `root`. Returns a description; undefined if
 * there is nothing to corrupt.
 */
export function damageFiles(files: Files, root: string, random: Random): string | undefined {
  const middles = [...logs(files, `${root}/wal`), ...snapshots(files, `${root}/snapshots`)];
  if (middles.length === 0) return undefined;
  const astray = middles.flatMap(({ inode, name, writes }) =>
    writes.map(([from, to]) => ({ inode, name, from, to })),
  );
  if (astray.length === 0 || random.chance(0.5)) return flip(random.pick(middles), random);
  const { inode, name, from, to } = random.pick(astray);
  const target = random.pick(middles);
  const at = random.int(0, Math.floor((target.end - 1) / SECTOR_BYTES)) * SECTOR_BYTES;
  const written = Buffer.from(inode.stable.subarray(from, Math.min(to, from + target.end - at)));
  // The intended place keeps its former contents.
  inode.damage(from, Buffer.alloc(to - from));
  target.inode.damage(at, written);
  return `misdirected ${name}+${from} to ${target.name}+${at}`;
}

function flip({ inode, name, end }: Middle, random: Random): string {
  const from = random.int(0, end - 1);
  const part = Buffer.from(inode.stable.subarray(from, Math.min(end, from + FLIP_SPAN_BYTES)));
  for (let flips = random.int(1, FLIPS_MAX); flips > 0; flips--) {
    // The first one always: a second flip of the same bit would repair it.
    const at = flips === 1 ? 0 : random.int(1, Math.max(1, part.length - 1));
    part[at] = (part[at] ?? 0) ^ (1 << random.int(0, 7));
  }
  inode.damage(from, part);
  return `flipped ${name}+${from}`;
}

function logs(files: Files, directory: string): Middle[] {
  const names = files.list(directory).filter((name) => segmentNumber(name) !== undefined);
  const last = names.sort().at(-1);
  const middles = names.map((name): Middle => {
    const inode = files.get(`${directory}/${name}`) as Inode;
    const records = recordsIn(inode.stable);
    // The next segment defines where this one ended.
    const end = (name === last ? records.at(-1)?.batchStart : records.at(-1)?.end) ?? 0;
    const starts = new Set(records.map(({ batchStart }) => batchStart));
    const bounds = [...starts, records.at(-1)?.end ?? SEGMENT_HEADER_BYTES];
    const writes = bounds.slice(1).map((to, at) => [bounds[at] ?? to, to] as const);
    return { name, inode, end, writes: writes.filter(([, to]) => to <= end) };
  });
  return middles.filter(({ end }) => end > 0);
}

/** Every byte of a snapshot matters, and of a partly received one. */
function snapshots(files: Files, directory: string): Middle[] {
  return files.list(directory).flatMap((name) => {
    const inode = files.get(`${directory}/${name}`);
    if (inode === undefined || inode.stable.length === 0) return [];
    return { name, inode, end: inode.stable.length, writes: [] };
  });
}
