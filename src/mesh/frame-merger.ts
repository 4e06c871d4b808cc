/**
 * Merges the frames that a connection sends together, so that they are encrypted once and cost one
 * system call. Frames wait for the end of the turn if a stream has a batch for it, and otherwise
 * for a microtask.
 */

import { atTurnEnd } from '../lib/event-loop/turn-end.ts';
import type { FrameSink } from './frame-scheduler.ts';
import { HEADER_BYTES, joinFrames, type YamuxFrame } from './yamux-frames.ts';

/** Pending bytes that are sent at once. */
const MERGED_BYTES_MAX = 256 * 1024;

export class FrameMerger implements FrameSink {
  readonly #write: (bytes: Uint8Array) => void;
  #frames: YamuxFrame[] = [];
  #bytes = 0;
  /** The actions that add the streams' batches at the end of this turn. */
  #batches: (() => void)[] = [];
  /** True while the caller is about to flush, so that no microtask is needed. */
  #isCollecting = false;

  constructor(write: (bytes: Uint8Array) => void) {
    this.#write = write;
  }

  send(frame: YamuxFrame): void {
    const isFlushDue = this.#bytes > 0 || this.#isCollecting || this.#batches.length > 0;
    if (!isFlushDue) queueMicrotask(() => this.flush());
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

  /** Calls `addBatch` at the end of the turn, and writes its frames with those of other streams. */
  addAtTurnEnd(addBatch: () => void): void {
    if (this.#batches.push(addBatch) === 1) atTurnEnd(this.#endTurn);
  }

  /** Runs `action`, and writes the frames that it sends, unless they can wait for a batch. */
  collect(action: () => void): void {
    this.#isCollecting = true;
    try {
      action();
    } finally {
      this.#isCollecting = false;
      if (this.#batches.length === 0) this.flush();
    }
  }

  readonly #endTurn = (): void => {
    const batches = this.#batches;
    this.#batches = [];
    this.#isCollecting = true;
    for (const addBatch of batches) addBatch();
    this.#isCollecting = false;
    this.flush();
  };
}
