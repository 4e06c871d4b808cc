/** Reads an image archive into containerd's content store. */

import { posix } from 'node:path';
import { buffer, text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { extract } from 'tar-stream';
import { messageOf, SkeinError } from '../../../../../../src/lib/errors.ts';
import { sandboxBusybox } from '../../../../../../src/lib/linux/busybox.ts';
import { faultOf } from '../../../../../../src/lib/linux/command.ts';
import { startProgram } from '../../../../../../src/lib/linux/program.ts';
import { decompressed } from '../../../../common/decompressed.ts';
import { DOCUMENT_BYTES_MAX, KEPT_BYTES_MAX, LISTS } from '../../../images/archive-lists.ts';
import type { Lease, NativeApi } from './native-api.ts';
import type { Target } from './records.ts';
import { LAYER_TYPE } from './store-image.ts';
import { writeContent } from './write-content.ts';

/** A small JSON file stays in memory. Any other file is in the content store, typed as a layer. */
export type ArchiveFile = Buffer | Target;

type Chunks = AsyncIterable<Uint8Array>;

/** By the magic bytes in hex: the suffix of a layer's media type. */
const LAYER_COMPRESSIONS = { '1f8b08': '+gzip', '28b52ffd': '+zstd' };
/** By the magic bytes in hex: the applet of busybox for an archive that Node.js cannot decode. */
const DECODERS = { '425a68': 'bzcat', fd377a585a00: 'xzcat' };
const MAGIC_BYTES = 6;
const FILES_MAX = 100_000;

/** Returns the files by path; the lease keeps them. Rejects also with the error of `archive`. */
export async function readArchive(
  api: NativeApi,
  archive: Chunks,
  lease: Lease,
): Promise<ReadonlyMap<string, ArchiveFile>> {
  const files = new Map<string, ArchiveFile>();
  const links = new Map<string, string>();
  const entries = extract();
  const reading = pipeline(plainTar(archive), entries, { signal: lease.signal });
  // The loop below gets the same error.
  reading.catch(() => {});
  let keptBytes = 0;
  for await (const entry of entries) {
    const { name, type, size = 0, linkname } = entry.header;
    const path = posix.normalize(name);
    if (files.size + links.size >= FILES_MAX) throw new Error(`it has over ${FILES_MAX} files`);
    // `docker save` writes a repeated layer as a link.
    if (type === 'symlink') links.set(path, posix.join(posix.dirname(path), linkname ?? ''));
    if (type === 'link') links.set(path, posix.normalize(linkname ?? ''));
    if (type !== 'file') {
      entry.resume();
      continue;
    }
    const { magic, chunks } = await peek(entry as AsyncIterable<unknown> as Chunks);
    const isJson = magic.startsWith('7b') && keptBytes < KEPT_BYTES_MAX;
    if (size <= DOCUMENT_BYTES_MAX && (isJson || LISTS.includes(path))) {
      keptBytes += size;
      files.set(path, await buffer(chunks));
    } else {
      const mediaType = LAYER_TYPE + (byMagic(LAYER_COMPRESSIONS, magic) ?? '');
      files.set(path, { mediaType, ...(await writeContent(api, chunks, lease)) });
    }
  }
  await reading;
  for (const [path, target] of links) {
    const file = files.get(target);
    if (file !== undefined) files.set(path, file);
  }
  return files;
}

async function* plainTar(archive: Chunks): AsyncGenerator<Uint8Array> {
  const { magic, chunks } = await peek(archive);
  const applet = byMagic(DECODERS, magic);
  if (applet === undefined) return yield* decompressed(chunks);
  const decoder = startProgram(sandboxBusybox(), [applet]);
  const errors = text(decoder.stderr).catch(messageOf);
  const feeding = pipeline(chunks, decoder.stdin);
  feeding.catch(() => {});
  try {
    yield* decoder.stdout;
    const fault = faultOf(await decoder.ended);
    if (fault !== undefined)
      throw new SkeinError(
        'runtime-failed',
        `busybox ${applet}: ${(await errors).trim() || fault}`,
      );
    await feeding;
  } finally {
    decoder.kill();
  }
}

/** The first bytes in hex, and all chunks including those bytes. */
async function peek(source: Chunks): Promise<{ readonly magic: string; readonly chunks: Chunks }> {
  const rest = source[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < MAGIC_BYTES) {
    const next = await rest.next();
    if (next.done) break;
    head = Buffer.concat([head, next.value]);
  }
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield head;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
  return { magic: head.toString('hex', 0, MAGIC_BYTES), chunks: chunks() };
}

function byMagic(table: Readonly<Record<string, string>>, magic: string): string | undefined {
  return Object.entries(table).find(([prefix]) => magic.startsWith(prefix))?.[1];
}
