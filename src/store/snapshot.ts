/**
 * The format of snapshots. Frames of `length (u32) | crc32c (u32) | msgpack payload`,
 * little-endian: a header, one frame of metadata, frames of objects in key order, and a trailer
 * with the number of objects and the checksum over all frames' checksums in order, which detects
 * missing and repeated frames.
 *
 * If values are encrypted (see encryption.ts), the metadata contains the encryption record, and
 * each encrypted value is marked. Equal states still give equal bytes: the encryption is
 * deterministic.
 */

import { Packr, RESET_BUFFER_MODE } from 'msgpackr';
import type { ChunkOptions, SnapshotSource } from '../consensus/types.ts';
import type { KeySource } from '../encryption/keyring.ts';
import { crc32c } from '../lib/crc32c.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { invariant } from '../lib/invariant.ts';
import { type EncryptionImage, EncryptionInForce } from './encryption.ts';
import type { SessionsImage } from './sessions.ts';
import { SortedMap, type SortedReader } from './sorted-map.ts';
import { StoredVersion } from './stored-version.ts';
import type { Revision, StoredObject } from './types.ts';

/** The complete state of a replica. */
export type StateImage<Objects extends SortedReader<StoredObject>> = {
  readonly revision: Revision;
  readonly appliedIndex: number;
  readonly fences: readonly (readonly [name: string, term: number])[];
  readonly changedAt: readonly (readonly [prefix: string, revision: Revision])[];
  readonly sessions: SessionsImage;
  readonly encryption: EncryptionImage | undefined;
  readonly objects: Objects;
};

const FORMAT = 'skein-store';
const FORMAT_VERSION = 1;
/**
 * The format of snapshots with an encryption record. A cluster gets such a record only once every
 * member can read this format.
 */
const FORMAT_VERSION_ENCRYPTED = 2;
/** Size of the length and checksum before a frame's payload. */
const HEAD_BYTES = 8;
/** Object bytes per frame; one frame is encoded per turn of the event loop. */
const FRAME_BYTES = 256 * 1024;

type Header = [format: string, version: number, revision: number, appliedIndex: number];
type Bookkeeping = [
  StateImage<never>['fences'],
  StateImage<never>['changedAt'],
  SessionsImage,
  encryption?: [record: Uint8Array, since: number],
];
type ObjectRow = [
  key: string,
  revision: number,
  createRevision: number,
  offset: number,
  value: Uint8Array,
  encrypted?: true,
];
type Trailer = [end: 'end', objects: number, checksum: number];

const packr = new Packr({ useRecords: false });

/** Longest valid payload; a longer one means that the stream is corrupt. */
const PAYLOAD_BYTES_MAX = 256 * 1024 * 1024;
const HEADER_BYTES = 8;

/** Returns a stream of an image whose object view is immutable. */
export function snapshotSource(image: StateImage<SortedReader<StoredObject>>): SnapshotSource {
  let released = false;
  return {
    async *chunks(options) {
      for (const frame of frames(image, options)) {
        invariant(!released, 'a released snapshot is not read');
        yield frame;
      }
    },
    release() {
      released = true;
    },
  };
}

/**
 * Reads a whole stream. Rejects with data-damaged when it is corrupt, with key-missing when it is
 * encrypted and `clusterKey` is not its key.
 */
export async function readSnapshot(
  chunks: AsyncIterable<Uint8Array>,
  clusterKey?: KeySource,
): Promise<StateImage<SortedMap<StoredObject>>> {
  const objects = new SortedMap<StoredObject>();
  let encryption: EncryptionImage | undefined;
  const books = await decodeStream(chunks, {
    onBooks: ([, , , stored]) => {
      encryption = stored && {
        inForce: new EncryptionInForce(stored[0], clusterKey),
        since: stored[1],
      };
    },
    onRow: (row) => addRow(objects, row, encryption),
  });
  if (objects.size !== books.objects) throw damaged('it holds an object twice');
  const [fences, changedAt, sessions] = books.bookkeeping;
  const { revision, appliedIndex } = books;
  return { revision, appliedIndex, fences, changedAt, sessions, encryption, objects };
}

