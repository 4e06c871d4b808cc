/**
 * Merges the frames that a connection sends together, so that they are encrypted once and cost one
 * system call. Frames wait for a microtask, or between `hold` and `release` for the release.
 */

import type { FrameSink } from './frame-scheduler.ts';
import { HEADER_BYTES, joinFrames, type YamuxFrame } from './yamux-frames.ts';

/** Pending bytes that are sent at once. */
const MERGED_BYTES_MAX = 256 * 1024;

export class FrameMerger implements FrameSink {
  readonly #write: (bytes: Uint8Array) => void;
  #frames: YamuxFrame[] = [];
  #bytes = 0;
  #holds = 0;

  constructor(write: (bytes: Uint8Array) => void) {
    this.#write = write;
  }

  send(frame: YamuxFrame): void {
    if (this.#bytes === 0 && this.#holds === 0) queueMicrotask(() => this.flush());
    this.#frames.push(frame);
    this.#bytes += HEADER_BYTES + frame.payload.length;
    if (this.#bytes >= MERGED_BYTES_MAX) this.flush();
  }

  flush(): void {
    if (this.#bytes === 0) return;
    const bytes = joinFrames(this.#frames);
    this.#frames = [];
    this.#bytes = 0;
    this.#write(bytes);
  }

  /** Must be followed by `release` within this turn of the event loop. Holds may overlap. */
  hold(): void {
    this.#holds++;
  }

  /** Ends a hold. The end of the last one writes the pending frames. */
  release(): void {
    if (--this.#holds === 0) this.flush();
  }
}
