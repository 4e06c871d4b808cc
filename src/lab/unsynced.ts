/**
 * Simulates the data loss of a power cut. After a kill the kernel's page cache still reaches the
 * disk, after a power cut it does not: of unsynced writes all, none, or any sectors are lost. The
 * shim keeps a journal of writes, names and syncs (fault-shim.c has the layout); after a host lost
 * its power this reverts unsynced changes.
 *
 * The model is that of a journaling file system: sectors of 512 bytes reach the disk in any order
 * until a sync of their file; changes of names reach it in order, at the latest when the directory
 * of a later one is synced, or the file; anything older than half a minute has been written back.
 */

import {
  type FileHandle,
  open,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { DEFAULT_DATA_DIR } from '../control/client.ts';
import { ifMissing } from '../lib/missing-files.ts';
import type { Random } from '../lib/random.ts';
import type { HostPlan } from './plan.ts';

type Call = {
  readonly atNs: number;
  readonly inode: number;
  readonly path: string;
};
export type JournalRecord =
  | (Call & {
      readonly kind: 'wrote';
      readonly offset: number;
      readonly length: number;
      readonly sizeBefore: number;
      /** Shorter than `length` if the rest was zeros, or beyond the end of the file. */
      readonly before: Buffer;
    })
  | (Call & { readonly kind: 'synced' })
  | (Call & { readonly kind: 'created'; readonly directory: number })
  | (Call & {
      readonly kind: 'renamed';
      readonly directory: number;
      readonly from: string;
      /** The file that had the name before; undefined without one. */
      readonly replaced: Buffer | undefined;
    })
  | (Call & { readonly kind: 'removed'; readonly directory: number; readonly content: Buffer });

type Written = Extract<JournalRecord, { kind: 'wrote' }>;
type Named = Extract<JournalRecord, { kind: 'created' | 'renamed' | 'removed' }>;

/** The changes to revert, newest first. */
export type Loss = {
  readonly writes: readonly { readonly record: Written; readonly sectors: readonly number[] }[];
  readonly names: readonly Named[];
};

const MAGIC = 0x6c6e726a;
const HEAD_BYTES = 64;
const SECTOR_BYTES = 512;
/** After this long the kernel writes dirty pages back (dirty_expire_centisecs). */
const EXPIRY_NS = 30e9;
const FILE_MODE = 0o600;

/** Parses the records of a journal; omits an incomplete last one. Pure. */
export function parseJournal(bytes: Buffer): readonly JournalRecord[] {
  const records: JournalRecord[] = [];
  for (let at = 0; at + HEAD_BYTES <= bytes.length && bytes.readUInt32LE(at) === MAGIC; ) {
    const pathBytes = bytes.readUInt32LE(at + 56);
    const moreBytes = bytes.readUInt32LE(at + 60);
    const path = at + HEAD_BYTES;
    const more = path + pathBytes;
    const end = more + moreBytes;
    if (end > bytes.length) break;
    const record = decode(bytes.subarray(at, path), {
      path: bytes.toString('utf8', path, more),
      more: bytes.subarray(more, end),
    });
    if (record !== undefined) records.push(record);
    at = end;
  }
  return records;
}

function decode(
  head: Buffer,
  { path, more }: { readonly path: string; readonly more: Buffer },
): JournalRecord | undefined {
  const [atNs = 0, inode = 0, directory = 0, offset = 0, length = 0, old = 0] = [
    8, 16, 24, 32, 40, 48,
  ].map((place) => Number(head.readBigUInt64LE(place)));
  const call = { atNs, inode, path };
  switch (head.readUInt32LE(4)) {
    case 1:
      return { ...call, kind: 'wrote', offset, length, sizeBefore: old, before: more };
    case 2:
      return { ...call, kind: 'synced' };
    case 3: {
      const feed = more.indexOf('\n');
      const from = more.toString('utf8', 0, feed);
      const replaced = old === 1 ? more.subarray(feed + 1) : undefined;
      return { ...call, kind: 'renamed', directory, from, replaced };
    }
    case 4:
      return { ...call, kind: 'created', directory };
    case 5:
      return { ...call, kind: 'removed', directory, content: more };
    default:
      return undefined;
  }
}

/** Chooses at random which changes in a journal a power cut at `nowNs` (monotonic) loses. Pure. */
export function planLoss(
  records: readonly JournalRecord[],
  { nowNs, random }: { readonly nowNs: number; readonly random: Random },
): Loss {
  const synced = new Map<number, number>();
  for (const record of records) {
    if (record.kind !== 'synced') continue;
    synced.set(record.inode, Math.max(synced.get(record.inode) ?? 0, record.atNs));
  }
  const durable = (inode: number, atNs: number): boolean =>
    (synced.get(inode) ?? 0) > atNs || atNs < nowNs - EXPIRY_NS;
  const newestFirst = [...records].sort((a, b) => b.atNs - a.atNs);
  // All, none, or some of the sectors: the first two are the likeliest to reveal bugs.
  const share = random.pick([0, 0.5, 1]);
  const writes = newestFirst.flatMap((record) => {
    if (record.kind !== 'wrote' || durable(record.inode, record.atNs)) return [];
    const first = Math.floor(record.offset / SECTOR_BYTES);
    const last = Math.floor((record.offset + Math.max(1, record.length) - 1) / SECTOR_BYTES);
    const sectors: number[] = [];
    for (let sector = first; sector <= last; sector++) {
      if (random.float() < share) sectors.push(sector);
    }
    return sectors.length === 0 ? [] : [{ record, sectors }];
  });
  const names = newestFirst.filter(
    (record): record is Named => record.kind !== 'wrote' && record.kind !== 'synced',
  );
  // The inode number of a removed file may have been reused: later syncs of it do not make the
  // removal durable.
  const settled = names.findIndex(
    ({ kind, directory, inode, atNs }) =>
      durable(directory, atNs) || (kind !== 'removed' && durable(inode, atNs)),
  );
  const loose = settled < 0 ? names : names.slice(0, settled);
  return { writes, names: loose.slice(0, random.int(0, loose.length)) };
}

export type LossCount = { readonly writes: number; readonly names: number };

/**
 * Reverts the changes that a power cut loses on a host, which must be dead, and begins a new
 * journal. Returns how many writes and names were lost; undefined when the host has no journal.
 */
export function loseUnsynced(host: HostPlan, random: Random): Promise<LossCount | undefined> {
  const outside = (path: string): string => `${host.dir}/root${path}`;
  return loseFrom({ journal: journalOf(host), data: outside(DEFAULT_DATA_DIR), outside }, random);
}

/** Makes all writes of a host that is off count as synced. */
export const forgetUnsynced = (host: HostPlan): Promise<void> =>
  rm(journalOf(host), { force: true });

const journalOf = (host: HostPlan): string => `${host.dir}/faults.unsynced`;

/**
 * As `loseUnsynced`, for any journal. `data` is the directory of the journaled files, and `outside`
 * maps a path in the journal to the path at which this process sees the file.
 */
export async function loseFrom(
  place: {
    readonly journal: string;
    readonly data: string;
    readonly outside: (path: string) => string;
  },
  random: Random,
): Promise<LossCount | undefined> {
  const bytes = await readFile(place.journal).catch(() => undefined);
  if (bytes === undefined) return undefined;
  const nowNs = Number(process.hrtime.bigint());
  const loss = planLoss(parseJournal(bytes), { nowNs, random });
  const files = await filesByInode(place.data);
  for (const { record, sectors } of loss.writes) {
    const path = files.get(record.inode);
    if (path !== undefined) await restore(path, record, sectors);
  }
  // The directory may have been removed; removals of directories are not in the journal, and not
  // reverted.
  for (const record of loss.names)
    await revertName(record, place.outside).catch(ifMissing(undefined));
  await rm(place.journal, { force: true });
  return { writes: loss.writes.length, names: loss.names.length };
}

/** Describes the loss of a power cut as text. */
export const describeLoss = ({ writes, names }: LossCount): string =>
  `its disk lost ${writes} writes and ${names} names that nobody had synced`;

/** Restores the former contents of the sectors of a write. */
async function restore(path: string, record: Written, sectors: readonly number[]): Promise<void> {
  const file = await open(path, 'r+');
  try {
    for (const sector of sectors) {
      const from = Math.max(record.offset, sector * SECTOR_BYTES);
      const to = Math.min(record.offset + record.length, (sector + 1) * SECTOR_BYTES);
      const old = Buffer.alloc(Math.max(0, to - from));
      record.before.subarray(from - record.offset, to - record.offset).copy(old);
      if (to > from) await writeInside(file, old, from);
    }
    const all = sectors.length * SECTOR_BYTES >= record.length;
    const { size } = await file.stat();
    // If this write alone extended the file and all of it is lost, restore the former size. A file
    // that was truncated to zero has already got its content back from the loop above.
    if (all && size === record.offset + record.length && size > record.sizeBefore) {
      await file.truncate(record.sizeBefore);
    }
  } finally {
    await file.close();
  }
}

/** Writes all of `bytes`. */
async function writeInside(file: FileHandle, bytes: Buffer, at: number): Promise<void> {
  for (let done = 0; done < bytes.length; ) {
    done += (await file.write(bytes, done, bytes.length - done, at + done)).bytesWritten;
  }
}

async function revertName(record: Named, outside: (path: string) => string): Promise<void> {
  const path = outside(record.path);
  switch (record.kind) {
    case 'created':
      return rm(path, { force: true });
    case 'removed':
      // The shim records a change before making it. If the name still exists, the removal never
      // happened.
      if ((await inodeOf(path)) !== undefined) return;
      return writeFile(path, record.content, { mode: FILE_MODE });
    case 'renamed':
      if ((await inodeOf(path)) !== record.inode) return;
      await rename(path, outside(record.from));
      if (record.replaced) await writeFile(path, record.replaced, { mode: FILE_MODE });
  }
}

async function filesByInode(directory: string): Promise<Map<number, string>> {
  const found = new Map<number, string>();
  const entries = await readdir(directory, { withFileTypes: true, recursive: true }).catch(
    () => [],
  );
  for (const entry of entries) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    found.set((await stat(path)).ino, path);
  }
  return found;
}

const inodeOf = (path: string): Promise<number | undefined> =>
  stat(path).then(
    ({ ino }) => ino,
    () => undefined,
  );
