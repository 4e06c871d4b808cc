/** Finds the records in a segment of the write-ahead log, for tests that corrupt one. */

import {
  decodeSegmentHeader,
  findRecord,
  SEGMENT_HEADER_BYTES,
} from '../../src/consensus/wal/format.ts';

export type PlacedRecord = {
  /** Byte offsets in the segment. */
  readonly at: number;
  readonly end: number;
  /** One of TYPE_CODES. */
  readonly type: number;
  /** Offset of the group commit that wrote it. */
  readonly batchStart: number;
};

/** The intact records of `segment` from its beginning on. Throws Error if it has no header. */
export function recordsIn(segment: Buffer): PlacedRecord[] {
  const header = decodeSegmentHeader(segment);
  if (typeof header === 'string') throw new Error(header);
  const records: PlacedRecord[] = [];
  for (let at = SEGMENT_HEADER_BYTES; ; ) {
    const found = findRecord(segment, at, header.salt);
    if (found === undefined) return records;
    const { end, type, batchStart } = found;
    records.push({ at, end, type, batchStart });
    at = end;
  }
}
