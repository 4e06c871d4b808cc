/**
 * The binary encoding of messages between nodes: msgpack without records (every message stands
 * alone) and with copied byte values, so that a decoded value never keeps its network buffer in
 * memory.
 */

import { Packr, RESET_BUFFER_MODE, Unpackr } from 'msgpackr';

const packr = new Packr({ useRecords: false });
/**
 * Refuses msgpackr's references and record definitions, which `encode` never writes. With them a small
 * message of an untrusted node would grow to gigabytes when it is passed on to another thread.
 */
const unpackr = Object.assign(
  new Unpackr({ useRecords: false, copyBuffers: true, structuredClone: false }),
  { structures: Object.freeze([]) },
);

/** Encodes any value of plain objects, arrays, strings, numbers, booleans, null and Uint8Array. */
export function encode(value: unknown): Uint8Array {
  return packr.pack(value);
}

/** As `encode`, in a buffer of its own that can be transferred. The packer's buffer is used again. */
export function encodeApart(value: unknown): Uint8Array<ArrayBuffer> {
  return new Uint8Array(packr.pack(value, RESET_BUFFER_MODE));
}

/** Decodes what `encode` made. Throws on damaged bytes. */
export function decode(bytes: Uint8Array): unknown {
  return unpackr.unpack(bytes);
}
