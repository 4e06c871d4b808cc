/**
 * The audit log as a file, with one event per line. One write runs at a time, on the thread pool: a
 * hanging disk occupies one thread and fills the queue, after which events are dropped and counted.
 */

import { write as writeCallback } from 'node:fs';
import { type FileHandle, mkdir, open, readdir, rename, unlink } from 'node:fs/promises';
import { basename, dirname, extname, join } from 'node:path';
import { promisify } from 'node:util';
import { withDeadline } from '../../lib/async.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { exists, ifMissing } from '../../lib/missing-files.ts';
import type { AuditSink } from './audit-log.ts';
import { EventQueue } from './event-queue.ts';

export type LogFileOptions = {
  /** Absolute, or `-` for standard output, which is not rotated. */
  readonly path: string;
  /** Size at which the file is rotated. */
  readonly fileBytesMax: number;
  /** Maximum of rotated files; 0: unlimited. */
  readonly backupsMax: number;
  /** Maximum age of rotated files; 0: unlimited. */
  readonly ageDaysMax: number;
  /** Default QUEUE_BYTES_MAX. */
  readonly queueBytesMax?: number;
};

export type LogFileComponents = {
  readonly clock: Clock;
  readonly log: Logger;
  /** Called with the number of lost events. */
  readonly onLost: (events: number) => void;
  /** Writes to an open file. Default: the system's write. */
  readonly write?: (fd: number, bytes: Buffer) => Promise<number>;
};

const STANDARD_OUTPUT = 1;
const DAY_MS = 86_400_000;
/** While the node's time is in doubt, the check of the backups' age is put off by this time. */
const DOUBT_CHECK_MS = 60_000;
/**
 * Maximum of events in one write: a slow disk gets a few large writes instead of many small ones.
 */
const WRITE_EVENTS_MAX = 1_000;
const WRITE_BYTES_MAX = 1024 * 1024;
const writeFd = promisify(writeCallback);
const systemWrite = async (fd: number, bytes: Buffer) => (await writeFd(fd, bytes)).bytesWritten;

/**
 * Opens the file, so that an unwritable path is detected at the start. Rejects with the system's
 * error.
 */
export async function openLogFile(
  components: LogFileComponents,
  options: LogFileOptions,
): Promise<AuditSink> {
  const sink = new LogFile(components, options);
  await sink.open();
  return sink;
}

class LogFile implements AuditSink {
  readonly #components: LogFileComponents;
  readonly #options: LogFileOptions;
  readonly #queue: EventQueue;
  #file: FileHandle | undefined;
  #size = 0;
  #writing: Promise<void> | undefined;
  #isFailing = false;
  #laterPrune: Timer | undefined;

  constructor(components: LogFileComponents, options: LogFileOptions) {
    this.#components = components;
    this.#options = options;
    this.#queue = new EventQueue(options.queueBytesMax);
  }

  async open(): Promise<void> {
    const { path } = this.#options;
    if (path === '-') return;
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    // Other users of the machine must not read the audit log.
    this.#file = await open(path, 'a', 0o600);
    this.#size = (await this.#file.stat()).size;
    await this.#prune();
  }

