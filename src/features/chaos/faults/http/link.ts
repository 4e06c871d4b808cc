/** One side of a proxied connection: a socket that is read and written with promises. */

import { once } from 'node:events';
import type { Socket } from 'node:net';

const EMPTY: Buffer = Buffer.alloc(0);

/** Methods reject when the socket fails or is destroyed. Only one caller may read at a time. */
export class Link {
  readonly socket: Socket;
  readonly #chunks: AsyncIterator<Buffer>;
  readonly #closed = new AbortController();
  #buffered = EMPTY;
  #filling: Promise<boolean> | undefined;

  constructor(socket: Socket) {
    this.socket = socket.on('error', () => {}).once('close', () => this.#closed.abort());
    this.#chunks = socket.iterator({ destroyOnReturn: false });
  }

  /**
   * Waits for bytes without consuming them. Returns false at the end of the input. May be called
   * while another read is in progress.
   */
  hasMore(): Promise<boolean> {
    return this.#buffered.length > 0 ? Promise.resolve(true) : this.#fill();
  }

  /** Reads what has arrived, at most `bytesMax`. Undefined at the end of the input. */
  async read(bytesMax = Infinity): Promise<Buffer | undefined> {
    return (await this.hasMore()) ? this.#take(bytesMax) : undefined;
  }

  /**
   * Reads Latin-1 text up to the end of the first match of `end`. Consumes nothing and returns
   * undefined if there is no match within `bytesMax` or before the input ends, or if
   * `isWorthWaiting` returns false for the text so far.
   */
  async readThrough(
    end: RegExp,
    bytesMax: number,
    isWorthWaiting: (start: string) => boolean = () => true,
  ): Promise<string | undefined> {
    if (!(await this.hasMore())) return undefined;
    do {
      const start = this.#buffered.toString('latin1', 0, bytesMax);
      const match = end.exec(start);
      if (match !== null) return this.#take(match.index + match[0].length).toString('latin1');
      if (start.length === bytesMax || !isWorthWaiting(start)) return undefined;
    } while (await this.#fill());
    return undefined;
  }

  /** Puts back what `readThrough` has returned. */
  unread(text: string): void {
    this.#buffered = Buffer.concat([Buffer.from(text, 'latin1'), this.#buffered]);
  }

  /** Writes, and resolves when the socket can take more. Writes in one tick are sent together. */
  async write(bytes: Buffer): Promise<void> {
    const { socket } = this;
    socket.cork();
    process.nextTick(() => socket.uncork());
    if (!socket.write(bytes)) await once(socket, 'drain', { signal: this.#closed.signal });
  }

  /** Copies the rest of the input to `other`, then closes the sending side of `other`. */
  async copyTo(other: Link): Promise<void> {
    for (let bytes = await this.read(); bytes; bytes = await this.read()) await other.write(bytes);
    other.socket.end();
  }

  /** Closes with a TCP reset, or just destroys the socket if its state does not allow a reset. */
  reset(): void {
    const { socket } = this;
    if (socket.destroyed || socket.connecting || socket.writableEnded) socket.destroy();
    else socket.resetAndDestroy();
  }

  #take(bytesMax: number): Buffer {
    const bytes = this.#buffered.subarray(0, bytesMax);
    this.#buffered =
      bytes.length < this.#buffered.length ? this.#buffered.subarray(bytesMax) : EMPTY;
    return bytes;
  }

  #fill(): Promise<boolean> {
    this.#filling ??= this.#chunks.next().then(({ done, value }) => {
      if (done) return false;
      this.#buffered = this.#buffered.length > 0 ? Buffer.concat([this.#buffered, value]) : value;
      this.#filling = undefined;
      return true;
    });
    return this.#filling;
  }
}