/** The properties of a stream that are readable without a key. */
export type SnapshotSurvey = {
  readonly revision: Revision;
  readonly appliedIndex: number;
  readonly objects: number;
  /**
   * Number of encrypted objects, which are not decrypted here. The field's name appears in the JSON
   * output of `skein verify`, so it must not be renamed.
   */
  readonly sealed: number;
};

/** Verifies a whole stream like readSnapshot, without keeping or decrypting its objects. */
export async function surveySnapshot(chunks: AsyncIterable<Uint8Array>): Promise<SnapshotSurvey> {
  let encrypted = 0;
  const onRow = (row: ObjectRow): void => {
    if (row[5]) encrypted++;
    else JSON.parse(Buffer.from(row[4]).toString('utf8'));
  };
  const decoded = await decodeStream(chunks, { onBooks: () => {}, onRow });
  const { revision, appliedIndex, objects } = decoded;
  return { revision, appliedIndex, objects, sealed: encrypted };
}

type Decoded = {
  readonly revision: Revision;
  readonly appliedIndex: number;
  readonly bookkeeping: Bookkeeping;
  readonly objects: number;
};

async function decodeStream(
  chunks: AsyncIterable<Uint8Array>,
  sink: {
    readonly onBooks: (bookkeeping: Bookkeeping) => void;
    readonly onRow: (row: ObjectRow) => void;
  },
): Promise<Decoded> {
  const reader = new FrameReader(chunks);
  try {
    const [format, version, revision, appliedIndex] = decode<Header>(await reader.next());
    if (format !== FORMAT || (version !== FORMAT_VERSION && version !== FORMAT_VERSION_ENCRYPTED)) {
      throw damaged(`its format is ${String(format)} ${String(version)}`);
    }
    const bookkeeping = decode<Bookkeeping>(await reader.next());
    sink.onBooks(bookkeeping);
    let objects = 0;
    let checksum = reader.checksum;
    for (;;) {
      const rows = decode<Trailer | ObjectRow[]>(await reader.next());
      if (isTrailer(rows)) {
        const [, count, expected] = rows;
        if (count !== objects) throw damaged(`it lacks ${count - objects} objects`);
        if (checksum !== expected) throw damaged('its checksum over all frames does not match');
        await reader.end();
        return { revision: revision as Revision, appliedIndex, bookkeeping, objects };
      }
      checksum = reader.checksum;
      objects += rows.length;
      for (const row of rows) sink.onRow(row);
    }
  } catch (error) {
    if (error instanceof SkeinError) throw error;
    throw damaged(messageOf(error), error);
  }
}

function* frames(
  image: StateImage<SortedReader<StoredObject>>,
  { overwrite = false }: ChunkOptions = {},
): Generator<Uint8Array> {
  let checksum = 0;
  let scratch: Buffer | undefined;
  const frame = (payload: unknown): Buffer => {
    // Packed in the packer's own buffer, which the next call reuses.
    const packed = packr.pack(payload, RESET_BUFFER_MODE);
    const fits = scratch !== undefined && scratch.length >= HEAD_BYTES + packed.length;
    const room = fits && scratch ? scratch : Buffer.allocUnsafeSlow(HEAD_BYTES + packed.length);
    if (overwrite) scratch = room;
    const bytes = writeFrame(room, packed);
    checksum = crc32c(bytes.subarray(4, 8), checksum);
    return bytes;
  };
  const { revision, appliedIndex, fences, changedAt, sessions, encryption } = image;
  const version = encryption === undefined ? FORMAT_VERSION : FORMAT_VERSION_ENCRYPTED;
  yield frame([FORMAT, version, revision, appliedIndex] satisfies Header);
  const books: Bookkeeping = [fences, changedAt, sessions];
  yield frame(encryption ? [...books, [encryption.inForce.bytes, encryption.since]] : books);
  let rows: ObjectRow[] = [];
  let bytes = 0;
  for (const object of image.objects.values('')) {
    rows.push(rowOf(object, encryption?.inForce));
    bytes += object.key.length + object.bytes.length;
    if (bytes < FRAME_BYTES) continue;
    yield frame(rows);
    rows = [];
    bytes = 0;
  }
  if (rows.length > 0) yield frame(rows);
  yield frame(['end', image.objects.size, checksum] satisfies Trailer);
}

