/**
 * Simulates the effects of a power cut or a bad disk on copies of a member's files, byte by byte:
 * after each, the member either opens with a state that it had, or refuses with the file and a
 * remedy.
 */

import {
  cp,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rm,
  stat,
  truncate,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createFileStorage } from '../../src/consensus/file-storage.ts';
import type { StoredState } from '../../src/consensus/storage.ts';
import {
  decodeSegmentHeader,
  SEGMENT_HEADER_BYTES,
  TYPE_CODES,
} from '../../src/consensus/wal/format.ts';
import { crc32c } from '../../src/lib/crc32c.ts';
import { hasCode, messageOf } from '../../src/lib/errors.ts';
import { recordsIn } from './log-records.ts';

export type Owner = { readonly nodeId: string; readonly clusterId: string };

export type SweepTally = {
  /** Number of simulated damages. */
  tried: number;
  /** Opened with a state that the member had. */
  opened: number;
  /** Refused with a remedy. */
  refused: number;
  /** Any other result. Must stay empty. */
  readonly wrong: string[];
};

type Opening = { readonly kind: 'opened'; readonly state: string } | { readonly kind: 'refused' };

/** Small: preallocating a segment at each open would only take time. */
const SPARE_BYTES = 8192;
/** Zeros kept after the last record of a copy. */
const TAIL_BYTES = 512;
/** A file system in memory, as files are written thousands of times. */
const MEMORY = '/dev/shm';

/** A copy of a member's files in memory, whose last segment lacks most of the zeros at its end. */
export class DamagedCopy {
  readonly directory: string;
  readonly owner: Owner;
  /** The last segment. */
  readonly log: string;
  /** Its original bytes. */
  readonly whole: Buffer;
  /** Start of its records, and end of the last one. */
  readonly offsets: readonly number[];
  readonly end: number;
  /** Start of the last group commit. */
  readonly lastGroup: number;

  private constructor(directory: string, log: string, whole: Buffer) {
    const header = decodeSegmentHeader(whole);
    if (typeof header === 'string') throw new Error(`${log}: ${header}`);
    this.directory = directory;
    this.owner = header;
    this.log = log;
    const records = recordsIn(whole);
    this.offsets = records.map(({ at }) => at);
    this.end = records.at(-1)?.end ?? SEGMENT_HEADER_BYTES;
    this.lastGroup = records.at(-1)?.batchStart ?? this.end;
    this.whole = whole.subarray(0, this.end + TAIL_BYTES);
  }

  /** Copies `source`, the directory of a stopped member. Must be disposed of. */
  static async of(source: string): Promise<DamagedCopy> {
    const there = await stat(MEMORY).catch(() => undefined);
    const directory = await mkdtemp(join(there ? MEMORY : tmpdir(), 'skein-damage-'));
    await cp(source, directory, { recursive: true });
    await rm(join(directory, 'lock'), { force: true });
    const segments = (await readdir(join(directory, 'wal'))).filter((name) =>
      name.endsWith('.wal'),
    );
    const log = join(directory, 'wal', segments.sort().at(-1) ?? '');
    const copy = new DamagedCopy(directory, log, await readFile(log));
    await truncate(log, copy.whole.length);
    return copy;
  }

  /**
   * Returns the start of the group commit that wrote the first entry containing `text`. Throws
   * Error if the last segment has none.
   */
  groupWith(text: string): number {
    const at = this.whole.indexOf(text);
    const record = recordsIn(this.whole).find((one) => one.at <= at && at < one.end);
    if (record?.type !== TYPE_CODES.entry) throw new Error(`no entry of ${this.log} has "${text}"`);
    return record.batchStart;
  }

  async dispose(): Promise<void> {
    await rm(this.directory, { recursive: true, force: true });
  }

  /** Opens the copy like a starting member. Rejects with any error that is no refusal. */
  async open(): Promise<Opening> {
    const storage = createFileStorage({
      directory: this.directory,
      nodeId: this.owner.nodeId,
      clusterId: this.owner.clusterId,
      segmentBytes: SPARE_BYTES,
    });
    try {
      const state = await storage.open();
      const snapshot = await storage.readSnapshot();
      let checksum = 0;
      try {
        for await (const chunk of snapshot?.chunks() ?? []) checksum = crc32c(chunk, checksum);
      } finally {
        await snapshot?.release();
      }
      return { kind: 'opened', state: fingerprint(state, checksum) };
    } catch (error) {
      // A corrupted version number looks like that of a later version.
      const refused = hasCode(error, 'data-damaged') || hasCode(error, 'version-unsupported');
      if (!refused) throw error;
      const text = messageOf(error);
      if (!text.includes(this.directory))
        throw new Error(`names no file: ${text}`, { cause: error });
      if (!/join it anew|copy|restore|start this node with/.test(text))
        throw new Error(`no remedy: ${text}`, { cause: error });
      return { kind: 'refused' };
    } finally {
      await storage.close();
    }
  }

