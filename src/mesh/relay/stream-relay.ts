/**
 * Relays a mesh stream between two threads: `relayStream` next to the real one, `RelayedStream`
 * where it is used. Each direction has a window of unread bytes, so that a slow reader slows the
 * sender down instead of filling the memory.
 */

import { SkeinError, toOperational, toSkeinError } from '../../lib/errors.ts';
import type { ThreadCalls } from '../../lib/event-loop/thread-calls.ts';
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

  /** Counts a frame. Undefined: the sender need not wait. */
  add(frame: Uint8Array): Promise<void> | undefined {
    this.#underWay += frame.length + FRAME_WEIGHT;
    if (this.#underWay < WINDOW_BYTES) return undefined;
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  taken(bytes: number): void {
    this.#underWay -= bytes;
    if (this.#underWay < WINDOW_BYTES) this.open();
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
  table.add(id, {
    onFrame: (frame) => {
      const weight = frame.length + FRAME_WEIGHT;
      stream.send(frame).then(() => calls.tell('stream.taken', id, weight), broken);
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
      const room = window.add(frame);
      if (room !== undefined && !closed.aborted) await room;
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

type Reader = {
  readonly resolve: (result: IteratorResult<Uint8Array, undefined>) => void;
  readonly reject: (error: Error) => void;
};

const TAKEN: Promise<void> = Promise.resolve();
const DONE = { done: true, value: undefined } as const;

/** The other thread's end of a relayed stream. */
export class RelayedStream implements MeshStream, StreamEnd {
  /** The stream's number between the threads. */
  readonly id: number;
  readonly peer: PeerId;
  readonly protocol: string;
  readonly frames: AsyncIterable<Uint8Array>;
  readonly #calls: ThreadCalls;
  readonly #frameBytesMax: number;
  readonly #closed = new AbortController();
  readonly #window = new Window();
  #received: Uint8Array[] = [];
  #reader: Reader | undefined;
  #untold = 0;
  #writeClosed = false;
  #ending: 'clean' | SkeinError | undefined;

  constructor(
    calls: ThreadCalls,
    options: {
      readonly id: number;
      readonly peer: PeerId;
      readonly protocol: string;
      readonly frameBytesMax: number;
    },
  ) {
    this.#calls = calls;
    this.id = options.id;
    this.peer = options.peer;
    this.protocol = options.protocol;
    this.#frameBytesMax = options.frameBytesMax;
    this.frames = { [Symbol.asyncIterator]: () => ({ next: () => this.#next() }) };
  }

  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  send(frame: Uint8Array): Promise<void> {
    if (this.#writeClosed || this.#closed.signal.aborted || this.#ending instanceof SkeinError) {
      return Promise.reject(this.#error());
    }
    if (frame.length > this.#frameBytesMax) {
      const text = `a frame of ${frame.length} bytes exceeds the limit of ${this.#frameBytesMax} of ${this.protocol}`;
      return Promise.reject(new SkeinError('frame-too-large', text));
    }
    this.#calls.tell('stream.frame', this.id, frame);
    const room = this.#window.add(frame);
    if (room === undefined) return TAKEN;
    return room.then(() => {
      if (this.#ending instanceof SkeinError) throw this.#error();
    });
  }

  async closeWrite(): Promise<void> {
    if (this.#writeClosed) return;
    this.#writeClosed = true;
    this.#calls.tell('stream.end', this.id);
  }

  abort(reason?: Error): void {
    if (this.#closed.signal.aborted) return;
    const text = reason?.message ?? `${this.protocol} was aborted`;
    const error =
      reason instanceof SkeinError
        ? reason
        : new SkeinError('stream-closed', text, { cause: reason });
    this.#calls.tell('stream.abort', this.id, error.code, error.message, error.retryable);
    this.#received = [];
    this.onAbort(error);
    this.onClosed();
  }

  onFrame(frame: Uint8Array): void {
    if (this.#closed.signal.aborted) return;
    const reader = this.#reader;
    this.#reader = undefined;
    if (reader === undefined) this.#received.push(frame);
    else reader.resolve({ done: false, value: this.#take(frame) });
  }

  onTaken(bytes: number): void {
    this.#window.taken(bytes);
  }

  onEnd(): void {
    this.#finish('clean');
  }

  onAbort(reason: SkeinError): void {
    this.#finish(reason);
    this.#window.open();
  }

  onClosed(): void {
    // Closed without an announced end: the stream broke.
    this.#finish(this.#error());
    this.#window.open();
    this.#closed.abort(this.#error());
  }

  #finish(ending: 'clean' | SkeinError): void {
    this.#ending ??= ending;
    const reader = this.#reader;
    this.#reader = undefined;
    if (reader !== undefined) this.#conclude(reader);
  }

  #next(): Promise<IteratorResult<Uint8Array, undefined>> {
    return new Promise((resolve, reject) => {
      const reader = { resolve, reject };
      const frame = this.#received.shift();
      if (frame !== undefined) resolve({ done: false, value: this.#take(frame) });
      else if (this.#ending !== undefined) this.#conclude(reader);
      else if (this.#reader === undefined) this.#reader = reader;
      else reject(new Error('frames of a stream are read by one reader at a time'));
    });
  }

  #conclude({ resolve, reject }: Reader): void {
    if (this.#ending === 'clean') resolve(DONE);
    else reject(this.#error());
  }

  /**
   * Counts a frame as read, and acknowledges the read bytes to the other thread once they reach
   * GRANT_BYTES.
   */
  #take(frame: Uint8Array): Uint8Array {
    this.#untold += frame.length + FRAME_WEIGHT;
    if (this.#untold >= GRANT_BYTES) {
      this.#calls.tell('stream.taken', this.id, this.#untold);
      this.#untold = 0;
    }
    return frame;
  }

  #error(): SkeinError {
    if (this.#ending instanceof SkeinError) return this.#ending;
    return new SkeinError('stream-closed', `${this.protocol} to ${this.peer} is closed`, {
      retryable: true,
    });
  }
}