function writeFrame(room: Buffer, payload: Buffer): Buffer {
  room.writeUInt32LE(payload.length, 0);
  room.writeUInt32LE(crc32c(payload), 4);
  room.set(payload, HEAD_BYTES);
  return room.subarray(0, HEAD_BYTES + payload.length);
}

/** A payload with a valid checksum has the type that this file wrote. */
function decode<T extends unknown[]>(payload: Uint8Array): T {
  const value: unknown = packr.unpack(payload);
  if (!Array.isArray(value)) throw damaged('a frame is not a list');
  return value as T;
}

function isTrailer(rows: Trailer | ObjectRow[]): rows is Trailer {
  return rows[0] === 'end';
}

function rowOf(object: StoredObject, encryption: EncryptionInForce | undefined): ObjectRow {
  const { key, revision, createRevision, revisionOffset, bytes } = object;
  if (!encryption?.encrypts(key)) return [key, revision, createRevision, revisionOffset, bytes];
  const value = encryption.encryptObject(key, revision, bytes);
  return [key, revision, createRevision, revisionOffset, value, true];
}

function addRow(
  objects: SortedMap<StoredObject>,
  row: ObjectRow,
  encryption: EncryptionImage | undefined,
): void {
  const [key, rowRevision, createRevision, revisionOffset, value, encrypted] = row;
  const revision = rowRevision as Revision;
  const plain = encrypted ? encryption?.inForce.decryptObject(key, revision, value) : value;
  if (plain === undefined) throw damaged(`the encrypted value of ${key} was changed`);
  const bytes = Buffer.allocUnsafeSlow(plain.length);
  bytes.set(plain);
  objects.set(
    key,
    new StoredVersion({
      key,
      revision,
      createRevision: createRevision as Revision,
      bytes,
      revisionOffset,
    }),
  );
}

function damaged(why: string, cause?: unknown): SkeinError {
  return new SkeinError('data-damaged', `a store snapshot cannot be read: ${why}`, { cause });
}

/**
 * Splits a stream of arbitrary chunks into checksummed frames (`length (u32) | crc32c (u32) |
 * payload`). Reads frame by frame; every error has code data-damaged.
 */
class FrameReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #parts: Uint8Array[] = [];
  #available = 0;
  /** Checksum over the checksums of all frames so far, in order. */
  checksum = 0;

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  /** Reads and verifies the next frame's payload. */
  async next(): Promise<Buffer> {
    const header = await this.#take(HEADER_BYTES);
    const length = header.readUInt32LE(0);
    if (length > PAYLOAD_BYTES_MAX) throw damaged(`a frame claims ${length} bytes`);
    const payload = await this.#take(length);
    if (crc32c(payload) !== header.readUInt32LE(4)) throw damaged('a frame fails its checksum');
    this.checksum = crc32c(header.subarray(4, 8), this.checksum);
    return payload;
  }

  /** Asserts that nothing follows. */
  async end(): Promise<void> {
    const rest = await this.#chunks.next();
    if (this.#available > 0 || rest.done !== true) throw damaged('bytes follow its end');
  }

  async #take(length: number): Promise<Buffer> {
    while (this.#available < length) {
      const chunk = await this.#chunks.next();
      if (chunk.done === true) throw damaged('it ends early');
      this.#parts.push(chunk.value);
      this.#available += chunk.value.length;
    }
    const joined = this.#parts.length === 1 ? this.#parts[0] : Buffer.concat(this.#parts);
    const whole = joined ?? new Uint8Array(0);
    this.#parts = [whole.subarray(length)];
    this.#available -= length;
    return Buffer.from(whole.buffer, whole.byteOffset, length);
  }
}
