/** Loads the archives of the folder one by one, and keeps the state of each. */

import { open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { withDeadline } from '../../../src/lib/async.ts';
import { backoffMs } from '../../../src/lib/backoff.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { WatchedFile } from '../common/folder-watch.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { addToLedger, readLedger, stampOf } from './ledger.ts';
import type { ImageFolderOptions, LoadedImages } from './ports.ts';

type Components = NodeAgentContext & {
  readonly images: LoadedImages;
  /** Takes `cause; remedy`, or undefined if no archive fails. */
  readonly report: (fault: string | undefined) => void;
};

type Fault = { readonly cause: string; readonly remedy: string };

/** One version of a file. */
type Archive = {
  readonly path: string;
  readonly stamp: string;
  readonly bytes: number;
  /** Monotonic time of the next attempt; Infinity once it is loaded. */
  dueMs: number;
  attempts: number;
  fault: Fault | undefined;
};

/** A file that changes more often is being copied. */
const QUIET_MS = 1_000;
const RUNTIME_RETRY_MS = 3_000;
const RUNTIME_DEADLINE_MS = 10_000;
const LOAD_DEADLINE_MS = 3_600_000;
/**
 * The backoff for a failed archive. Docker's errors do not distinguish a broken archive from a
 * temporary fault, so every failed archive is retried.
 */
const BACKOFF = { initialMs: 15_000, maxMs: 6 * 3_600_000 };
/**
 * Loading needs this many times the archive's size on disk, because Docker unpacks an archive
 * before it stores the layers.
 */
const COPIES = 2;
const NAMES_SHOWN_MAX = 5;
const CAUSE_CHARS_MAX = 400;
const MIB = 1024 * 1024;

export class ArchiveLoader {
  readonly #components: Components;
  readonly #options: ImageFolderOptions;
  #archives: readonly Archive[] = [];

  constructor(components: Components, options: ImageFolderOptions) {
    this.#components = components;
    this.#options = options;
  }

  /**
   * Loads the archives that are due. Returns the milliseconds until the next is due, or undefined
   * if none is waiting. Rejects only when the agent stops.
   */
  async sync(files: readonly WatchedFile[]): Promise<number | undefined> {
    const { clock, signal } = this.#components;
    this.#observe(files);
    const due = this.#archives.filter(({ dueMs }) => dueMs <= clock.monotonicMs());
    for (const archive of due.sort((a, b) => a.attempts - b.attempts)) {
      const freeBytes = await this.#freeBytes();
      if (freeBytes === undefined) return RUNTIME_RETRY_MS;
      if (await hasChanged(archive)) return 0;
      const fault = await this.#attempt(archive, freeBytes);
      signal.throwIfAborted();
      if (fault && (await hasChanged(archive))) return 0;
      this.#note(archive, fault);
      this.#report();
    }
    this.#report();
    const nextMs = Math.min(...this.#archives.map(({ dueMs }) => dueMs));
    return nextMs === Infinity ? undefined : Math.max(0, nextMs - clock.monotonicMs());
  }

  #observe(files: readonly WatchedFile[]): void {
    const before = new Map(this.#archives.map((archive) => [archive.path, archive]));
    const dueMs = this.#components.clock.monotonicMs() + QUIET_MS;
    this.#archives = files.map((file) => {
      const path = join(this.#options.directory, file.path);
      const [known, stamp] = [before.get(path), stampOf(file.stats)];
      if (known?.stamp === stamp) return known;
      return { path, stamp, bytes: file.stats.size, dueMs, attempts: 0, fault: undefined };
    });
  }

  /** Undefined while the runtime is down. */
  #freeBytes(): Promise<number | undefined> {
    const { images, clock, signal } = this.#components;
    const limits = { deadlineMs: RUNTIME_DEADLINE_MS, what: 'asking Docker', clock, signal };
    return withDeadline((inner) => images.freeBytes(inner), limits).catch(() => undefined);
  }

  #attempt(archive: Archive, freeBytes: number): Promise<Fault | undefined> {
    const { clock, signal } = this.#components;
    const work = async (inner: AbortSignal): Promise<Fault | undefined> => {
      if (await this.#pinIfPresent(archive, inner)) return undefined;
      const refusal = whyRefused(archive, freeBytes);
      if (refusal === undefined) await this.#load(archive, inner);
      return refusal;
    };
    const limits = { deadlineMs: LOAD_DEADLINE_MS, what: 'loading it', clock, signal };
    return withDeadline(work, limits).catch((error: unknown) => ({
      // Remove the name of Docker's temporary directory. It differs at each attempt, so the same
      // failure would be reported as a new one each time.
      cause: messageOf(error)
        .replaceAll(/\S*docker-import-\d+\//g, '')
        .slice(0, CAUSE_CHARS_MAX),
      remedy: 'copy the whole output of docker save there again, or delete the file',
    }));
  }

  /** True if this version was loaded before, and each of its names still refers to an image. */
  async #pinIfPresent({ path, stamp }: Archive, signal: AbortSignal): Promise<boolean> {
    const { images } = this.#components;
    const entry = (await readLedger(this.#options.ledgerPath)).find((one) => one.path === path);
    if (entry?.stamp !== stamp) return false;
    for (const { name, id } of entry.images) {
      const present = await images.idOf(name, signal);
      if (present === undefined) return false;
      if (present === id) await images.pin(name, id);
    }
    return true;
  }

  async #load({ path, stamp }: Archive, signal: AbortSignal): Promise<void> {
    const { images, log } = this.#components;
    const file = await open(path);
    const content = file.createReadStream();
    const names = await images.load(content, signal).finally(() => content.destroy());
    const loaded = [];
    for (const name of names) loaded.push({ name, id: (await images.idOf(name, signal)) ?? '' });
    await addToLedger(this.#options.ledgerPath, { path, stamp, images: loaded }).catch(
      (error: unknown) =>
        log.warn({ path, error: messageOf(error) }, 'the next start will read this archive again'),
    );
    log.info({ path, images: names }, 'loaded an image archive');
  }

  #note(archive: Archive, fault: Fault | undefined): void {
    const { clock, log } = this.#components;
    const delayMs = backoffMs(archive.attempts++, BACKOFF);
    archive.fault = fault;
    archive.dueMs = fault ? clock.monotonicMs() + delayMs : Infinity;
    if (fault) log.warn({ path: archive.path, ...fault }, 'an image archive is not loaded');
  }

  #report(): void {
    const { report } = this.#components;
    const [first, ...others] = this.#archives.filter(({ fault }) => fault);
    if (first?.fault) {
      const shown = others.slice(0, NAMES_SHOWN_MAX).map(({ path }) => path);
      const more = others.length > 0 ? ` (nor ${others.length} more: ${shown.join(', ')})` : '';
      report(`${first.path} is not loaded${more}: ${first.fault.cause}; ${first.fault.remedy}`);
    } else if (this.#archives.every(({ attempts }) => attempts > 0)) report(undefined);
  }
}

function whyRefused({ path, bytes }: Archive, freeBytes: number): Fault | undefined {
  if (/\.lz4$/i.test(path)) {
    return { cause: 'Docker does not read lz4', remedy: 'unpack it with lz4 -d --rm' };
  }
  if (/\.txt$/i.test(path)) {
    const remedy = 'replace it with the output of docker save, or delete it';
    return { cause: 'lists of images to pull are not supported', remedy };
  }
  if (freeBytes >= COPIES * bytes) return undefined;
  const cause = `it needs at least ${Math.ceil((COPIES * bytes) / MIB)} MiB on Docker's disk`;
  return { cause, remedy: 'free some space, then touch the file' };
}

async function hasChanged({ path, stamp }: Archive): Promise<boolean> {
  return (await stat(path).then(stampOf, () => undefined)) !== stamp;
}
