/**
 * Merges frames between yamux and noise. Yamux sends each frame separately; frames of one turn of
 * the event loop are merged here, so that they are encrypted once and cost one system call. Yamux
 * also answers every frame with a window update, which would be a packet for a packet: window
 * updates are delayed here until they are large enough, as in other implementations of yamux.
 */

import { Uint8ArrayList } from 'uint8arraylist';
import type { FrameSink } from './frame-scheduler.ts';
import {
  decodeHeader,
  encodeHeader,
  FRAME_TYPE,
  isPlainWindowUpdate,
  type YamuxFrame,
} from './yamux-frames.ts';

/** Pending bytes that are sent at once, before the turn ends. */
const MERGED_BYTES_MAX = 256 * 1024;
/**
 * The most window credit that is withheld per stream. It is a quarter of the initial window, so a
 * sender always has the other three quarters and never waits for a withheld update.
 */
const WITHHELD_BYTES_MAX = 64 * 1024;
/**
 * The most streams that may have a withheld window update. Above this number all withheld updates
 * are sent, which also clears the entries of closed streams.
 */
const WITHHELD_STREAMS_MAX = 256;

/** Returns a sink that passes its frames to `write`, merged. */
export function mergeFrames(write: (bytes: Uint8Array) => void): FrameSink {
  const withheld = new Map<number, number>();
  let merged: Uint8ArrayList<ArrayBufferLike> | undefined;
  const flush = (): void => {
    if (merged === undefined) return;
    const whole = merged.subarray();
    merged = undefined;
    write(whole);
  };
  const add = (frame: YamuxFrame): void => {
    if (merged === undefined) {
      merged = new Uint8ArrayList();
      queueMicrotask(flush);
    }
    merged.append(frame);
    if (merged.byteLength >= MERGED_BYTES_MAX) flush();
  };
  const send = (frame: YamuxFrame): void => {
    const header = decodeHeader(frame);
    if (!isPlainWindowUpdate(header)) {
      add(frame);
      return;
    }
    const bytes = (withheld.get(header.stream) ?? 0) + header.length;
    withheld.set(header.stream, bytes);
    if (bytes >= WITHHELD_BYTES_MAX) {
      withheld.delete(header.stream);
      add(windowUpdate(header.stream, bytes));
    } else if (withheld.size > WITHHELD_STREAMS_MAX) {
      for (const [stream, rest] of withheld) add(windowUpdate(stream, rest));
      withheld.clear();
    }
  };
  return { send, flush };
}

function windowUpdate(stream: number, length: number): Uint8Array {
  return encodeHeader({ type: FRAME_TYPE.windowUpdate, flags: 0, stream, length });
}
