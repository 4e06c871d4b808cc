/** What all kinds of MeshStream share: `send` on top of `write`, and both ways to read. */

import { SkeinError } from '../lib/errors.ts';
import { FrameInbox } from './frame-inbox.ts';
import type { MeshStream } from './types.ts';

const TAKEN: Promise<void> = Promise.resolve();

export abstract class StreamBase implements MeshStream {
  abstract readonly peer: string;
  abstract readonly protocol: string;
  abstract readonly closed: AbortSignal;
  /** The subclass pushes the received frames, and sets their end. */
  protected readonly inbox = new FrameInbox({
    onTake: (frame) => this.onTake(frame),
    abort: (reason) => this.abort(reason),
  });
  readonly frames = this.inbox.frames;

  abstract write(frame: Uint8Array): boolean;
  abstract drained(): Promise<void>;
  abstract closeWrite(): Promise<void>;
  abstract abort(reason?: Error): void;
  /** The reader is about to get `frame`, which makes room for the sender. */
  protected abstract onTake(frame: Uint8Array): void;

  send(frame: Uint8Array): Promise<void> {
    try {
      return this.write(frame) ? TAKEN : this.drained();
    } catch (error) {
      return Promise.reject(error);
    }
  }

  receive(onFrame: (frame: Uint8Array) => void): Promise<void> {
    return this.inbox.receive(onFrame);
  }

  /** Throws frame-too-large if `frame` has more than `bytesMax` bytes. */
  protected checkSize(frame: Uint8Array, bytesMax: number): void {
    if (frame.byteLength <= bytesMax) return;
    throw new SkeinError(
      'frame-too-large',
      `a frame of ${frame.byteLength} bytes exceeds the limit of ${bytesMax} of ${this.protocol}`,
    );
  }

  /** Returns the error for `abort(reason)`. */
  protected abortError(reason: Error | undefined): SkeinError {
    if (reason instanceof SkeinError) return reason;
    const message = reason?.message ?? `${this.protocol} was aborted`;
    return new SkeinError('stream-closed', message, { cause: reason });
  }

  /** Returns the error that broke the stream, or else one that says that it is closed. */
  protected closedError(): Error {
    const { end } = this.inbox;
    if (end instanceof Error) return end;
    return new SkeinError('stream-closed', `${this.protocol} to ${this.peer} is closed`, {
      retryable: true,
    });
  }
}