  take(event: string): void {
    if (!this.#queue.push(`${event}\n`)) this.#components.onLost(1);
    this.#writing ??= this.#writeAll();
  }

  async close(graceMs: number): Promise<void> {
    const { clock, onLost } = this.#components;
    const writing = this.#writing ?? Promise.resolve();
    await withDeadline(() => writing, { clock, deadlineMs: graceMs, what: 'the audit log' }).catch(
      () => onLost(this.#queue.length),
    );
    this.#laterPrune?.cancel();
    if (this.#queue.length === 0) await this.#file?.close();
  }

  async #writeAll(): Promise<void> {
    // Events of the same turn share one write.
    await undefined;
    while (this.#queue.length > 0) await this.#writeSome();
    this.#writing = undefined;
  }

  async #writeSome(): Promise<void> {
    const { events, bytes } = this.#queue.take(WRITE_EVENTS_MAX, WRITE_BYTES_MAX);
    const { path, fileBytesMax } = this.#options;
    const { onLost, log } = this.#components;
    try {
      if (this.#size > 0 && this.#size + bytes > fileBytesMax) await this.#rotate();
      await this.#write(Buffer.from(events.join('')));
      this.#isFailing = false;
    } catch (error) {
      onLost(events.length);
      // Logged once per failure, not once per event.
      const text = 'audit events are lost: the log cannot be written';
      if (!this.#isFailing) log.error({ path, error: messageOf(error) }, text);
      this.#isFailing = true;
    }
  }

  async #write(bytes: Buffer): Promise<void> {
    const { write = systemWrite } = this.#components;
    const { path } = this.#options;
    if (path !== '-') this.#file ??= await open(path, 'a', 0o600);
    const fd = this.#file?.fd ?? STANDARD_OUTPUT;
    for (let rest = bytes; rest.length > 0; ) {
      const written = await write(fd, rest);
      if (path !== '-') this.#size += written;
      rest = rest.subarray(written);
    }
  }

  /**
   * Renames the file to a backup whose name has the current time. If that name is taken, the next
   * free millisecond is used.
   */
  async #rotate(): Promise<void> {
    const { path } = this.#options;
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
    let stampMs = this.#components.clock.nowMs();
    while (await exists(backupOf(path, stampMs))) stampMs += 1;
    // An administrator or logrotate may have removed the file.
    await rename(path, backupOf(path, stampMs)).catch(ifMissing(undefined));
    this.#size = 0;
    await this.#prune();
  }

  async #prune(): Promise<void> {
    const { path } = this.#options;
    const { clock, log } = this.#components;
    const names = await readdir(dirname(path));
    const ageDaysMax = clock.isInDoubt?.() ? 0 : this.#options.ageDaysMax;
    if (ageDaysMax !== this.#options.ageDaysMax) this.#pruneLater();
    for (const name of outdated(names, { ...this.#options, ageDaysMax }, clock.nowMs())) {
      await unlink(join(dirname(path), name)).catch((error: unknown) => {
        log.warn({ name, error: messageOf(error) }, 'an old audit log stays');
      });
    }
  }

  #pruneLater(): void {
    const { clock, log } = this.#components;
    this.#laterPrune?.cancel();
    this.#laterPrune = clock.after(DOUBT_CHECK_MS, () => {
      this.#prune().catch((error: unknown) => {
        log.warn({ error: messageOf(error) }, 'old audit logs stay');
      });
    });
  }
}

/** `audit.log` is renamed to `audit-2026-01-31T10-00-00.000.log`. */
function backupOf(path: string, nowMs: number): string {
  const extension = extname(path);
  const stamp = new Date(nowMs).toISOString().slice(0, -1).replaceAll(':', '-');
  return `${path.slice(0, path.length - extension.length)}-${stamp}${extension}`;
}

const STAMP = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}$/;

/** The rotated files of a directory that exceed the limits. Pure. */
export function outdated(
  names: readonly string[],
  { path, backupsMax, ageDaysMax }: Pick<LogFileOptions, 'path' | 'backupsMax' | 'ageDaysMax'>,
  nowMs: number,
): string[] {
  const extension = extname(path);
  const start = `${basename(path, extension)}-`;
  const stampOf = (name: string) => name.slice(start.length, name.length - extension.length);
  const backups = names
    .filter((name) => name.startsWith(start) && name.endsWith(extension))
    .filter((name) => STAMP.test(stampOf(name)))
    .sort()
    .reverse();
  const timeOf = (name: string) => {
    const [date = '', time = ''] = stampOf(name).split('T');
    return Date.parse(`${date}T${time.replaceAll('-', ':')}Z`);
  };
  return backups.filter(
    (name, index) =>
      (backupsMax > 0 && index >= backupsMax) ||
      (ageDaysMax > 0 && nowMs - timeOf(name) > ageDaysMax * DAY_MS),
  );
}
