/**
 * A snapshot as a witness gets and stores it: `key id (8) | head | block...`. The head encrypts the
 * plaintext's size and checksum, and authenticates the snapshot's metadata; each block encrypts 64
 * KiB, and is bound to the head and to its number. Equal input gives equal bytes, so a transfer to a
 * witness can be resumed like any other.
 */

import type { SnapshotMeta } from '../../../raft/types.ts';
import { OVERHEAD_BYTES, type ValueCipher } from '../../encryption/value-cipher.ts';
import { crc32c } from '../../lib/crc32c.ts';
import { malformed } from '../snapshot/wire.ts';
import type { IncomingWriter, SnapshotReader } from '../storage.ts';
import type { WitnessKey, WitnessKeyring } from './cipher.ts';
import { KEY_ID_BYTES } from './entry-format.ts';

const BLOCK_BYTES = 64 * 1024;
const SIZE_BYTES = 6;
const FACTS_BYTES = SIZE_BYTES + 4;
const HEAD_BYTES = KEY_ID_BYTES + FACTS_BYTES + OVERHEAD_BYTES;

/** The decrypted head of a snapshot: its key's cipher, its raw bytes and the plaintext's size. */
type Opened = { readonly cipher: ValueCipher; readonly head: Buffer; readonly size: number };

/** Returns `plain` encrypted. It is read once here, for the checksum by which a transfer resumes. */
export async function encryptSnapshot(
  plain: SnapshotReader,
  { id, cipher }: WitnessKey,
): Promise<SnapshotReader> {
  const facts = Buffer.alloc(FACTS_BYTES);
  facts.writeUIntLE(plain.size, 0, SIZE_BYTES);
  facts.writeUInt32LE(plain.checksum ?? 0, SIZE_BYTES);
  const head = Buffer.concat([Buffer.from(id, 'hex'), cipher.encrypt(placeOf(plain.meta), facts)]);
  async function* chunks(from = 0): AsyncGenerator<Uint8Array> {
    if (from < HEAD_BYTES) yield head.subarray(from);
    const offset = Math.max(0, from - HEAD_BYTES);
    let number = Math.floor(offset / (BLOCK_BYTES + OVERHEAD_BYTES));
    let skipped = offset % (BLOCK_BYTES + OVERHEAD_BYTES);
    for await (const block of blocksOf(plain.chunks(number * BLOCK_BYTES))) {
      yield cipher.encrypt(blockPlace(head, number++), block).subarray(skipped);
      skipped = 0;
    }
  }
  let checksum = 0;
  for await (const chunk of chunks()) checksum = crc32c(chunk, checksum);
  const size = HEAD_BYTES + plain.size + Math.ceil(plain.size / BLOCK_BYTES) * OVERHEAD_BYTES;
  return { meta: plain.meta, size, checksum, chunks, release: () => plain.release() };
}

/**
 * Returns a writer that takes the encrypted snapshot at `meta`, and passes the plaintext to `plain`.
 * It rejects, and commits nothing, unless a replica made exactly these bytes for `meta`.
 */
export function decryptingWriter(
  plain: IncomingWriter,
  meta: SnapshotMeta,
  keyring: Pick<WitnessKeyring, 'find'>,
): IncomingWriter {
  let pending: Buffer = Buffer.alloc(0);
  let opened: Opened | undefined;
  let written = 0;
  const take = (bytes: number): Buffer | undefined => {
    if (pending.length < bytes) return undefined;
    const taken = pending.subarray(0, bytes);
    pending = pending.subarray(bytes);
    return taken;
  };
  return {
    write: async (chunk) => {
      pending = Buffer.concat([pending, chunk]);
      const head = opened === undefined ? take(HEAD_BYTES) : undefined;
      if (head !== undefined) opened = openHead(head, meta, keyring);
      while (opened !== undefined && written < opened.size) {
        const block = take(Math.min(BLOCK_BYTES, opened.size - written) + OVERHEAD_BYTES);
        if (block === undefined) return;
        const bytes = opened.cipher.decrypt(blockPlace(opened.head, written / BLOCK_BYTES), block);
        if (bytes === undefined) throw altered();
        written += bytes.length;
        await plain.write(bytes);
      }
      if (opened !== undefined && pending.length > 0) throw altered();
    },
    commit: async () => {
      if (written !== opened?.size) throw altered();
      await plain.commit();
    },
    suspend: () => plain.suspend(),
  };
}

function openHead(head: Buffer, meta: SnapshotMeta, keyring: Pick<WitnessKeyring, 'find'>): Opened {
  const id = head.toString('hex', 0, KEY_ID_BYTES);
  const cipher = keyring.find(id)?.cipher;
  if (cipher === undefined) throw malformed(`a witness' snapshot needs the unknown key ${id}`);
  const facts = cipher.decrypt(placeOf(meta), head.subarray(KEY_ID_BYTES));
  if (facts === undefined) throw altered();
  return { cipher, head, size: facts.readUIntLE(0, SIZE_BYTES) };
}

async function* blocksOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let pending: Buffer = Buffer.alloc(0);
  for await (const chunk of chunks) {
    pending = Buffer.concat([pending, chunk]);
    for (; pending.length >= BLOCK_BYTES; pending = pending.subarray(BLOCK_BYTES)) {
      yield pending.subarray(0, BLOCK_BYTES);
    }
  }
  if (pending.length > 0) yield pending;
}

function placeOf({ index, term, level, confState, epochs = [] }: SnapshotMeta): string {
  const { voters, votersOutgoing, learners, learnersNext, autoLeave, removed, witnesses } =
    confState;
  const members = [voters, votersOutgoing, learners, learnersNext, removed, witnesses];
  return `snapshot ${JSON.stringify([index, term, level, autoLeave, members, ...epochs])}`;
}

function blockPlace(head: Buffer, number: number): string {
  return `block ${number} of ${head.toString('base64')}`;
}

function altered(): Error {
  return malformed("a witness' snapshot is not the one that a replica gave it");
}
