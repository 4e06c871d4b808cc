/** The frame format of yamux, for the layers between it and noise. */

import type { Uint8ArrayList } from 'uint8arraylist';

/** One whole frame, as yamux passes it to the connection. */
export type YamuxFrame = Uint8Array | Uint8ArrayList<ArrayBufferLike>;

export type YamuxHeader = {
  readonly type: number;
  readonly flags: number;
  /** 0 for a frame of the connection: a ping, its answer, or go-away. */
  readonly stream: number;
  /** Bytes of the payload or of the window update; the id of a ping. */
  readonly length: number;
};

/** Version, type, flags (2), stream (4), length (4). */
export const HEADER_BYTES = 12;
export const FRAME_TYPE = { data: 0, windowUpdate: 1, ping: 2 } as const;
export const FLAG_SYN = 1;
const FLAG_ACK = 2;

/** Reads the header at the start of `frame`. */
export function decodeHeader(frame: YamuxFrame): YamuxHeader {
  const bytes = frame instanceof Uint8Array ? frame : frame.subarray(0, HEADER_BYTES);
  return {
    type: readNumber(bytes, 1, 2),
    flags: readNumber(bytes, 2, 4),
    stream: readNumber(bytes, 4, 8),
    length: readNumber(bytes, 8, 12),
  };
}

/**
 * Returns the size of the frame at the start of `bytes`, or HEADER_BYTES if the header is
 * incomplete.
 */
export function frameBytesOf(bytes: Uint8Array): number {
  const hasPayload = bytes.byteLength >= HEADER_BYTES && bytes[1] === FRAME_TYPE.data;
  return HEADER_BYTES + (hasPayload ? readNumber(bytes, 8, 12) : 0);
}

/** Returns the bytes of a header; all but a data frame consist of nothing else. */
export function encodeHeader({ type, flags, stream, length }: YamuxHeader): Uint8Array {
  const bytes = Buffer.alloc(HEADER_BYTES);
  bytes[1] = type;
  bytes.writeUInt16BE(flags, 2);
  bytes.writeUInt32BE(stream, 4);
  bytes.writeUInt32BE(length, 8);
  return bytes;
}

/** True for a frame that only extends a window: one with flags also opens or closes its stream. */
export function isPlainWindowUpdate(header: YamuxHeader): boolean {
  return header.type === FRAME_TYPE.windowUpdate && header.flags === 0;
}

/** True for the answer to a ping. */
export function isPingAnswer({ type, flags, stream }: YamuxHeader): boolean {
  return type === FRAME_TYPE.ping && flags === FLAG_ACK && stream === 0;
}

/**
 * Reads a big-endian number. Creating a DataView would make V8 move yamux's small header buffer out
 * of its heap, for each frame.
 */
function readNumber(bytes: Uint8Array, start: number, end: number): number {
  let value = 0;
  for (let at = start; at < end; at++) value = value * 256 + (bytes[at] as number);
  return value;
}
