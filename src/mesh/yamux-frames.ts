/** The frame format of yamux (github.com/hashicorp/yamux, spec.md). */

import { readUint16, readUint32, writeUint16, writeUint32 } from './big-endian.ts';

export type YamuxFrame = {
  readonly type: number;
  readonly flags: number;
  /** 0 for a frame of the connection: a ping, its answer, or go-away. */
  readonly stream: number;
  /** Bytes of the payload or of the window update; the id of a ping; the code of go-away. */
  readonly length: number;
  /** Empty unless the type is `data`. */
  readonly payload: Uint8Array;
};

/** Version, type, flags (2), stream (4), length (4). */
export const HEADER_BYTES = 12;
export const FRAME_TYPE = { data: 0, windowUpdate: 1, ping: 2, goAway: 3 } as const;
export const FLAG = { syn: 1, ack: 2, fin: 4, rst: 8 } as const;
export const GO_AWAY = { normal: 0, error: 2 } as const;
/** The bytes that either side may send on a new stream. */
export const WINDOW_BYTES_INITIAL = 256 * 1024;

const VERSION = 0;
const NO_PAYLOAD = new Uint8Array(0);

export function dataFrame(stream: number, flags: number, payload: Uint8Array): YamuxFrame {
  return { type: FRAME_TYPE.data, flags, stream, length: payload.length, payload };
}

/** Returns a frame that grants `length` more bytes; its flags may also open or end the stream. */
export function windowUpdate(stream: number, flags: number, length: number): YamuxFrame {
  return { type: FRAME_TYPE.windowUpdate, flags, stream, length, payload: NO_PAYLOAD };
}

/** Returns a ping, its answer, or go-away. */
export function connectionFrame(type: number, flags: number, length: number): YamuxFrame {
  return { type, flags, stream: 0, length, payload: NO_PAYLOAD };
}

/** Returns the payload's length from the header at `at`. Throws if the version is unknown. */
export function payloadBytesOf(bytes: Uint8Array, at: number): number {
  if (bytes[at] !== VERSION) throw new Error(`a frame has the unknown version ${bytes[at]}`);
  return bytes[at + 1] === FRAME_TYPE.data ? readUint32(bytes, at + 8) : 0;
}

/** Reads the frame from `start` to `end`. Its payload is a view of `bytes`. */
export function decodeFrame(bytes: Uint8Array, start: number, end: number): YamuxFrame {
  return {
    type: bytes[start + 1] as number,
    flags: readUint16(bytes, start + 2),
    stream: readUint32(bytes, start + 4),
    length: readUint32(bytes, start + 8),
    payload: end === start + HEADER_BYTES ? NO_PAYLOAD : bytes.subarray(start + HEADER_BYTES, end),
  };
}

/** Returns the bytes of `frames`, one after the other. */
export function joinFrames(frames: readonly YamuxFrame[]): Uint8Array {
  let at = 0;
  for (const frame of frames) at += HEADER_BYTES + frame.payload.length;
  const bytes = Buffer.allocUnsafe(at);
  at = 0;
  for (const frame of frames) {
    bytes[at] = VERSION;
    bytes[at + 1] = frame.type;
    writeUint16(bytes, at + 2, frame.flags);
    writeUint32(bytes, at + 4, frame.stream);
    writeUint32(bytes, at + 8, frame.length);
    bytes.set(frame.payload, at + HEADER_BYTES);
    at += HEADER_BYTES + frame.payload.length;
  }
  return bytes;
}

/** True for a frame that only extends a window: one with flags also opens or closes its stream. */
export function isPlainWindowUpdate(frame: YamuxFrame): boolean {
  return frame.type === FRAME_TYPE.windowUpdate && frame.flags === 0;
}
