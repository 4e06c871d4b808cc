/**
 * Free space on the disk of the log. A log that cannot be written ends the process, so new objects
 * are refused while there is still room for pending writes, for the log's next segments, and for
 * deletions.
 */

import { statfs } from 'node:fs/promises';
import type { Timer } from '../lib/clock.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { type AfterWriteComponents, afterWrite } from '../store/after-write.ts';
import type { Growth, WriteGate } from '../store/write-gate.ts';

export type FreeSpaceComponents = AfterWriteComponents & {
  readonly log: Logger;
  /** Returns the free bytes for unprivileged users on the disk of `directory`. Default: statfs. */
  readonly freeBytes?: (directory: string) => Promise<number>;
};

export type FreeSpaceOptions = {
  readonly directory: string;
  /** Free bytes below which new objects are refused; 0: never refuse. */
  readonly reserveBytes: number;
  /** Called when a shortage begins or ends. */
  readonly onChange?: () => void;
};

/** Free space that is below the reserve. */
export type DiskShortage = { readonly freeMib: number; readonly reserveMib: number };

/**
 * Interval of the checks while the store is being written, and the longest interval while it is
 * idle.
 */
const INTERVAL_MS = { written: 2_000, idle: 30_000 };
/** Other programs may fill the disk this fast, so a disk that is nearly full is checked often. */
const FILL_BYTES_PER_MS = 100_000;
/** Interval of reminders during a shortage. */
const REMIND_MS = 60_000;

/** Checks the disk of one directory. */
export class FreeSpace implements WriteGate {
  readonly #components: FreeSpaceComponents;
  readonly #options: FreeSpaceOptions;
  #timer: Timer | undefined;
  #freeBytes = Number.POSITIVE_INFINITY;
  #toldMs = Number.NEGATIVE_INFINITY;
  #stopped = false;

  constructor(components: FreeSpaceComponents, options: FreeSpaceOptions) {
    this.#components = components;
    this.#options = options;
  }

  /** Checks once, and then regularly until `stop`. */
  async start(): Promise<void> {
    await this.#measure();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /** Result of the last check; Infinity before the first. */
  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** Undefined while there is enough room. */
  shortage(): DiskShortage | undefined {
    const { reserveBytes } = this.#options;
    if (this.#freeBytes >= reserveBytes) return undefined;
    return { freeMib: mib(this.#freeBytes), reserveMib: mib(reserveBytes) };
  }

  /** Returns why new objects are refused, or undefined while there is enough room. */
  problem(): string | undefined {
    const shortage = this.shortage();
    if (shortage === undefined) return undefined;
    const { directory } = this.#options;
    const { freeMib, reserveMib } = shortage;
    return `the disk of ${directory} has ${freeMib} MiB left, and ${reserveMib} are kept in reserve (setting diskReserveMib); free some room: until then this node accepts only deletions and updates that do not grow`;
  }

  refuse({ bytes, need }: Pick<Growth, 'bytes' | 'need'>): SkeinError | undefined {
    if (bytes <= 0 || need !== 'ordinary') return undefined;
    const problem = this.problem();
    return problem === undefined
      ? undefined
      : new SkeinError('store-full', problem, { retryable: true });
  }

  async #measure(): Promise<void> {
    const { log, freeBytes = askKernel } = this.#components;
    try {
      const wasShort = this.shortage() !== undefined;
      this.#freeBytes = await freeBytes(this.#options.directory);
      if (wasShort !== (this.shortage() !== undefined)) this.#options.onChange?.();
      this.#report();
    } catch (error) {
      // Without a result writes are not refused; the log reports its own errors.
      log.debug({ error: messageOf(error) }, 'free disk space could not be read');
    }
    if (this.#stopped) return;
    const fullInMs = (this.#freeBytes - this.#options.reserveBytes) / FILL_BYTES_PER_MS;
    const delays = {
      earliestMs: INTERVAL_MS.written,
      latestMs: Math.min(INTERVAL_MS.idle, fullInMs),
    };
    this.#timer = afterWrite(this.#components, delays, () => void this.#measure());
  }

  #report(): void {
    const { clock, log } = this.#components;
    const problem = this.problem();
    const nowMs = clock.monotonicMs();
    if (problem === undefined) {
      this.#toldMs = Number.NEGATIVE_INFINITY;
      return;
    }
    if (nowMs - this.#toldMs < REMIND_MS) return;
    this.#toldMs = nowMs;
    log.error({}, problem);
  }
}

async function askKernel(directory: string): Promise<number> {
  const { bavail, bsize } = await statfs(directory);
  return bavail * bsize;
}

function mib(bytes: number): number {
  return Math.round(bytes / 1024 ** 2);
}
