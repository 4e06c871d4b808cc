/** Reads one segment file: its records, and whether it ends cleanly, torn or corrupt. */

import { basename } from 'node:path';
import { REJOIN_REMEDY, SkeinError } from '../../lib/errors.ts';
import {
  decodeRecord,
  decodeSegmentHeader,
  findRecord,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
  type WalRecord,
} from './format.ts';
import { segmentName } from './segment-file.ts';

/** The member that owns a log. */
export type LogIdentity = { readonly nodeId: string; readonly clusterId: string };

export type ScannedSegment = {
  readonly header: SegmentHeader;
  readonly records: readonly WalRecord[];
  /** Offset after the last intact record. */
  readonly end: number;
  /** Something other than zeros follows: a write that a crash interrupted. */
  readonly torn: boolean;
  readonly nextSequence: number;
};

/** The error for a corrupt log: place, reason and remedy. */
export class LogDamage extends SkeinError {
  readonly file: string;
  readonly offset: number;
  readonly why: string;

  constructor(file: string, offset: number, why: string) {
    super(
      'data-damaged',
      `log segment ${file} is damaged at byte ${offset}: ${why}. Entries that were acknowledged may be lost here, so this ` +
        `member must not vote with it: ${REJOIN_REMEDY}`,
    );
    this.file = file;
    this.offset = offset;
    this.why = why;
  }
}

/**
 * Scans a segment's bytes. Throws data-damaged if it belongs to another member or lost durable
 * records; a tail interrupted by a crash is reported as torn.
 */
export function scanSegment(file: string, bytes: Buffer, expected: LogIdentity): ScannedSegment {
  const header = decodeSegmentHeader(bytes);
  if (typeof header === 'string') throw new LogDamage(file, 0, header);
  refuseForeign(file, header, expected);
  const records: WalRecord[] = [];
  let end = SEGMENT_HEADER_BYTES;
  let sequence = header.firstSequence;
  for (;;) {
    const found = findRecord(bytes, end, header.salt);
    if (found === undefined || found.sequence !== sequence) break;
    records.push(decodeRecord(found));
    end = found.end;
    sequence++;
  }
  const torn = !isZero(bytes.subarray(end));
  const survivor = torn ? survivorBehind(bytes, end, header.salt) : undefined;
  if (survivor !== undefined) {
    const why = `a record is missing or fails its checksum, and record ${survivor} behind it was written later`;
    throw new LogDamage(file, end, why);
  }
  return { header, records, end, torn, nextSequence: sequence };
}

/**
 * Throws data-damaged unless `scanned`, of file `path`, begins with the record that follows the
 * last of the previous segment.
 */
export function refuseGap(
  path: string,
  scanned: ScannedSegment,
  former: { readonly path: string; readonly scanned: ScannedSegment } | undefined,
): void {
  const { segment, firstSequence } = scanned.header;
  if (segmentName(segment) !== basename(path)) {
    throw new LogDamage(path, 0, `it says that it is segment ${segment}`);
  }
  if (former === undefined || firstSequence === former.scanned.nextSequence) return;
  const missing = firstSequence - former.scanned.nextSequence;
  const why = `${missing} records before the next segment are missing`;
  throw new LogDamage(former.path, former.scanned.end, why);
}

/**
 * Finds a later record whose batch began after `end`: it was written when `end` was durable
 * already.
 */
function survivorBehind(bytes: Buffer, end: number, salt: number): number | undefined {
  for (let at = end; at < bytes.length; at += 8) {
    const found = findRecord(bytes, at, salt);
    if (found !== undefined && found.batchStart > end) return found.sequence;
  }
  return undefined;
}

function refuseForeign(file: string, header: SegmentHeader, expected: LogIdentity): void {
  for (const field of ['clusterId', 'nodeId'] as const) {
    if (header[field] === expected[field]) continue;
    throw new SkeinError(
      'data-damaged',
      `log segment ${file} belongs to ${field} ${header[field]}, and this is ${expected[field]}: point the node at ` +
        'its own data directory, or at an empty one to start afresh',
    );
  }
}

/** The first byte is zero, and each equals the next: one memcmp for the megabytes of an unused tail. */
function isZero(bytes: Buffer): boolean {
  return !bytes[0] && bytes.subarray(1).equals(bytes.subarray(0, -1));
}
