/**
 * Relays a mesh stream between two threads: `relayStream` next to the real one, `RelayedStream`
 * where it is used. Each direction has a window of unread bytes, so that a slow reader slows the
 * sender down instead of filling the memory.
 */

import { type SkeinError, toOperational, toSkeinError } from '../../lib/errors.ts';
import type { ThreadCalls } from '../../lib/event-loop/thread-calls.ts';
import { StreamBase } from '../stream-base.ts';
import type { MeshStream, PeerId } from '../types.ts';

/** Unread bytes per direction at which the sender waits. */
const WINDOW_BYTES = 1024 * 1024;
/** The reader acknowledges bytes in steps of this size. */
const GRANT_BYTES = WINDOW_BYTES / 4;
/** Counted per frame in addition: an empty frame takes memory as well. */
const FRAME_WEIGHT = 64;

/** The window of one direction: unread bytes, and the senders waiting for room. */
class Window {
  #underWay = 0;
  #waiting: (() => void)[] = [];

  get hasRoom(): boolean {
    return this.#underWay < WINDOW_BYTES;
  }

  add(frame: Uint8Array): void {
    this.#underWay += frame.length + FRAME_WEIGHT;
  }

  /** Resolves when the window is opened next. */
  opened(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  taken(bytes: number): void {
    this.#underWay -= bytes;
    if (this.hasRoom) this.open();
  }

  /** Releases all waiting senders, however full the window is. */
  open(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}

/** The streams of one connection between threads, by their number. `S`: the value kept for each. */
export class StreamTable<S extends StreamEnd> {
  readonly #streams = new Map<number, S>();

  constructor(calls: ThreadCalls) {
    const of = (id: unknown) => this.#streams.get(id as number);
    calls.listen('stream.frame', ([id, frame]) => of(id)?.onFrame(frame as Uint8Array));
    calls.listen('stream.taken', ([id, bytes]) => of(id)?.onTaken(bytes as number));
    calls.listen('stream.end', ([id]) => of(id)?.onEnd());
    calls.listen('stream.abort', ([id, code, message, retryable]) => {
      of(id)?.onAbort(toSkeinError(String(code), String(message), retryable === true));
    });
    calls.listen('stream.closed', ([id]) => {
      of(id)?.onClosed();
      this.#streams.delete(id as number);
    });
  }

  add(id: number, stream: S): void {
    this.#streams.set(id, stream);
  }

  delete(id: number): void {
    this.#streams.delete(id);
  }

  /** All open streams. */
  values(): Iterable<S> {
    return this.#streams.values();
  }
}

/** Events of a stream in the other thread. */
export interface StreamEnd {
  onFrame(frame: Uint8Array): void;
  onTaken(bytes: number): void;
  /** The other side sends no more frames. */
  onEnd(): void;
  onAbort(reason: SkeinError): void;
  /** The stream has ended in both directions. */
  onClosed(): void;
}

/** Relays a real stream to the other thread, where it has the number `id`. */
export function relayStream(
  stream: MeshStream,
  id: number,
  calls: ThreadCalls,
  table: StreamTable<StreamEnd>,
): void {
  const window = new Window();
  const broken = (error: unknown) => {
    const { code, message, retryable } = toOperational(error, stream.protocol);
    calls.tell('stream.abort', id, code, message, retryable);
  };
  let untold = 0;
  const write = (frame: Uint8Array): void => {
    stream.write(frame);
    untold += frame.length + FRAME_WEIGHT;
    if (untold < GRANT_BYTES) return;
    const bytes = untold;
    untold = 0;
    stream.drained().then(() => calls.tell('stream.taken', id, bytes), broken);
  };
  table.add(id, {
    onFrame(frame) {
      try {
        write(frame);
      } catch (error) {
        broken(error);
      }
    },
    onTaken: (bytes) => window.taken(bytes),
    onEnd: () => void stream.closeWrite().catch(broken),
    onAbort: (reason) => stream.abort(reason),
    onClosed: () => {},
  });
  const onClosed = () => {
    table.delete(id);
    calls.tell('stream.closed', id);
  };
  // The stream may break while the window is full because the other thread is not reading. That
  // thread must still learn of the break, and may be waiting for it. So the window is opened, and
  // the few frames already received are sent at once.
  const { closed } = stream;
  closed.addEventListener('abort', () => window.open(), { once: true });
  const pass = async (): Promise<void> => {
    for await (const frame of stream.frames) {
      calls.tell('stream.frame', id, frame);
      window.add(frame);
      if (!window.hasRoom && !closed.aborted) await window.opened();
    }
    calls.tell('stream.end', id);
  };
  void pass()
    .catch(broken)
    .finally(() => {
      // Frames received before the end are sent before it.
      if (closed.aborted) onClosed();
      else closed.addEventListener('abort', onClosed, { once: true });
    });
}

/** The other thread's end of a relayed stream. */
export class RelayedStream extends StreamBase implements StreamEnd {
  /** The stream's number between the threads. */
  readonly id: number;
  readonly peer: PeerId;
  readonly protocol: string;
  readonly #calls: ThreadCalls;
  readonly #frameBytesMax: number;
  readonly #closed = new AbortController();
  readonly #window = new Window();
  #untold = 0;
  #writeClosed = false;

  constructor(
    calls: ThreadCalls,
    options: {
      readonly id: number;
      readonly peer: PeerId;
      readonly protocol: string;
      readonly frameBytesMax: number;
    },
  ) {
    super();
    this.#calls = calls;
    this.id = options.id;
    this.peer = options.peer;
    this.protocol = options.protocol;
    this.#frameBytesMax = options.frameBytesMax;
  }

  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  write(frame: Uint8Array): boolean {
    if (this.#writeClosed || this.#isOver) throw this.closedError();
    this.checkSize(frame, this.#frameBytesMax);
    this.#calls.tell('stream.frame', this.id, frame);
    this.#window.add(frame);
    return this.#window.hasRoom;
  }

  async drained(): Promise<void> {
    if (!this.#isOver && !this.#window.hasRoom) await this.#window.opened();
    if (this.inbox.end instanceof Error) throw this.closedError();
  }

  async closeWrite(): Promise<void> {
    if (this.#writeClosed) return;
    this.#writeClosed = true;
    this.#calls.tell('stream.end', this.id);
  }

  abort(reason?: Error): void {
    if (this.#closed.signal.aborted) return;
    const error = this.abortError(reason);
    this.#calls.tell('stream.abort', this.id, error.code, error.message, error.retryable);
    this.inbox.clear();
    this.onAbort(error);
    this.onClosed();
  }

  onFrame(frame: Uint8Array): void {
    this.inbox.push(frame);
  }

  onTaken(bytes: number): void {
    this.#window.taken(bytes);
  }

  onEnd(): void {
    this.inbox.finish('clean');
  }

  onAbort(reason: SkeinError): void {
    this.inbox.finish(reason);
    this.#window.open();
  }

  onClosed(): void {
    // Closed without an announced end: the stream broke.
    this.inbox.finish(this.closedError());
    this.#window.open();
    this.#closed.abort(this.closedError());
  }

  /**
   * Counts a frame as read, and acknowledges the read bytes to the other thread once they reach
   * GRANT_BYTES.
   */
  protected onTake(frame: Uint8Array): void {
    this.#untold += frame.length + FRAME_WEIGHT;
    if (this.#untold >= GRANT_BYTES) {
      this.#calls.tell('stream.taken', this.id, this.#untold);
      this.#untold = 0;
    }
  }

  get #isOver(): boolean {
    return this.#closed.signal.aborted || this.inbox.end instanceof Error;
  }
}
