/**
 * OpenAPI documents in protobuf. The encoders need the whole value, so that large documents are
 * encoded in a worker thread.
 */

import { runInWorker } from '../../lib/event-loop/worker-thread.ts';
import type { Dialect } from './custom-schemas.ts';
import { encodeV2 } from './v2-protobuf.ts';
import { encodeV3 } from './v3-protobuf.ts';

/** Smaller documents are encoded without a thread: about 20 ms of work. */
const DIRECT_BYTES_MAX = 512 * 1024;

/** Encodes the JSON text of a document. */
export function encodeDocument(text: Buffer, dialect: Dialect): Buffer {
  const document = JSON.parse(text.toString()) as object;
  return dialect === 'v2' ? encodeV2(document) : encodeV3(document);
}

/** Like `encodeDocument`, but encodes a large document in a worker thread. */
export async function encodeInWorker(text: Buffer, dialect: Dialect): Promise<Buffer> {
  if (text.length <= DIRECT_BYTES_MAX) return encodeDocument(text, dialect);
  const entry = new URL('./protobuf-thread.ts', import.meta.url);
  const encoded = await runInWorker<Uint8Array>(entry, { workerData: { text, dialect } });
  return Buffer.from(encoded.buffer);
}
