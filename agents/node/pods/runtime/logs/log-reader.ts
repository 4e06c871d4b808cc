/**
 * Reads a container's log files with backpressure, holding one block at most. Following continues
 * across rotations, where Docker's own follower loses lines.
 */

import { watch } from 'node:fs';
import { dirname } from 'node:path';
import type Docker from 'dockerode';
import type { LogOptions } from '../../../../../src/contracts/container-streams.ts';
import { confirmExit } from '../docker/confirm-exit.ts';
import { EntryText } from './log-entries.ts';
import {
  closeLogFiles,
  type LogFile,
  openLogFiles,
  openNextLogFile,
  tailStart,
} from './log-files.ts';

export type ReadLogOptions = {
  readonly sinceMs?: number;
  readonly timestamps?: boolean;
  readonly tailLines?: number;
  readonly limitBytes?: number;
  /** Resolves when the container has exited; a rejection fails the log. Absent: do not follow. */
  readonly ended?: Promise<void>;
};

const BLOCK_BYTES = 64 * 1024;
const NEWLINE = 0x0a;
/** Longer entries are corrupt, and dropped. */
const ENTRY_BYTES_MAX = 1024 * 1024;

/** The text of the log whose newest file is `path`. Files are open until the reader returns, or the signal fires. */
export async function readLog(
  path: string,
  options: ReadLogOptions,
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  const changes = options.ended === undefined ? undefined : new Changes(dirname(path), signal);
  const reader = new Reader(path, options, changes);
  // Close on abort too, because an abandoned generator never runs its finally block.
  signal.addEventListener('abort', () => void reader.close(), { once: true });
  try {
    await reader.open();
  } catch (error) {
    await reader.close();
    throw error;
  }
  return truncate(reader.text(), options.limitBytes);
}

class Reader {
  readonly #path: string;
  readonly #options: ReadLogOptions;
  readonly #changes: Changes | undefined;
  readonly #text: EntryText;
  #files: LogFile[] = [];
  #offset = 0;
  /** An incomplete last entry. */
  #rest = Buffer.alloc(0);
  #ended: boolean;
  #closed = false;
  #failure: Error | undefined;

  constructor(path: string, options: ReadLogOptions, changes: Changes | undefined) {
    this.#path = path;
    this.#options = options;
    this.#changes = changes;
    this.#text = new EntryText(options);
    this.#ended = options.ended === undefined;
    const end = () => {
      this.#ended = true;
      changes?.notify();
    };
    options.ended?.then(end, (error: Error) => {
      this.#failure = error;
      end();
    });
  }

