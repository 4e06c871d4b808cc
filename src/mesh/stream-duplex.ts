/** A stream of the mesh as a stream of bytes, for code that expects a socket. */

import { Duplex } from 'node:stream';
import type { MeshStream } from './types.ts';

/** A longer write is split, so that it fits any protocol and other streams get their turn. */
const FRAME_BYTES_MAX = 64 * 1024;

/**
 * Wraps `stream` in a Duplex whose writes become frames. Destroying the Duplex resets the stream,
 * unless writing has finished and there is no error.
 */
export function duplexOf(stream: MeshStream): Duplex {
  const frames = stream.frames[Symbol.asyncIterator]();
  const readFrame = async (): Promise<Uint8Array | null> => {
    for (;;) {
      const { done, value } = await frames.next();
      // Skip empty frames: after an empty chunk is pushed, Node.js does not call `read` again.
      if (done || value.length > 0) return done ? null : value;
    }
  };
  const drain = async () => {
    while ((await readFrame()) !== null);
  };
  const send = async (chunk: Buffer) => {
    for (let at = 0; at < chunk.length; at += FRAME_BYTES_MAX) {
      await stream.send(chunk.subarray(at, at + FRAME_BYTES_MAX));
    }
  };
  return new Duplex({
    read() {
      readFrame().then(
        (frame) => this.push(frame),
        (error: Error) => this.destroy(error),
      );
    },
    write: (chunk: Buffer, _, done) => void send(chunk).then(() => done(), done),
    final: (done) => void stream.closeWrite().then(() => done(), done),
    destroy(error, done) {
      // After a clean end, drain instead of resetting. A reset would discard the data that the
      // other side has not read yet.
      if (this.writableFinished && error === null) drain().catch(() => {});
      else stream.abort();
      done(error);
    },
  });
}
