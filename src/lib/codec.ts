/**
 * The binary encoding of messages between nodes: msgpack without records (every message stands
 * alone) and with copied byte values, so that a decoded value never keeps its network buffer in
 * memory.
 */

import { addExtension, Packr, RESET_BUFFER_MODE, Unpackr } from 'msgpackr';

const packr = new Packr({ useRecords: false });
/**
 * Refuses msgpackr's references and record definitions, which `encode` never writes. With them a small
 * message of an untrusted node would grow to gigabytes when it is passed on to another thread.
 */
const unpackr = Object.assign(
  new Unpackr({ useRecords: false, copyBuffers: true, structuredClone: false }),
  { structures: Object.freeze([]) },
);

/**
 * Bundled strings, big integers, errors, sets, typed arrays and regular expressions. No packer here
 * writes these extensions, and with them the cost of decoding is not linear in a message's size.
 * msgpackr has no option against them, so they are replaced for the whole thread.
 */
const REFUSED_EXTENSIONS = [0x62, 0x42, 0x65, 0x73, 0x74, 0x78];
for (const type of REFUSED_EXTENSIONS) {
  addExtension({
    type,
    unpack() {
      throw new Error(`the msgpack extension ${type} is refused`);
    },
  });
}

/** Encodes any value of plain objects, arrays, strings, numbers, booleans, null and Uint8Array. */
export function encode(value: unknown): Uint8Array {
  return packr.pack(value);
}

/**
 * Like `encode`, but returns a separate buffer that can be transferred to another thread. The
 * bytes are copied out of the packer's buffer, and their space there is reused.
 */
export function encodeApart(value: unknown): Uint8Array<ArrayBuffer> {
  return new Uint8Array(packr.pack(value, RESET_BUFFER_MODE));
}

/** Decodes what `encode` made. Throws on damaged bytes. */
export function decode(bytes: Uint8Array): unknown {
  return unpackr.unpack(bytes);
}