  async open(): Promise<void> {
    const { tailLines } = this.#options;
    this.#files = await openLogFiles(this.#path);
    if (tailLines === undefined) return;
    const { file, offset } = await tailStart(this.#files, tailLines);
    await closeLogFiles(this.#files.splice(0, file));
    this.#offset = offset;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#changes?.close();
    await closeLogFiles(this.#files.splice(0));
  }

  async *text(): AsyncGenerator<Uint8Array> {
    try {
      while (!this.#closed) {
        // Captured before reading, so that a concurrent write or exit causes another round.
        const [seen, ended] = [this.#changes?.count ?? 0, this.#ended];
        // A container that has written nothing yet has no file.
        if (this.#files.length === 0) this.#files = await openLogFiles(this.#path);
        yield* this.#toEnd();
        if (await this.#hasNextFile()) {
          // A rotated file is complete: read the rest.
          yield* this.#toEnd();
          this.#leaveFile();
        } else if (ended) break;
        else await this.#changes?.after(seen);
      }
      if (this.#failure !== undefined && !this.#closed) throw this.#failure;
    } finally {
      await this.close();
    }
  }

  /** Opens the file after the current one, if there is one by now. */
  async #hasNextFile(): Promise<boolean> {
    const [current, next] = this.#files;
    if (next !== undefined) return true;
    if (current === undefined || this.#options.ended === undefined) return false;
    const found = await openNextLogFile(this.#path, current);
    if (found !== undefined) this.#files.push(found);
    return found !== undefined;
  }

  #leaveFile(): void {
    void closeLogFiles(this.#files.splice(0, 1));
    this.#offset = 0;
    this.#rest = Buffer.alloc(0);
  }

  /** Reads the current file to its end. */
  async *#toEnd(): AsyncGenerator<Uint8Array> {
    const [file] = this.#files;
    if (file === undefined) return;
    const follows = this.#options.ended !== undefined;
    for (;;) {
      // Unless following, stop at the size that the file had when it was opened. A log that grows
      // as fast as it is read would otherwise never end.
      const room = follows ? BLOCK_BYTES : Math.min(BLOCK_BYTES, file.sizeBytes - this.#offset);
      if (room <= 0) return;
      const block = Buffer.allocUnsafe(room);
      const { bytesRead } = await file.handle.read(block, 0, room, this.#offset);
      if (bytesRead === 0) return;
      this.#offset += bytesRead;
      const text = this.#take(block.subarray(0, bytesRead));
      if (text !== '') yield Buffer.from(text);
    }
  }

  #take(block: Buffer): string {
    const bytes = this.#rest.length === 0 ? block : Buffer.concat([this.#rest, block]);
    const end = bytes.lastIndexOf(NEWLINE) + 1;
    // Copied, so that the block can be freed.
    this.#rest = Buffer.from(bytes.subarray(end));
    if (this.#rest.length > ENTRY_BYTES_MAX) this.#rest = Buffer.alloc(0);
    let text = '';
    for (const raw of bytes.toString('utf8', 0, end).split('\n')) {
      if (raw !== '') text += this.#text.of(raw);
    }
    return text;
  }
}

/** Counts the changes in a directory, and waits for the next one. */
class Changes {
  count = 0;
  #wake: () => void = () => {};
  readonly #watcher: ReturnType<typeof watch>;

  constructor(directory: string, signal: AbortSignal) {
    this.#watcher = watch(directory, { signal }, () => this.notify());
    // The directory is removed with the container, whose exit is reported separately.
    this.#watcher.on('error', () => {});
  }

  notify(): void {
    this.count++;
    this.#wake();
  }

  /** Resolves when there were changes since `count` was `seen`. */
  after(seen: number): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      if (this.count !== seen) resolve();
    });
  }

  close(): void {
    this.#watcher.close();
    this.notify();
  }
}

async function* truncate(
  source: AsyncIterable<Uint8Array>,
  limitBytes = Number.POSITIVE_INFINITY,
): AsyncGenerator<Uint8Array> {
  let left = limitBytes;
  for await (const chunk of source) {
    yield chunk.length > left ? chunk.subarray(0, left) : chunk;
    left -= chunk.length;
    if (left <= 0) return;
  }
}

/**
 * The container's stdout and stderr in the order written. Docker provides the path and the exit;
 * the files are read directly.
 */
export async function dockerLogs(
  docker: Docker,
  id: string,
  options: Omit<LogOptions, 'previous'>,
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  const container = docker.getContainer(id);
  const { LogPath } = await container.inspect({ abortSignal: signal });
  if (!LogPath) throw new Error('the container has no log file');
  const { follow = false, sinceTime, sinceSeconds } = options;
  const sinceMs =
    sinceTime === undefined
      ? sinceSeconds && Math.max(0, Date.now() - sinceSeconds * 1000)
      : Date.parse(sinceTime);
  const ended = follow ? endOf(container, signal) : undefined;
  // The reader reports the failure, but there is none if the log cannot be opened.
  ended?.catch(() => {});
  return readLog(
    LogPath,
    {
      ...(options as Pick<ReadLogOptions, 'timestamps' | 'tailLines' | 'limitBytes'>),
      ...(sinceMs ? { sinceMs } : {}),
      ...(ended ? { ended } : {}),
    },
    signal,
  );
}

/**
 * Resolves when the container has exited. The log is complete by then: Docker closes it before it
 * reports the exit. Rejects if the daemon is lost first.
 */
async function endOf(container: Docker.Container, signal: AbortSignal): Promise<void> {
  await container.wait({ abortSignal: signal }).catch(() => {});
  if (!signal.aborted) await confirmExit(container);
}
