/**
 * Reads a container's log files with backpressure, holding one block at most. Following continues
 * across rotations.
 */

import { watch } from 'node:fs';
import { dirname } from 'node:path';
import type { LogOptions } from '../../../../../src/contracts/container-streams.ts';
import { sleep } from '../../../../../src/lib/async.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { EntryText } from './entry-text.ts';
import type { LogFormat } from './log-entries.ts';
import { closeLogFiles, type LogFile, openLogFiles, openNextLogFile } from './log-files.ts';
import { formatNameOf, logFormat } from './log-formats.ts';
import { tailStart } from './log-tail.ts';

export type ReadLogOptions = {
  readonly sinceMs?: number;
  readonly timestamps?: boolean;
  readonly tailLines?: number;
  readonly limitBytes?: number;
  /** Resolves when the container has exited; a rejection fails the log. Absent: do not follow. */
  readonly ended?: Promise<void>;
};

/** How far a file has been read. `rest` is an incomplete last entry. */
type Cursor = { readonly file: LogFile; offset: number; rest: Buffer };

const BLOCK_BYTES = 64 * 1024;
/** A follower shows the pieces of an unfinished line once the log has not changed for this long. */
const PIECE_WAIT_MS = 250;
const NEWLINE = 0x0a;
/** Longer entries are corrupt, and dropped. */
const ENTRY_BYTES_MAX = 1024 * 1024;

