/**
 * Orders the frames of a connection, so that small messages overtake bulk data. Nothing overtakes
 * bytes that TCP has taken, so bulk data waits here, in a queue per stream, for the connection's
 * send window. The queues take turns, a slice each. A stream with little in flight does not wait.
 *
 * Only the sender takes part: the peer sees ordinary data frames and pings. Yamux's window of each
 * stream bounds its queue.
 */

import type { Clock } from '../lib/clock.ts';
import { SendWindow } from './send-window.ts';
import {
  connectionFrame,
  dataFrame,
  FLAG,
  FRAME_TYPE,
  HEADER_BYTES,
  isPlainWindowUpdate,
  type YamuxFrame,
} from './yamux-frames.ts';

/** The connection below the scheduler. */
export type FrameSink = {
  send(frame: YamuxFrame): void;
  /**
   * Ends the current encrypted message. The peer can decrypt no part of a message until its last
   * byte has arrived.
   */
  flush(): void;
};

/** A stream may have this many bytes in flight although the window is full. */
const OVERTAKING_BYTES_MAX = 4 * 1024;

export class FrameScheduler {
  readonly #sink: FrameSink;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #window: SendWindow;
  /** The waiting frames by stream, never empty, in the order of the streams' turns. */
  readonly #queues = new Map<number, YamuxFrame[]>();
  #queuedBytes = 0;

  constructor(sink: FrameSink, clock: Pick<Clock, 'monotonicMs'>) {
    this.#sink = sink;
    this.#clock = clock;
    this.#window = new SendWindow(clock.monotonicMs());
  }

  /**
   * Payload bytes in the queues. The number grows if a peer extends yamux's stream windows but
   * answers no ping.
   */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Sends a frame now or later. The data and the end of one stream keep their order. */
  send(frame: YamuxFrame): void {
    const { stream } = frame;
    if (this.#queues.has(stream) && !isPlainWindowUpdate(frame)) this.#enqueue(stream, frame);
    else if (frame.type !== FRAME_TYPE.data) this.#sink.send(frame);
    else {
      const nowMs = this.#clock.monotonicMs();
      this.#window.maybeRestart(nowMs);
      if (this.#mayPass(stream, HEADER_BYTES + frame.length))
        this.#transmit(frame, nowMs, this.#queues.size > 0);
      else {
        this.#enqueue(stream, frame);
        this.#fillWindow();
      }
    }
  }

  /** Takes the answer to a ping. Returns its round trip, or undefined if none was expected. */
  answered(pingId: number): number | undefined {
    const nowMs = this.#clock.monotonicMs();
    const rttMs = this.#window.answered(pingId, nowMs);
    if (rttMs === undefined || this.#queues.size === 0) return rttMs;
    this.ping(this.#window.maybeMeasureBase(nowMs));
    this.#fillWindow();
    return rttMs;
  }

  /** Sends all waiting frames, before the connection is closed. */
  sendAll(): void {
    for (const queue of this.#queues.values()) for (const frame of queue) this.#sink.send(frame);
    this.#queues.clear();
    this.#queuedBytes = 0;
    this.#sink.flush();
  }

  #enqueue(stream: number, frame: YamuxFrame): void {
    const queue = this.#queues.get(stream) ?? [];
    queue.push(frame);
    this.#queues.set(stream, queue);
    this.#queuedBytes += frame.payload.length;
  }

  #mayPass(stream: number, bytes: number): boolean {
    const window = this.#window;
    if (this.#queues.size === 0 ? window.fits(bytes) : window.hasRoom && bytes <= window.sliceBytes)
      return true;
    return window.inFlightOf(stream) + bytes <= OVERTAKING_BYTES_MAX;
  }

  #fillWindow(): void {
    // A stream that still has frames is deleted and set again, which moves it to the end of the
    // Map. The iterator visits such entries again, so the streams take turns.
    for (const [stream, queue] of this.#queues) {
      if (!this.#window.hasRoom) {
        this.ping(this.#window.maybeUnblock(this.#clock.monotonicMs()));
        return;
      }
      const slice = takeSlice(queue, this.#window.sliceBytes);
      this.#queues.delete(stream);
      if (queue.length > 0) this.#queues.set(stream, queue);
      for (const frame of slice) {
        this.#queuedBytes -= frame.payload.length;
        this.#transmit(frame, this.#clock.monotonicMs(), true);
      }
    }
  }

  #transmit(frame: YamuxFrame, nowMs: number, isWaiting: boolean): void {
    this.#sink.send(frame);
    this.ping(
      this.#window.sent(frame.stream, HEADER_BYTES + frame.payload.length, nowMs, isWaiting),
    );
  }

  /** Sends a ping at once, if `id` is given. */
  ping(id: number | undefined): void {
    if (id === undefined) return;
    this.#sink.send(connectionFrame(FRAME_TYPE.ping, FLAG.syn, id));
    this.#sink.flush();
  }
}

/** Removes frames with about `bytesMax` bytes from the front of `queue`, splitting the last one. */
function takeSlice(queue: YamuxFrame[], bytesMax: number): YamuxFrame[] {
  const slice: YamuxFrame[] = [];
  for (let room = bytesMax; room > 0; ) {
    const frame = queue.shift();
    if (frame === undefined) break;
    if (frame.payload.length <= room) slice.push(frame);
    else {
      const [first, rest] = splitData(frame, room);
      slice.push(first);
      queue.unshift(rest);
    }
    room -= HEADER_BYTES + frame.payload.length;
  }
  return slice;
}

/**
 * Splits a data frame after `bytes` of its payload. The frame's flags may open the stream, so they
 * stay with the first part.
 */
function splitData(frame: YamuxFrame, bytes: number): [YamuxFrame, YamuxFrame] {
  const { stream, flags, payload } = frame;
  return [
    dataFrame(stream, flags, payload.subarray(0, bytes)),
    dataFrame(stream, 0, payload.subarray(bytes)),
  ];
}
