/** The frames of a stream on the wire: four bytes of length, big endian, then that many bytes. */

import { SkeinError } from '../lib/errors.ts';
import { readUint32, writeUint32 } from './big-endian.ts';
import { RecordSplitter } from './record-splitter.ts';

/** Size of the length prefix of every frame. */
export const FRAME_HEADER_BYTES = 4;

/** A frame is copied if it would keep a buffer in memory that is larger by more than this. */
const PINNED_BYTES_MAX = 4096;

/** Frames up to this size are copied into one block; larger ones are passed by reference. */
const COALESCED_FRAME_BYTES = 16 * 1024;

/** Returns a decoder, whose `push` throws frame-too-large if a longer frame is announced. */
export function createFrameDecoder(
  frameBytesMax: number,
  onFrame: (frame: Uint8Array) => void,
): RecordSplitter {
  const payloadBytesOf = (bytes: Uint8Array, at: number): number => {
    const length = readUint32(bytes, at);
    if (length <= frameBytesMax) return length;
    const text = `a frame of ${length} bytes exceeds the limit of ${frameBytesMax}`;
    throw new SkeinError('frame-too-large', text);
  };
  return new RecordSplitter(
    { headerBytes: FRAME_HEADER_BYTES, payloadBytesOf },
    (bytes, start, end) => onFrame(copyIfPinning(bytes.subarray(start + FRAME_HEADER_BYTES, end))),
  );
}

/** Encodes `frames`, and gives `output` the bytes in one or more blocks. */
export function encodeFrames(
  frames: readonly Uint8Array[],
  output: { send(block: Uint8Array): unknown },
): void {
  for (let index = 0; index < frames.length; ) {
    let blockBytes = 0;
    let end = index;
    while (end < frames.length) {
      const { length } = frames[end++] as Uint8Array;
      blockBytes += FRAME_HEADER_BYTES;
      if (length > COALESCED_FRAME_BYTES) break;
      blockBytes += length;
    }
    const block = Buffer.allocUnsafe(blockBytes);
    let large: Uint8Array | undefined;
    for (let at = 0; index < end; index++) {
      const frame = frames[index] as Uint8Array;
      writeUint32(block, at, frame.length);
      if (frame.length > COALESCED_FRAME_BYTES) large = frame;
      else block.set(frame, at + FRAME_HEADER_BYTES);
      at += FRAME_HEADER_BYTES + frame.length;
    }
    output.send(block);
    if (large !== undefined) output.send(large);
  }
}

/** Returns the frame, or a copy if it would keep a much larger buffer in memory. */
function copyIfPinning(frame: Uint8Array): Uint8Array {
  const pinned = frame.buffer.byteLength - frame.length;
  if (pinned <= PINNED_BYTES_MAX || pinned <= frame.length) return frame;
  return new Uint8Array(frame);
}
