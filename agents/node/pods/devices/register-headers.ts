/**
 * Go plugins that dial `kubelet.sock` by its path send that path as `:authority`, plain or escaped.
 * Go's server accepts both forms, but nghttp2 resets the stream for the plain form, and Connect
 * throws for the escaped one. The socket serves only the Register method, so the headers of every
 * request are replaced with fixed headers for Register.
 */

import type { Socket } from 'node:net';
import { Duplex, Readable } from 'node:stream';

/** RFC 9113, sections 3.4, 4.1 and 6.2. */
const PREFACE_BYTES = 24;
const HEAD = { bytes: 9, lengthBytes: 3, typeAt: 3, flagsAt: 4 };
const TYPE = { headers: 1, continuation: 9 };
const FLAG = { endStream: 1, endHeaders: 4 };
const PAYLOAD_BYTES_MAX = 16_384;

/** Literal fields without indexing (RFC 7541, section 6.2.2). */
const HEADER_BLOCK = Buffer.from(
  Object.entries({
    ':method': 'POST',
    ':scheme': 'http',
    ':path': '/v1beta1.Registration/Register',
    ':authority': 'localhost',
    'content-type': 'application/grpc',
  }).flatMap(([name, value]) => [
    0,
    name.length,
    ...Buffer.from(name),
    value.length,
    ...Buffer.from(value),
  ]),
);

/** Wraps the socket for an HTTP/2 server, replacing the headers of each request. */
export function withRegisterHeaders(socket: Socket): Duplex {
  const readable = Readable.from(rewriteFrames(socket), { objectMode: false });
  return Duplex.from({ readable, writable: socket });
}

async function* rewriteFrames(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let pending = Buffer.alloc(0);
  let isPreface = true;
  for await (const chunk of chunks) {
    pending = Buffer.concat([pending, chunk]);
    while (pending.length >= HEAD.bytes) {
      const size = isPreface ? PREFACE_BYTES : HEAD.bytes + pending.readUIntBE(0, HEAD.lengthBytes);
      if (size > HEAD.bytes + PAYLOAD_BYTES_MAX) return;
      if (pending.length < size) break;
      const frame = pending.subarray(0, size);
      const type = isPreface ? undefined : frame[HEAD.typeAt];
      pending = pending.subarray(size);
      isPreface = false;
      if (type !== TYPE.continuation) yield type === TYPE.headers ? replaceHeaders(frame) : frame;
    }
  }
}

function replaceHeaders(original: Buffer): Buffer {
  const frame = Buffer.concat([original.subarray(0, HEAD.bytes), HEADER_BLOCK]);
  frame.writeUIntBE(HEADER_BLOCK.length, 0, HEAD.lengthBytes);
  frame[HEAD.flagsAt] = (frame.readUInt8(HEAD.flagsAt) & FLAG.endStream) | FLAG.endHeaders;
  return frame;
}
