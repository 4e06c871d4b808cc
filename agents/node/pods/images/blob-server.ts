/** Serves the content of this node's images to others, as blobs. */

import type { BlobRequest, BlobSource, OpenBlob } from '../../../../src/contracts/blobs.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import type { BlobStore } from '../../common/blob-store.ts';
import { unpackArchive } from './archive.ts';
import type { DiskUse } from './gc-policy.ts';
import type { ImageStore, StoredImage } from './store.ts';

export type BlobServerDeps = {
  readonly store: ImageStore;
  readonly blobs: BlobStore;
  readonly disk: (signal: AbortSignal) => Promise<DiskUse>;
  /** Aborts unpacking when this node stops. */
  readonly stopping: AbortSignal;
};

/** Concurrent transfers; further readers are refused and try another node. */
const READERS_MAX = 8;
/** Unpacking needs twice the image's size: Docker writes a copy to disk before it exports it. */
const COPIES = 2;
const DISK_RESERVE_SHARE = 0.05;

export class BlobServer implements BlobSource {
  readonly #deps: BlobServerDeps;
  readonly #readersMax: number;
  #readers = 0;

  constructor(deps: BlobServerDeps, readersMax = READERS_MAX) {
    this.#readersMax = readersMax;
    this.#deps = deps;
  }

  async open({ image, digest, offset }: BlobRequest, signal: AbortSignal): Promise<OpenBlob> {
    if (this.#readers >= this.#readersMax) {
      const text = `${this.#readersMax} transfers of images are under way here`;
      throw new SkeinError('overloaded', text, { retryable: true });
    }
    const { blobs } = this.#deps;
    this.#readers++;
    const release = once(() => this.#readers--);
    // Release the reader's slot on abort too, because the blob may never be read.
    signal.addEventListener('abort', release, { once: true });
    try {
      if ((await blobs.sizeOf(digest)) === undefined) await this.#provide(image, digest);
      const sizeBytes = await blobs.sizeOf(digest);
      if (sizeBytes === undefined || offset > sizeBytes) {
        throw new SkeinError('runtime-failed', `image ${image} has no blob ${digest} here`);
      }
      return { sizeBytes, chunks: thenCall(blobs.read(digest, offset), release) };
    } catch (error) {
      release();
      throw error;
    }
  }

  /** Tries to put one blob of an image into the blob store. */
  async #provide(configId: string, digest: string): Promise<void> {
    const { store, blobs, stopping } = this.#deps;
    const image = await store.find(configId, stopping);
    if (image?.configId !== configId) {
      throw new SkeinError('runtime-failed', `image ${configId} is not here`);
    }
    const files = await store.blobFiles(stopping);
    // Concurrent requests share the work: the classic store yields all blobs of the image at once.
    await blobs.withLock(`unpack ${files ? digest : configId}`, async () => {
      if ((await blobs.sizeOf(digest)) !== undefined) return;
      await this.#checkFreeSpace(image);
      await blobs.sweep();
      if (files === undefined) await unpackArchive(await store.save(image.id, stopping), blobs);
      else await blobs.addOneOf(files.get(digest) ?? [], digest);
    });
  }

  async #checkFreeSpace({ configId, sizeBytes }: StoredImage): Promise<void> {
    const { capacityBytes, availableBytes } = await this.#deps.disk(this.#deps.stopping);
    if (availableBytes - COPIES * sizeBytes < capacityBytes * DISK_RESERVE_SHARE) {
      throw new SkeinError('store-full', `not enough disk space to unpack image ${configId}`);
    }
  }
}

function once(action: () => void): () => void {
  let isDone = false;
  return () => {
    if (!isDone) action();
    isDone = true;
  };
}

async function* thenCall<T>(source: AsyncIterable<T>, end: () => void): AsyncGenerator<T> {
  try {
    yield* source;
  } finally {
    end();
  }
}