  /**
   * Replaces the bytes of the last segment, opens it, and checks that the result is one of
   * `allowed`.
   */
  async verify(
    tally: SweepTally,
    damage: { readonly what: string; readonly bytes: Buffer; readonly file?: string },
    allowed: { readonly states: ReadonlySet<string>; readonly refusal: boolean },
  ): Promise<void> {
    await writeFile(damage.file ?? this.log, damage.bytes);
    tally.tried++;
    try {
      const opening = await this.open();
      if (opening.kind === 'refused') {
        tally.refused++;
        if (!allowed.refusal) tally.wrong.push(`${damage.what}: refused`);
      } else {
        tally.opened++;
        if (!allowed.states.has(opening.state)) {
          tally.wrong.push(`${damage.what}: opened with a state it never was in`);
        }
      }
    } catch (error) {
      tally.wrong.push(`${damage.what}: ${messageOf(error)}`);
    }
  }

  /** Returns the state without everything from `offset` on; undefined if that is refused. */
  async stateCutAt(offset: number): Promise<string | undefined> {
    const bytes = Buffer.from(this.whole);
    bytes.fill(0, offset);
    await writeFile(this.log, bytes);
    const opening = await this.open();
    return opening.kind === 'opened' ? opening.state : undefined;
  }
}

/** Formats the state with which a member starts. */
function fingerprint(state: StoredState, snapshotChecksum: number): string {
  const { hardState, snapshot, entries } = state;
  const shown = entries.map(({ index, term, kind, data }) => [index, term, kind, crc32c(data)]);
  return JSON.stringify([hardState, snapshot, snapshotChecksum, shown]);
}

export type SweepOptions = {
  /** Distance between damages, in bytes. Default 1: every byte. */
  readonly stride?: number;
  /** Bytes before the last group that are flipped. Default 2000. */
  readonly middleBytes?: number;
};

/**
 * Truncates the log at each byte of its last group commit (followed by zeros, garbage or nothing),
 * and flips each of its bytes and of the durable ones before.
 */
export async function sweepLog(copy: DamagedCopy, options: SweepOptions = {}): Promise<SweepTally> {
  const { stride = 1, middleBytes = 2000 } = options;
  const tally: SweepTally = { tried: 0, opened: 0, refused: 0, wrong: [] };
  const { whole, lastGroup, end, offsets } = copy;
  const truth = await copy.stateCutAt(end);
  if (truth === undefined) throw new Error('the log is refused although nothing happened to it');
  const states = new Set([truth]);
  let refusal = false;
  for (const offset of offsets.filter((each) => each >= lastGroup)) {
    const state = await copy.stateCutAt(offset);
    if (state === undefined) refusal = true;
    else states.add(state);
  }
  const torn = { states, refusal };
  for (let at = lastGroup; at < end; at += stride) {
    const zeros = Buffer.from(whole);
    zeros.fill(0, at);
    await copy.verify(tally, { what: `zeros from ${at}`, bytes: zeros }, torn);
    await copy.verify(tally, { what: `ends at ${at}`, bytes: whole.subarray(0, at) }, torn);
    const garbage = Buffer.from(whole);
    for (let each = at; each < end; each++) garbage[each] = (each * 151 + 37) & 0xff;
    await copy.verify(tally, { what: `garbage from ${at}`, bytes: garbage }, torn);
    await copy.verify(tally, { what: `flipped at ${at}`, bytes: flipped(whole, at) }, torn);
  }
  const intact = { states: new Set([truth]), refusal: true };
  for (let at = Math.max(0, lastGroup - middleBytes); at < lastGroup; at += stride) {
    await copy.verify(tally, { what: `flipped at ${at}`, bytes: flipped(whole, at) }, intact);
  }
  await writeFile(copy.log, whole);
  return tally;
}

/**
 * Flips each byte of the newest snapshot, and truncates it at each byte: it is refused, or its
 * contents are unchanged.
 */
export async function sweepSnapshot(
  copy: DamagedCopy,
  { stride = 1 }: SweepOptions = {},
): Promise<SweepTally> {
  const tally: SweepTally = { tried: 0, opened: 0, refused: 0, wrong: [] };
  const directory = join(copy.directory, 'snapshots');
  await mkdir(directory, { recursive: true });
  const names = (await readdir(directory)).filter((name) => name.endsWith('.snap')).sort();
  const file = join(directory, names.at(-1) ?? '');
  const whole = await readFile(file);
  const truth = await copy.open();
  if (truth.kind === 'refused') throw new Error('the snapshot is refused although it is whole');
  const intact = { states: new Set([truth.state]), refusal: true };
  const cut = { states: new Set<string>(), refusal: true };
  for (let at = 0; at < whole.length; at += stride) {
    await copy.verify(
      tally,
      { what: `snapshot flipped at ${at}`, bytes: flipped(whole, at), file },
      intact,
    );
    await copy.verify(
      tally,
      { what: `snapshot ends at ${at}`, bytes: whole.subarray(0, at), file },
      cut,
    );
  }
  await writeFile(file, whole);
  return tally;
}

function flipped(bytes: Buffer, at: number): Buffer {
  const copy = Buffer.from(bytes);
  copy[at] = (copy[at] ?? 0) ^ (1 << (at & 7));
  return copy;
}
