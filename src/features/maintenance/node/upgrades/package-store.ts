/** The packages that a node holds, by digest. They are only bytes here: nothing is parsed. */

import { createHash } from 'node:crypto';
import { dirname } from 'node:path';
import { BlobStore, type BlobWriter } from '../../../../../agents/node/common/blob-store.ts';
import type { BlobRequest, BlobSource, OpenBlob } from '../../../../contracts/blobs.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { syncDirectory } from '../../../../lib/private-file.ts';
import type { PackageSources } from '../../protocol/installer.ts';
import { type Download, download } from './download.ts';
import { Refusal } from './machine.ts';
import { checkSpace } from './preflight.ts';

export type PackageStoreDeps = {
  readonly clock: Clock;
  /** The packages of a replica, by its name. */
  readonly packagesOf: (node: string) => BlobSource;
};

export type Progress = { readonly signal: AbortSignal; readonly tell: (text: string) => void };

type Source = {
  readonly name: string;
  readonly open: (offset: number, signal: AbortSignal) => Promise<Download>;
};

const MIB = 1024 * 1024;
const PACKAGE_BYTES_MAX = 512 * MIB;
/**
 * Enough for two upgrades of four architectures. Beyond that, the least recently used packages are
 * deleted.
 */
const PACKAGES_MAX = 8;
/**
 * Free space is checked each time this many bytes have arrived, because the size of an upload is
 * not known in advance.
 */
const SPACE_STEP_BYTES = 16 * MIB;

export class PackageStore implements BlobSource {
  readonly #deps: PackageStoreDeps;
  readonly #directory: string;
  readonly #blobs: BlobStore;

  constructor(deps: PackageStoreDeps, directory: string) {
    this.#deps = deps;
    this.#directory = directory;
    this.#blobs = new BlobStore(directory, deps.clock);
  }

  list(): Promise<string[]> {
    return this.#blobs.list();
  }

  remove(digest: string): Promise<void> {
    return this.#blobs.withLock(digest, () => this.#blobs.remove(digest));
  }

  /** Stores a file durably, and returns its digest. */
  async add(chunks: AsyncIterable<Uint8Array>): Promise<string> {
    const digest = await this.#blobs.add(this.#limited(chunks, 0));
    await this.#keep(digest);
    return digest;
  }