/** Translates the options of a request. `endOf` provides `ended`, and is called only to follow. */
export function readOptionsOf(
  options: Omit<LogOptions, 'previous'>,
  endOf: () => Promise<void>,
): ReadLogOptions {
  const { follow = false, sinceTime, sinceSeconds } = options;
  const sinceMs =
    sinceTime === undefined
      ? sinceSeconds && Math.max(0, Date.now() - sinceSeconds * 1000)
      : Date.parse(sinceTime);
  const ended = follow ? endOf() : undefined;
  // The reader reports the failure, but there is none if the log cannot be opened.
  ended?.catch(() => {});
  return {
    ...(options as Pick<ReadLogOptions, 'timestamps' | 'tailLines' | 'limitBytes'>),
    ...(sinceMs ? { sinceMs } : {}),
    ...(ended ? { ended } : {}),
  };
}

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
  readonly #format: LogFormat;
  readonly #options: ReadLogOptions;
  /** Absent unless the log is followed. */
  readonly #changes: Changes | undefined;
  #text: EntryText;
  /** The file that is being read, and the later ones. */
  #cursors: Cursor[] = [];
  /** A follower keeps the previous file, so that an entry which is written very late is not lost. */
  #previous: Cursor | undefined;
  #ended: boolean;
  #closed = false;
  #failure: Error | undefined;

  constructor(path: string, options: ReadLogOptions, changes: Changes | undefined) {
    this.#path = path;
    this.#format = logFormat(formatNameOf(path));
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
    const files = await openLogFiles(this.#path);
    this.#cursors = files.map(cursorAtStart);
    if (tailLines === undefined) return;
    const { file, offset, skippedLines } = await tailStart(files, this.#format, tailLines);
    this.#text = new EntryText(this.#options, skippedLines);
    await closeCursors(this.#cursors.splice(0, file));
    if (this.#cursors[0]) this.#cursors[0].offset = offset;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#changes?.close();
    await closeCursors([this.#previous, ...this.#cursors.splice(0)]);
  }

  async *text(): AsyncGenerator<Uint8Array> {
    try {
      while (!this.#closed) {
        // Captured before reading, so that a concurrent write or exit causes another round.
        const [seen, ended] = [this.#changes?.count ?? 0, this.#ended];
        // A container that has written nothing yet has no file.
        if (this.#cursors.length === 0)
          this.#cursors = (await openLogFiles(this.#path)).map(cursorAtStart);
        yield* this.#toEnd(this.#previous);
        yield* this.#toEnd(this.#cursors[0]);
        const hasNext = await this.#hasNextFile();
        if (hasNext || ended) yield* this.#rest();
        if (hasNext) {
          this.#leaveFile();
          continue;
        }
        if (!ended && this.#text.isHolding && (await this.#changesSoon(seen))) continue;
        yield* this.#encoded(this.#text.flush());
        if (ended) break;
        await this.#changes?.after(seen);
      }
      if (this.#failure !== undefined && !this.#closed) throw this.#failure;
    } finally {
      await this.close();
    }
  }

  /**
   * The rest of a long line usually follows at once. If the pieces were sent before the line ends,
   * a line of the other stream could get between them.
   */
  async #changesSoon(seen: number): Promise<boolean> {
    await this.#changes?.after(seen, PIECE_WAIT_MS);
    return this.#changes?.count !== seen;
  }

  /** Opens the file after the current one, if there is one by now. */
  async #hasNextFile(): Promise<boolean> {
    const [current, next] = this.#cursors;
    if (next !== undefined) return true;
    if (current === undefined || this.#changes === undefined) return false;
    const found = await openNextLogFile(this.#path, current.file);
    if (found !== undefined) this.#cursors.push(cursorAtStart(found));
    return found !== undefined;
  }

  /** Reads what a followed file has got up to its rotation, or up to the container's exit. */
  async *#rest(): AsyncGenerator<Uint8Array> {
    const [cursor, next] = this.#cursors;
    if (cursor === undefined || this.#changes === undefined) return;
    const { settleMs } = this.#format;
    // The creation of the next file marks the rotation. The time is 0 if it is not stored.
    const rotatedAtMs = (await next?.file.handle.stat())?.birthtimeMs || Date.now();
    let waitMs = Math.min(settleMs, rotatedAtMs + settleMs - Date.now());
    for (;;) {
      const { offset } = cursor;
      if (waitMs > 0) await sleep(waitMs, systemClock);
      yield* this.#toEnd(cursor);
      // After a failure the container may still run, and its log never become quiet.
      if (settleMs === 0 || cursor.offset === offset || this.#failure) return;
      waitMs = settleMs;
    }
  }

  #leaveFile(): void {
    const left = this.#cursors.shift();
    const mayGrow = this.#changes !== undefined && this.#format.settleMs > 0;
    void closeCursors([mayGrow ? this.#previous : left]);
    if (mayGrow) this.#previous = left;
  }

  async *#toEnd(cursor: Cursor | undefined): AsyncGenerator<Uint8Array> {
    while (cursor !== undefined && !this.#closed) {
      const { file, offset } = cursor;
      // Unless following, stop at the size that the file had when it was opened. A log that grows
      // as fast as it is read would otherwise never end.
      const room = this.#changes ? BLOCK_BYTES : Math.min(BLOCK_BYTES, file.sizeBytes - offset);
      if (room <= 0) return;
      const block = Buffer.allocUnsafe(room);
      const { bytesRead } = await file.handle.read(block, 0, room, offset);
      if (bytesRead === 0) return;
      cursor.offset += bytesRead;
      yield* this.#encoded(this.#take(cursor, block.subarray(0, bytesRead)));
    }
  }

  #take(cursor: Cursor, block: Buffer): string {
    const bytes = cursor.rest.length === 0 ? block : Buffer.concat([cursor.rest, block]);
    const end = bytes.lastIndexOf(NEWLINE) + 1;
    // Copied, so that the block can be freed.
    cursor.rest = Buffer.from(bytes.subarray(end));
    if (cursor.rest.length > ENTRY_BYTES_MAX) cursor.rest = Buffer.alloc(0);
    let text = '';
    for (const raw of bytes.toString(this.#format.encoding, 0, end).split('\n')) {
      const entry = raw === '' ? undefined : this.#format.parse(raw);
      if (entry) text += this.#text.of(entry);
    }
    return text;
  }

  #encoded(text: string): Uint8Array[] {
    return text === '' ? [] : [Buffer.from(text, this.#format.encoding)];
  }
}

const cursorAtStart = (file: LogFile): Cursor => ({ file, offset: 0, rest: Buffer.alloc(0) });

const closeCursors = (cursors: readonly (Cursor | undefined)[]): Promise<void> =>
  closeLogFiles(cursors.flatMap((cursor) => cursor?.file ?? []));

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

  /** Resolves when there were changes since `count` was `seen`, or after `waitMs` if it is given. */
  async after(seen: number, waitMs?: number): Promise<void> {
    if (this.count !== seen) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wake = resolve;
    const timer = waitMs === undefined ? undefined : systemClock.after(waitMs, resolve);
    await promise;
    timer?.cancel();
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
