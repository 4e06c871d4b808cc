/**
 * Header blocks: name and value pairs, compressed with one zlib stream per direction for the whole connection, so blocks
 * must be coded in the order of their frames.
 */

import { constants, createDeflate, createInflate, type Deflate, type Inflate } from 'node:zlib';
import { SkeinError } from '../errors.ts';

export type Headers = ReadonlyMap<string, string>;

/** Maximum inflated size of a block: larger ones are attacks. */
const BLOCK_BYTES_MAX = 64 * 1024;
const PAIRS_MAX = 256;

const NAMES = [
  'options head post put delete trace accept accept-charset accept-encoding accept-language',
  'accept-ranges age allow authorization cache-control connection content-base content-encoding',
  'content-language content-length content-location content-md5 content-range content-type date',
  'etag expect expires from host if-match if-modified-since if-none-match if-range',
  'if-unmodified-since last-modified location max-forwards pragma proxy-authenticate',
  'proxy-authorization range referer retry-after server te trailer transfer-encoding upgrade',
  'user-agent vary via warning www-authenticate method get status',
].flatMap((line) => line.split(' '));
const MORE_NAMES = ['200 OK', 'version', 'HTTP/1.1', 'url', 'public', 'set-cookie', 'keep-alive'];
const TEXT = [
  '1001012012022052063003023033043053063074024054064074084094104114124134144154164175025045052',
  '03 Non-Authoritative Information204 No Content301 Moved Permanently400 Bad Request',
  '401 Unauthorized403 Forbidden404 Not Found500 Internal Server Error501 Not Implemented',
  '503 Service UnavailableJan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec 00:00:00 ',
  'Mon, Tue, Wed, Thu, Fri, Sat, Sun, GMTchunked,text/html,image/png,image/jpg,image/gif,',
  'application/xml,application/xhtml+xml,text/plain,text/javascript,public',
  'privatemax-age=gzip,deflate,sdchcharset=utf-8charset=iso-8859-1,utf-,*,enq=0.',
].join('');

/**
 * The dictionary with which SPDY/3 primes header compression (section 2.6.10.1): common names and
 * values, each name with its length in four bytes before it. 1423 bytes; Adler-32 e3c6a7c2.
 */
export const SPDY_DICTIONARY: Buffer = Buffer.concat([
  ...[...NAMES, ...MORE_NAMES, 'origin'].map(prefixed),
  Buffer.from(TEXT),
]);

/** The header codecs of one connection. */
export class HeaderCodec {
  readonly #inflate: Inflate;
  readonly #deflate: Deflate;

  constructor() {
    const shared = { dictionary: SPDY_DICTIONARY, readableHighWaterMark: 2 * BLOCK_BYTES_MAX };
    const flush = constants.Z_SYNC_FLUSH;
    this.#inflate = createInflate({ ...shared, flush, finishFlush: flush });
    this.#deflate = createDeflate({ ...shared, flush });
  }

  /** Decodes a block. Rejects with stream-closed when it is malformed. Not to be called concurrently. */
  async decode(block: Uint8Array): Promise<Headers> {
    return parsePairs(await pass(this.#inflate, block));
  }

  /** Encodes pairs; names are lower case. Not to be called concurrently. */
  encode(headers: Headers): Promise<Buffer> {
    const pieces = [word(headers.size)];
    for (const [name, value] of headers) {
      for (const text of [name, value]) {
        const bytes = Buffer.from(text);
        pieces.push(word(bytes.length), bytes);
      }
    }
    return pass(this.#deflate, Buffer.concat(pieces));
  }

  close(): void {
    this.#inflate.destroy();
    this.#deflate.destroy();
  }
}

/** Passes one block through a codec that flushes after every write. */
function pass(coder: Inflate | Deflate, input: Uint8Array): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let size = 0;
    const finish = (error?: Error) => {
      coder.off('readable', collect);
      coder.off('error', fail);
      coder.off('close', onClose);
      if (error === undefined) resolve(Buffer.concat(chunks));
      else reject(error);
    };
    const fail = (error: Error) => finish(malformed(error.message, error));
    const onClose = () => finish(malformed('the connection was closed'));
    const collect = () => {
      for (;;) {
        const chunk = coder.read() as Buffer | null;
        if (chunk === null) return;
        chunks.push(chunk);
        size += chunk.length;
        if (size > BLOCK_BYTES_MAX) return fail(new Error('the header block is too large'));
      }
    };
    coder.on('readable', collect);
    coder.once('error', fail);
    coder.once('close', onClose);
    coder.write(input, () => {
      if (coder.destroyed) return;
      collect();
      if (size <= BLOCK_BYTES_MAX) finish();
    });
  });
}

function parsePairs(block: Buffer): Headers {
  const headers = new Map<string, string>();
  let offset = 0;
  const readLength = (): number => {
    if (offset + 4 > block.length) throw malformed('the header block ends early');
    const length = block.readUInt32BE(offset);
    offset += 4;
    return length;
  };
  const readText = (): string => {
    const length = readLength();
    if (offset + length > block.length) throw malformed('the header block ends early');
    const text = block.toString('utf8', offset, offset + length);
    offset += length;
    return text;
  };
  const pairs = readLength();
  if (pairs > PAIRS_MAX) throw malformed(`${pairs} headers are too many`);
  for (let pair = 0; pair < pairs; pair++) {
    const name = readText().toLowerCase();
    headers.set(name, readText());
  }
  return headers;
}

function malformed(message: string, cause?: unknown): SkeinError {
  return new SkeinError('stream-closed', `SPDY: ${message}`, { cause });
}

function word(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32BE(value, 0);
  return bytes;
}

function prefixed(name: string): Buffer {
  const bytes = Buffer.alloc(4 + name.length);
  bytes.writeUInt32BE(name.length, 0);
  bytes.write(name, 4, 'latin1');
  return bytes;
}
