/**
 * The FIFOs through which the shim passes the streams of an exec. Their names,
 * `<container>.<exec>.<stream>`, are the only record of the exec, so they are made before it and
 * removed after it. The calls are synchronous: on a tmpfs that is cheaper than the thread pool.
 */

import { constants, mkdirSync, openSync, unlinkSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import type { ExecOutput } from '../../../../../../src/contracts/container-streams.ts';
import { makeFifo } from '../../../../../../src/lib/linux/fifo.ts';

export type ExecRef = { readonly containerId: string; readonly execId: string };
export type Stream = 'stdin' | ExecOutput['channel'];

/** While a returned promise is pending, no more of that channel is read. */
export type Receiver = (output: ExecOutput) => Promise<void> | undefined;

const { O_RDONLY, O_WRONLY, O_NONBLOCK } = constants;
const NAME = /^([^.]+)\.([^.]+)\.(stdin|stdout|stderr)$/;

/** The execs that the files of the directory belong to. Pure. */
export function execsNamed(names: readonly string[]): (ExecRef & { streams: Stream[] })[] {
  const execs = new Map<string, ExecRef & { streams: Stream[] }>();
  for (const name of names) {
    const [, containerId, execId, stream] = NAME.exec(name) ?? [];
    if (containerId === undefined || execId === undefined) continue;
    const streams = [...(execs.get(execId)?.streams ?? []), stream as Stream];
    execs.set(execId, { containerId, execId, streams });
  }
  return [...execs.values()];
}

export class ExecFifos {
  readonly #directory: string;
  readonly #prefix: string;
  readonly #streams: readonly Stream[];
  readonly #readers: Socket[] = [];

  constructor(directory: string, { containerId, execId }: ExecRef, streams: readonly Stream[]) {
    this.#directory = directory;
    this.#prefix = join(directory, `${containerId}.${execId}`);
    this.#streams = streams;
  }

  /** Empty for a stream that the exec does not have. */
  pathOf(stream: Stream): string {
    return this.#streams.includes(stream) ? `${this.#prefix}.${stream}` : '';
  }

  make(): void {
    mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    for (const stream of this.#streams) makeFifo(this.pathOf(stream));
  }

  /**
   * Opens the output, which the shim waits for at the start. Resolves when the shim has opened and
   * closed all of it: Linux reports no end of a FIFO that has had no writer yet.
   */
  read(receive: Receiver): Promise<unknown> {
    const channels = this.#streams.filter((stream) => stream !== 'stdin');
    const ends = channels.map((channel) => {
      const fd = openSync(this.pathOf(channel), O_RDONLY | O_NONBLOCK);
      const reader = new Socket({ fd, readable: true, writable: false });
      this.#readers.push(reader);
      reader.on('error', () => {});
      reader.on('data', (data: Buffer) => {
        const room = receive({ channel, data });
        if (room === undefined) return;
        reader.pause();
        void room.then(() => reader.resume());
      });
      return new Promise((resolve) => reader.once('close', resolve));
    });
    return Promise.all(ends);
  }

  /** Undefined while the shim has not opened the input, which it does in the background. */
  openInput(): Socket | undefined {
    try {
      const fd = openSync(this.pathOf('stdin'), O_WRONLY | O_NONBLOCK);
      // Each write gets the error too.
      return new Socket({ fd, readable: false, writable: true }).on('error', () => {});
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENXIO') return undefined;
      throw error;
    }
  }

  /** Lets the process exit although the output is open. */
  unref(): void {
    for (const reader of this.#readers) reader.unref();
  }

  stopReading(): void {
    for (const reader of this.#readers) reader.destroy();
  }

  /** Never throws. */
  remove(): void {
    this.stopReading();
    for (const stream of this.#streams) {
      try {
        unlinkSync(this.pathOf(stream));
      } catch {
        // It was never made.
      }
    }
  }
}
