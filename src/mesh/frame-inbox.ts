/**
 * The read half of every MeshStream: passes received frames to the stream's one reader, and keeps
 * those that arrive while nobody reads. Kept frames are delivered before the end, clean or not.
 */

export type FrameInboxComponents = {
  /** A frame is about to be given to the reader. The callback may push further frames. */
  readonly onTake: (frame: Uint8Array) => void;
  /** Aborts the stream: the callback of `receive` has thrown `reason`. */
  readonly abort: (reason: Error) => void;
};

/** How the frames end: cleanly, or with the error that the reader gets. */
export type FramesEnd = 'clean' | Error;

type Reader =
  /** One call of the iterator's `next`. */
  | {
      readonly kind: 'next';
      readonly resolve: (result: IteratorResult<Uint8Array, undefined>) => void;
      readonly reject: (error: Error) => void;
    }
  | Receiver;

/** A call of `receive`. */
type Receiver = {
  readonly kind: 'receive';
  readonly onFrame: (frame: Uint8Array) => void;
  readonly resolve: (result: undefined) => void;
  readonly reject: (error: Error) => void;
};

/** The queue drops its taken entries when there are this many. */
const TAKEN_ENTRIES_MAX = 1024;

const DONE = { done: true, value: undefined } as const;

export class FrameInbox {
  readonly frames: AsyncIterable<Uint8Array> = {
    [Symbol.asyncIterator]: () => ({ next: () => this.#next() }),
  };
  readonly #components: FrameInboxComponents;
  #queue: Uint8Array[] = [];
  #head = 0;
  #bytes = 0;
  #reader: Reader | undefined;
  /** True while a frame is being given to the reader: a frame pushed meanwhile must wait. */
  #isDelivering = false;
  #end: FramesEnd | undefined;

  constructor(components: FrameInboxComponents) {
    this.#components = components;
  }

  /** The number of unread frames. */
  get length(): number {
    return this.#queue.length - this.#head;
  }

  /** The size of the unread frames. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Undefined while more frames may arrive. */
  get end(): FramesEnd | undefined {
    return this.#end;
  }

  /** See `MeshStream.receive`. */
  receive(onFrame: (frame: Uint8Array) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#read({ kind: 'receive', onFrame, resolve, reject });
    });
  }

  /** Takes a received frame. After the end it is ignored. */
  push(frame: Uint8Array): void {
    if (this.#end !== undefined) return;
    if (this.#reader === undefined || this.#isDelivering) {
      this.#queue.push(frame);
      this.#bytes += frame.byteLength;
      return;
    }
    this.#deliver(this.#reader, frame);
    this.#serve();
  }

  /** Sets the end of the frames. Only the first call counts. */
  finish(end: FramesEnd): void {
    this.#end ??= end;
    this.#serve();
  }

  /** Drops the unread frames. */
  clear(): void {
    this.#queue = [];
    this.#head = 0;
    this.#bytes = 0;
  }

  #next(): Promise<IteratorResult<Uint8Array, undefined>> {
    return new Promise((resolve, reject) => this.#read({ kind: 'next', resolve, reject }));
  }

  #read(reader: Reader): void {
    if (this.#reader !== undefined) {
      reader.reject(new Error('frames of a stream are read by one reader at a time'));
      return;
    }
    this.#reader = reader;
    this.#serve();
  }

  /** Gives the reader the unread frames that it takes, and then the end. */
  #serve(): void {
    if (this.#isDelivering) return;
    for (let reader = this.#reader; reader !== undefined; reader = this.#reader) {
      if (this.#head < this.#queue.length) this.#deliver(reader, this.#shift());
      else if (this.#end === undefined) return;
      else {
        this.#reader = undefined;
        if (this.#end !== 'clean') reader.reject(this.#end);
        else if (reader.kind === 'next') reader.resolve(DONE);
        else reader.resolve(undefined);
      }
    }
  }

  #deliver(reader: Reader, frame: Uint8Array): void {
    this.#isDelivering = true;
    try {
      this.#components.onTake(frame);
      if (reader.kind === 'receive') this.#call(reader, frame);
      else {
        this.#reader = undefined;
        reader.resolve({ done: false, value: frame });
      }
    } finally {
      this.#isDelivering = false;
    }
  }

  #call(receiver: Receiver, frame: Uint8Array): void {
    try {
      receiver.onFrame(frame);
    } catch (thrown) {
      const error = thrown instanceof Error ? thrown : new Error(String(thrown));
      this.#reader = undefined;
      receiver.reject(error);
      this.#components.abort(error);
    }
  }

  #shift(): Uint8Array {
    const frame = this.#queue[this.#head++] as Uint8Array;
    this.#bytes -= frame.byteLength;
    if (this.#head === this.#queue.length || this.#head > TAKEN_ENTRIES_MAX) {
      this.#queue = this.#queue.slice(this.#head);
      this.#head = 0;
    }
    return frame;
  }
}
