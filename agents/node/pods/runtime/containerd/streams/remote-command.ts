/** One connection to containerd's streaming server: the streams of an exec or an attach. */

import type { ExecExit, ExecOutput } from '../../../../../../src/contracts/container-streams.ts';
import type { SpdyClient, SpdyWriter } from '../../../../../../src/lib/spdy/client.ts';
import { exitOf } from './exit-status.ts';
import { connectToStreamServer } from './stream-server.ts';

/** As in CRI's request: containerd waits for exactly these streams. */
export type StreamChoice = {
  readonly stdin: boolean;
  readonly stdout: boolean;
  readonly stderr: boolean;
  readonly tty: boolean;
};

/** Unread output above which the connection is paused. */
const UNREAD_BYTES_HIGH = 256 * 1024;
/** More than the pipes and the TCP buffers between a command and this process hold. */
const REST_BYTES_MAX = 16 * 1024 * 1024;
/** Output that is read and dropped for a command whose client has left. Then the connection is cut. */
const DISCARDED_BYTES_MAX = 64 * 1024 * 1024;
const STATUS_BYTES_MAX = 64 * 1024;

export class RemoteCommand {
  /** Resolves when the connection has ended; output may be unread then. Never rejects. */
  readonly exit: Promise<ExecExit>;
  readonly #client: SpdyClient;
  #stdin: SpdyWriter | undefined;
  #sizes: SpdyWriter | undefined;
  #status = Buffer.alloc(0);
  #unread: ExecOutput[] = [];
  #unreadBytes = 0;
  #unreadBytesHigh = UNREAD_BYTES_HIGH;
  /** Undefined while the output has a reader. */
  #discardedBytes: number | undefined;
  #hasEnded = false;
  #hasOutput = false;
  #change = Promise.withResolvers<void>();

  /** `wanted` selects the output that is passed on. containerd starts once all streams are open. */
  static async open(
    url: string,
    streams: { readonly requested: StreamChoice; readonly wanted: StreamChoice },
    signal: AbortSignal,
  ): Promise<RemoteCommand> {
    const client = await connectToStreamServer(url, signal);
    const command = new RemoteCommand(client);
    const abort = () => client.abort();
    signal.addEventListener('abort', abort, { once: true });
    try {
      signal.throwIfAborted();
      await command.#openStreams(streams.requested, streams.wanted, () =>
        signal.removeEventListener('abort', abort),
      );
      return command;
    } catch (error) {
      signal.removeEventListener('abort', abort);
      abort();
      throw error;
    }
  }

  private constructor(client: SpdyClient) {
    this.#client = client;
    this.exit = client.closed.then(() => {
      this.#hasEnded = true;
      this.#changed();
      return exitOf(this.#status.toString());
    });
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  get hasAnswered(): boolean {
    return this.#hasOutput || this.#hasEnded;
  }

  async *output(): AsyncGenerator<ExecOutput, void, undefined> {
    for (;;) {
      const next = this.#unread.shift();
      if (next !== undefined) {
        this.#unreadBytes -= next.data.length;
        this.#changed();
        yield next;
      } else if (this.#hasEnded || this.#discardedBytes !== undefined) return;
      else await this.#change.promise;
    }
  }

  /** Input for a process that has none is dropped. */
  async writeStdin(data: Uint8Array): Promise<void> {
    await this.#stdin?.write(data);
  }

  closeStdin(): void {
    this.#stdin?.end();
    this.#stdin = undefined;
  }

  resize(columns: number, rows: number): void {
    // Best effort: a terminal that is gone needs no size.
    this.#sizes
      ?.write(Buffer.from(JSON.stringify({ Width: columns, Height: rows })))
      .catch(() => {});
  }

  /**
   * Reads the remaining output without waiting for its reader. Call it when the process has exited:
   * containerd then closes its socket, and the kernel soon drops what a closed socket has not sent.
   */
  readRest(): void {
    this.#unreadBytesHigh = REST_BYTES_MAX;
    this.#changed();
  }

  /** Ends the output, but keeps the connection open, and drops what arrives on it. */
  discardOutput(): void {
    this.#discardedBytes ??= 0;
    this.#unread = [];
    this.#unreadBytes = 0;
    this.#client.unref();
    this.#changed();
  }

  cut(): void {
    this.discardOutput();
    this.#client.abort();
  }

  /** After `beforeLast` the process may start at any moment, so the caller must get the command. */
  async #openStreams(
    requested: StreamChoice,
    wanted: StreamChoice,
    beforeLast: () => void,
  ): Promise<void> {
    const typed = (type: string) => new Map([['streamtype', type]]);
    if (requested.stdin) this.#stdin = await this.#client.open(typed('stdin'));
    if (requested.tty) this.#sizes = await this.#client.open(typed('resize'));
    for (const channel of ['stdout', 'stderr'] as const) {
      if (!requested[channel]) continue;
      const receive = (data: Buffer) => this.#receive({ channel, data });
      await this.#client.open(typed(channel), wanted[channel] ? receive : undefined);
    }
    beforeLast();
    await this.#client.open(typed('error'), (data) => {
      this.#status = Buffer.concat([this.#status, data]).subarray(0, STATUS_BYTES_MAX);
    });
  }

  async #receive(output: ExecOutput): Promise<void> {
    this.#hasOutput = true;
    if (this.#discardedBytes !== undefined) {
      this.#discardedBytes += output.data.length;
      if (this.#discardedBytes > DISCARDED_BYTES_MAX) this.#client.abort();
      return;
    }
    this.#unread.push(output);
    this.#unreadBytes += output.data.length;
    this.#changed();
    while (this.#unreadBytes > this.#unreadBytesHigh) await this.#change.promise;
  }

  #changed(): void {
    this.#change.resolve();
    this.#change = Promise.withResolvers();
  }
}
