/**
 * The wire format of a snapshot transfer: a header (msgpack: the sender's term, the snapshot's
 * meta, size and checksum, and the offset to begin at, or null to ask for it), chunks (1 | bytes),
 * an end (2 | crc32c u32 of all bytes); then one response, msgpack `[ok, reason]`, or
 * `[false, 'resume', n]` at once: n bytes have arrived before, open another stream from that
 * offset. The first release had neither checksum nor offset in the header: it ignores them, does
 * not answer the question, and never resumes. A snapshot to or from a witness has `true` as the
 * header's last field: its bytes are encrypted.
 */

import { Packr } from 'msgpackr';
import type { NodeId, SnapshotMeta, Term } from '../../../raft/types.ts';
import { asTerm } from '../../../raft/types.ts';
import { withDeadline } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Registry } from '../../lib/metrics.ts';
import type { Random } from '../../lib/random.ts';
import type { Mesh, MeshStream } from '../../mesh/types.ts';
import { decodeSnapshotMeta } from '../message-codec.ts';
import type { IncomingWriter, SnapshotIdentity, SnapshotReader, Storage } from '../storage.ts';

export type SnapshotTransferComponents = {
  readonly mesh: Mesh;
  readonly storage: Storage;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics?: Registry;
  /** Default: snapshots are sent and taken as they are. */
  readonly protection?: SnapshotProtection;
};

/** Encrypts and decrypts the snapshots of witnesses. */
export interface SnapshotProtection {
  isWitness(peer: NodeId): boolean;
  /** Returns the encrypted bytes to send to `peer`; undefined if it gets them unencrypted. */
  protect(peer: NodeId, stored: SnapshotReader): Promise<SnapshotReader | undefined>;
  /**
   * Returns a function that wraps the storage's writer with decryption; undefined if the bytes are
   * stored as they arrive. Throws if the snapshot must be refused.
   */
  decrypter(
    peer: NodeId,
    header: SnapshotHeader,
  ): ((plain: IncomingWriter) => IncomingWriter) | undefined;
}

export const SNAPSHOT_PROTOCOL = '/skein/raft-snapshot/1';

export type SnapshotHeader = {
  readonly term: Term;
  readonly meta: SnapshotMeta;
  readonly size: number;
  /** Undefined from a sender that cannot resume. */
  readonly checksum: number | undefined;
  /** Offset of the first byte sent; undefined asks the receiver for it. */
  readonly from: number | undefined;
  readonly encrypted?: boolean;
};

export type SnapshotFrame =
  | { readonly kind: 'chunk'; readonly bytes: Buffer }
  | { readonly kind: 'end'; readonly checksum: number };

export type SnapshotAnswer =
  | { readonly kind: 'done' }
  | { readonly kind: 'refused'; readonly reason: string }
  | { readonly kind: 'resume'; readonly offset: number };

const FRAME_CHUNK = 1;
const FRAME_END = 2;
const RESUME = 'resume';
const packr = new Packr({ useRecords: false });

export function encodeHeader(header: SnapshotHeader): Buffer {
  const { term, meta, size, checksum, from, encrypted } = header;
  if (encrypted) return packr.pack([term, meta, size, checksum ?? null, from ?? null, true]);
  const resumable = checksum === undefined ? [] : [checksum, from ?? null];
  return packr.pack([term, meta, size, ...resumable]);
}

/** Decodes a header; throws if it is malformed. */
export function decodeHeader(frame: Uint8Array): SnapshotHeader {
  const [term, rawMeta, size, checksum, start = 0, encrypted] = asList(packr.unpack(frame));
  const meta = decodeSnapshotMeta(rawMeta);
  const from = start === null ? undefined : start;
  const begins = from === undefined || (isCount(from) && isCount(size) && from <= size);
  if (meta === undefined || !isCount(term) || !isCount(size) || !begins) {
    throw malformed('the header cannot be read');
  }
  return {
    term: asTerm(term),
    meta,
    size,
    checksum: isCount(checksum) ? checksum : undefined,
    from,
    ...(encrypted === true && { encrypted }),
  };
}

/** Returns the identity of the announced bytes; undefined if the sender did not give it. */
export function identityOf({ meta, size, checksum }: SnapshotHeader): SnapshotIdentity | undefined {
  return checksum === undefined ? undefined : { meta, size, checksum };
}

export function encodeChunk(bytes: Uint8Array): Buffer {
  return Buffer.concat([Buffer.of(FRAME_CHUNK), bytes]);
}

export function encodeEnd(checksum: number): Buffer {
  const end = Buffer.of(FRAME_END, 0, 0, 0, 0);
  end.writeUInt32LE(checksum, 1);
  return end;
}

export function decodeFrame(raw: Uint8Array): SnapshotFrame {
  const frame = Buffer.from(raw.buffer, raw.byteOffset, raw.byteLength);
  if (frame[0] === FRAME_CHUNK) return { kind: 'chunk', bytes: frame.subarray(1) };
  if (frame[0] === FRAME_END && frame.length === 5) {
    return { kind: 'end', checksum: frame.readUInt32LE(1) };
  }
  throw malformed('a frame of an unknown kind arrived');
}

export function encodeAnswer(answer: SnapshotAnswer): Buffer {
  if (answer.kind === 'done') return packr.pack([true, '']);
  return packr.pack(
    answer.kind === 'resume' ? [false, RESUME, answer.offset] : [false, answer.reason],
  );
}

export function decodeAnswer(frame: Uint8Array): SnapshotAnswer {
  const [ok, reason, offset] = asList(packr.unpack(frame));
  if (ok === true) return { kind: 'done' };
  if (reason === RESUME && isCount(offset)) return { kind: 'resume', offset };
  return { kind: 'refused', reason: String(reason) };
}

export type BoundedOptions = {
  readonly stallMs: number;
  readonly clock: Clock;
  readonly signal: AbortSignal;
};

/** Wraps a stream: reads and writes fail when the other side makes no progress for `stallMs`. */
export function withStallTimeout(stream: MeshStream, { stallMs, clock, signal }: BoundedOptions) {
  const frames = stream.frames[Symbol.asyncIterator]();
  const what = `a snapshot's transfer with ${stream.peer}`;
  const options = { deadlineMs: stallMs, clock, what, signal };
  const arrival = async () => {
    const frame = await frames.next();
    if (frame.done === true) throw malformed('the stream ended early');
    return frame.value;
  };
  return {
    send: (frame: Uint8Array) => withDeadline(() => stream.send(frame), options),
    /** Resolves with the next frame, without a time limit. */
    arrival,
    next: (arriving?: Promise<Uint8Array>) => withDeadline(() => arriving ?? arrival(), options),
  };
}

/** Returns the error of an invalid frame. */
export function malformed(why: string): SkeinError {
  return new SkeinError('stream-closed', why);
}

function asList(value: unknown): readonly unknown[] {
  if (!Array.isArray(value)) throw malformed('a list was expected');
  return value;
}

const isCount = (value: unknown): value is number =>
  Number.isSafeInteger(value) && (value as number) >= 0;