  async open({ digest, offset }: BlobRequest): Promise<OpenBlob> {
    const sizeBytes = await this.#blobs.sizeOf(digest);
    if (sizeBytes === undefined) throw new Refusal('PackageUnavailable', 'it lacks the package');
    return { sizeBytes, chunks: this.#blobs.read(digest, offset) };
  }

  /**
   * Returns the path of a file with this digest. If there is none, tries each source once, going on
   * from the bytes that earlier tries have left. Rejects with a Refusal.
   */
  get(digest: string, sources: PackageSources, progress: Progress): Promise<string> {
    return this.#blobs.withLock(digest, async () => {
      progress.signal.throwIfAborted();
      if (!(await this.#hasIntact(digest))) {
        const [whole, begun] = [await this.list(), await this.#blobs.list('.part')];
        const partial = begun.filter((one) => !whole.includes(one));
        await this.#makeRoomFor(digest, partial);
        const writer = await this.#blobs.write(digest);
        const all = this.#sourcesOf(digest, sources);
        await this.#fill(writer, all, progress).finally(() => writer.close());
        await this.#keep(digest);
      }
      return this.#blobs.pathOf(digest);
    });
  }

  /**
   * True if the stored file matches its digest; a damaged file is deleted. The file is hashed again
   * because it may have been on an SD card for weeks.
   */
  async #hasIntact(digest: string): Promise<boolean> {
    if ((await this.#blobs.sizeOf(digest)) === undefined) return false;
    const hash = createHash('sha256');
    for await (const chunk of this.#blobs.read(digest)) hash.update(chunk);
    if (`sha256:${hash.digest('hex')}` === digest) return true;
    await this.#blobs.remove(digest);
    return false;
  }

  #sourcesOf(digest: string, { from, url }: PackageSources): Source[] {
    const { clock, packagesOf } = this.#deps;
    const sources = from.map(
      (name): Source => ({
        name,
        open: async (offset, signal) => ({
          ...(await packagesOf(name).open({ image: '', digest, offset }, signal)),
          offset,
        }),
      }),
    );
    if (url === undefined) return sources;
    const name = URL.parse(url)?.host || 'the URL';
    return [
      ...sources,
      { name, open: (offset, signal) => download(url, { offset, clock, signal }) },
    ];
  }

  async #fill(writer: BlobWriter, sources: readonly Source[], progress: Progress): Promise<void> {
    if (await writer.finish()) return;
    const failures: string[] = [];
    let reason: Refusal['reason'] = 'PackageUnavailable';
    let cause: unknown;
    for (const source of sources) {
      try {
        const isResumed = writer.offset > 0;
        if (await this.#copy(source, writer, progress)) return;
        // Retry from the start: the bytes from before the resumption may be damaged, as by a power
        // cut.
        if (isResumed && (await this.#copy(source, writer, progress))) return;
        throw new Refusal('DigestMismatch', 'the file has another digest; check it with sha256sum');
      } catch (error) {
        progress.signal.throwIfAborted();
        reason = error instanceof Refusal ? error.reason : 'PackageUnavailable';
        if (reason === 'PackageTooLarge') await writer.restart();
        cause = error;
        failures.push(`from ${source.name}: ${messageOf(error)}`);
      }
    }
    const why =
      failures.join(', nor ') || 'because no node offers it; upload it again or give a URL';
    throw new Refusal(reason, `the package could not be fetched ${why}`, cause);
  }

  /**
   * Copies from `source`. If the complete file has the wrong digest, discards it and returns false.
   */
  async #copy(source: Source, writer: BlobWriter, { signal, tell }: Progress): Promise<boolean> {
    const over = new AbortController();
    try {
      const opened = await source.open(writer.offset, AbortSignal.any([signal, over.signal]));
      const { offset, sizeBytes, chunks } = opened;
      checkSize(sizeBytes);
      if (offset === 0) await writer.restart();
      const whole = sizeBytes > 0 ? ` of ${Math.ceil(sizeBytes / MIB)}` : '';
      const hasTooMuch = sizeBytes > 0 && offset > sizeBytes;
      for await (const chunk of hasTooMuch ? [] : this.#limited(chunks, offset)) {
        await writer.write(chunk);
        tell(`fetching from ${source.name}: ${Math.floor(writer.offset / MIB)}${whole} MiB`);
      }
    } finally {
      over.abort();
    }
    if (await writer.finish()) return true;
    await writer.restart();
    return false;
  }

  async *#limited(chunks: AsyncIterable<Uint8Array>, offset: number): AsyncGenerator<Uint8Array> {
    let bytes = offset;
    let checkedBytes = offset;
    for await (const chunk of chunks) {
      bytes += chunk.byteLength;
      checkSize(bytes);
      if (bytes > checkedBytes) {
        await checkSpace([{ path: this.#directory, bytes: SPACE_STEP_BYTES }]);
        checkedBytes += SPACE_STEP_BYTES;
      }
      yield chunk;
    }
  }

  async #makeRoomFor(digest: string, held: readonly string[]): Promise<void> {
    const others = held.filter((other) => other !== digest);
    for (const old of others.slice(PACKAGES_MAX - 1)) await this.#blobs.remove(old);
  }

  async #keep(digest: string): Promise<void> {
    await this.#makeRoomFor(digest, await this.list());
    await this.#blobs.sweep(Number.POSITIVE_INFINITY);
    for (const path of [this.#directory, dirname(this.#directory)]) await syncDirectory(path);
  }
}

function checkSize(bytes: number): void {
  if (bytes <= PACKAGE_BYTES_MAX) return;
  const text = `the file has more than ${PACKAGE_BYTES_MAX / MIB} MiB, so it is no package of Skein`;
  throw new Refusal('PackageTooLarge', text);
}
