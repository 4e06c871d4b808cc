/**
 * Blobs in transit between nodes, in files named by digest. Partial blobs are kept, so that a
 * transfer resumes, also after a restart. Unused blobs expire.
 */

import { createHash, type Hash } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { type FileHandle, mkdir, open, readdir, rename, rm, stat, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { type Clock, fromMachineMs } from '../../../src/lib/clock.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import { decompressed } from './decompressed.ts';

const DIGEST = /^sha256:[0-9a-f]{64}$/;
/** Together with the mesh's prefix byte, a chunk is 256 KiB. */
const CHUNK_BYTES = 256 * 1024 - 1;
/** Complete blobs are kept for the rest of a rollout, partial ones until the peer returns. */
const WHOLE_KEPT_MS = 15 * 60_000;
const PART_KEPT_MS = 24 * 3_600_000;

export class BlobStore {
  readonly #directory: string;
  readonly #clock: Clock;
  readonly #locks = new Map<string, Promise<unknown>>();
  #made = 0;

  constructor(directory: string, clock: Clock) {
    this.#directory = directory;
    this.#clock = clock;
  }

  /** The size of a complete blob, or undefined. Also postpones its expiry. */
  async sizeOf(digest: string): Promise<number | undefined> {
    const path = this.pathOf(digest);
    const info = await stat(path).catch(() => undefined);
    if (info === undefined) return undefined;
    const now = this.#clock.nowMs() / 1000;
    await utimes(path, now, now).catch(() => {});
    return info.size;
  }

  /** The bytes of a whole blob from `offset` on. */
  async *read(digest: string, offset = 0): AsyncGenerator<Uint8Array, void> {
    yield* createReadStream(this.pathOf(digest), { start: offset, highWaterMark: CHUNK_BYTES });
  }

  /** Serializes work on one blob. */
  withLock<T>(digest: string, work: () => Promise<T>): Promise<T> {
    const before = this.#locks.get(digest) ?? Promise.resolve();
    const next = before.then(work, work);
    this.#locks.set(digest, next);
    const forget = () => {
      if (this.#locks.get(digest) === next) this.#locks.delete(digest);
    };
    next.then(forget, forget);
    return next;
  }

  /** Begins or resumes writing a blob; call it within `withLock`. */
  async write(digest: string): Promise<BlobWriter> {
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    return BlobWriter.open(`${this.pathOf(digest)}.part`, this.pathOf(digest), digest);
  }

  /** Stores a blob of unknown digest; returns the digest. */
  async add(chunks: AsyncIterable<Uint8Array>): Promise<string> {
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    const path = join(this.#directory, `new-${process.pid}-${this.#made++}.part`);
    const file = await open(path, 'w', 0o600);
    try {
      const hash = createHash('sha256');
      for await (const chunk of chunks) {
        hash.update(chunk);
        await file.writeFile(chunk);
      }
      await file.datasync();
      const digest = `sha256:${hash.digest('hex')}`;
      await rename(path, this.pathOf(digest));
      return digest;
    } finally {
      await file.close();
      await rm(path, { force: true });
    }
  }

  /** Stores the content of a file, decompressed; returns its digest. */
  async addFile(path: string): Promise<string> {
    const source = createReadStream(path, { highWaterMark: CHUNK_BYTES });
    try {
      await once(source, 'open');
      return await this.add(decompressed(source));
    } finally {
      source.destroy();
    }
  }

  /**
   * Stores files, as `addFile` does, until one has the digest. If none has it and one could not be
   * stored, rejects with that error.
   */
  async addOneOf(paths: readonly string[], digest: string): Promise<void> {
    const errors: unknown[] = [];
    for (const path of paths)
      if ((await this.addFile(path).catch((error: unknown) => errors.push(error))) === digest)
        return;
    if (errors.length > 0) throw errors[0];
  }

  /** Deletes expired blobs; returns the bytes freed. */
  async sweep(wholeKeptMs = WHOLE_KEPT_MS, partKeptMs = PART_KEPT_MS): Promise<number> {
    const names = await readdir(this.#directory).catch(() => []);
    let freedBytes = 0;
    for (const name of names) {
      const path = join(this.#directory, name);
      const info = await stat(path).catch(() => undefined);
      if (info === undefined) continue;
      const keptMs = name.endsWith('.part') ? partKeptMs : wholeKeptMs;
      if (this.#clock.nowMs() - fromMachineMs(this.#clock, info.mtimeMs) <= keptMs) continue;
      await rm(path, { force: true });
      freedBytes += info.size;
    }
    return freedBytes;
  }

  /** The digests of the complete blobs, or of the partial ones, the last used first. */
  async list(suffix: '' | '.part' = ''): Promise<string[]> {
    const found: { digest: string; usedMs: number }[] = [];
    for (const name of await readdir(this.#directory).catch(() => [])) {
      if (!name.endsWith(suffix)) continue;
      const digest = name.replace(suffix, '').replace('-', ':');
      const info = await stat(join(this.#directory, name)).catch(() => undefined);
      if (info && DIGEST.test(digest)) found.push({ digest, usedMs: info.mtimeMs });
    }
    return found.sort((a, b) => b.usedMs - a.usedMs).map(({ digest }) => digest);
  }

  /** Deletes a blob, complete or partial. */
  async remove(digest: string): Promise<void> {
    for (const suffix of ['', '.part']) await rm(this.pathOf(digest) + suffix, { force: true });
  }

  /** The file of a complete blob. Throws data-damaged for a malformed digest. */
  pathOf(digest: string): string {
    if (DIGEST.test(digest)) return join(this.#directory, digest.replace(':', '-'));
    throw new SkeinError('data-damaged', `${digest.slice(0, 100)} is not a blob digest`);
  }
}

/** Writes a blob, continuing a partial one. */
export class BlobWriter {
  readonly #file: FileHandle;
  readonly #partPath: string;
  readonly #path: string;
  readonly #digest: string;
  #hash: Hash;
  #bytes: number;

  private constructor(
    file: FileHandle,
    paths: { readonly part: string; readonly whole: string },
    content: { readonly digest: string; readonly hash: Hash; readonly bytes: number },
  ) {
    this.#file = file;
    this.#partPath = paths.part;
    this.#path = paths.whole;
    this.#digest = content.digest;
    this.#hash = content.hash;
    this.#bytes = content.bytes;
  }

  /** @internal */
  static async open(part: string, whole: string, digest: string): Promise<BlobWriter> {
    const file = await open(part, 'a', 0o600);
    const hash = createHash('sha256');
    let bytes = 0;
    for await (const chunk of createReadStream(part, { highWaterMark: CHUNK_BYTES })) {
      hash.update(chunk as Uint8Array);
      bytes += (chunk as Uint8Array).byteLength;
    }
    return new BlobWriter(file, { part, whole }, { digest, hash, bytes });
  }

  /** Bytes written so far. */
  get offset(): number {
    return this.#bytes;
  }

  /** Resolves when the kernel has accepted the bytes. */
  async write(chunk: Uint8Array): Promise<void> {
    await this.#file.writeFile(chunk);
    this.#hash.update(chunk);
    this.#bytes += chunk.byteLength;
  }

  /** Discards the partial blob. */
  async restart(): Promise<void> {
    await this.#file.truncate(0);
    this.#hash = createHash('sha256');
    this.#bytes = 0;
  }

  /** Verifies the digest and commits the blob. Returns false on a mismatch. */
  async finish(): Promise<boolean> {
    if (`sha256:${this.#hash.copy().digest('hex')}` !== this.#digest) return false;
    await this.#file.datasync();
    await rename(this.#partPath, this.#path);
    return true;
  }

  /** Closes the file; a partial blob is kept. */
  close(): Promise<void> {
    return this.#file.close();
  }
}
