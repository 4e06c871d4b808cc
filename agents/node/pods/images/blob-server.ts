/** Serves the content of this node's images to others, as blobs. */

import type { BlobRequest, BlobSource, OpenBlob } from '../../../../src/lib/blobs.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { layersOf, readSmall, unpackArchive } from './archive.ts';
import type { BlobStore } from './blob-store.ts';
import type { DiskUse } from './gc-policy.ts';
import type { ImageStore } from './store.ts';

export type BlobServerDeps = {
  readonly store: ImageStore;
  readonly blobs: BlobStore;
  readonly disk: (signal: AbortSignal) => Promise<DiskUse>;
  /** Aborts unpacking when this node stops. */
  readonly stopping: AbortSignal;
};

/** Concurrent transfers; further readers are refused and try another node. */
const READERS_MAX = 8;
/** Docker writes an image to its own disk once before it hands it out. */
const COPIES = 2;
const DISK_RESERVE_SHARE = 0.05;

export class BlobServer implements BlobSource {
  readonly #deps: BlobServerDeps;
  readonly #unpacking = new Map<string, Promise<void>>();
  #readers = 0;

  constructor(deps: BlobServerDeps) {
    this.#deps = deps;
  }

  async open({ image, digest, offset }: BlobRequest, signal: AbortSignal): Promise<OpenBlob> {
    if (this.#readers >= READERS_MAX) {
      const text = `${READERS_MAX} transfers of images are under way here`;
      throw new SkeinError('overloaded', text, { retryable: true });
    }
    const { blobs } = this.#deps;
    this.#readers++;
    const release = once(() => this.#readers--);
    // Also if the blob is never read.
    signal.addEventListener('abort', release, { once: true });
    try {
      if ((await blobs.sizeOf(digest)) === undefined) await this.#unpack(image);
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

  /** Concurrent requests share one unpacking. */
  #unpack(image: string): Promise<void> {
    const running = this.#unpacking.get(image);
    if (running !== undefined) return running;
    const work = this.#unpackNow(image).finally(() => this.#unpacking.delete(image));
    this.#unpacking.set(image, work);
    return work;
  }

  async #unpackNow(id: string): Promise<void> {
    const { store, blobs, disk, stopping } = this.#deps;
    const image = await store.find(id, stopping);
    if (image?.id !== id) throw new SkeinError('runtime-failed', `image ${id} is not here`);
    const { capacityBytes, availableBytes } = await disk(stopping);
    if (availableBytes - COPIES * image.sizeBytes < capacityBytes * DISK_RESERVE_SHARE) {
      throw new SkeinError('store-full', `not enough disk space to unpack image ${id}`);
    }
    await blobs.sweep();
    await unpackArchive(await store.save(id, stopping), blobs);
    if ((await blobs.sizeOf(id)) !== undefined) {
      const layers = layersOf(await readSmall(blobs, id));
      const sizes = await Promise.all(layers.map((layer) => blobs.sizeOf(layer)));
      if (sizes.every((size) => size !== undefined)) return;
    }
    // Docker's containerd image store compresses layers, which changes their digests.
    const text = `the runtime keeps image ${id} in a form that other nodes cannot check`;
    throw new SkeinError('runtime-failed', text);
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
