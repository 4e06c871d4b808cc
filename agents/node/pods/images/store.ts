/**
 * The runtime's image store: the operations that garbage collection and peers need beyond
 * `ContainerRuntime`.
 */

import { statfs } from 'node:fs/promises';
import type { ContainerRuntime } from '../ports.ts';
import type { DiskUse } from './gc-policy.ts';
import type { Built } from './platforms.ts';

export type StoredImage = {
  /**
   * The runtime's id: the digest of the configuration, or of a manifest in the containerd store.
   */
  readonly id: string;
  /** The digest of the configuration, which is the same in every store: the id between nodes. */
  readonly configId: string;
  /** `name:tag`, as the runtime shows them. */
  readonly tags: readonly string[];
  /** `name@sha256:...` of the registries it came from, if `hasRegistry`. */
  readonly digests: readonly string[];
  /** The size, including layers shared with other images. */
  readonly sizeBytes: number;
};

export type ImageContent = StoredImage &
  Built & {
    /** Digests of its uncompressed layers, the lowest first. */
    readonly layers: readonly string[];
    /** Wall time at which it got its latest name here; 0 when the runtime does not know. */
    readonly taggedMs: number;
    /** True if the runtime has kept no file of some layer, and so cannot serve peers. Default false. */
    readonly lacksLayers?: boolean;
  };

export type ExportedFiles = {
  readonly archive: AsyncIterable<Uint8Array>;
  readonly excluded: readonly string[];
};

/**
 * Files, which may be compressed, by the digest that some image claims for their uncompressed
 * content. A claim may be false, since containerd does not read a layer that it has unpacked before.
 */
export type BlobFiles = ReadonlyMap<string, readonly string[]>;

/** Every call rejects with runtime-failed, and ends early when its signal fires; the caller sets the deadline. */
export interface ImageStore {
  list(signal: AbortSignal): Promise<readonly StoredImage[]>;
  /** By name, `id` or `configId`. */
  find(name: string, signal: AbortSignal): Promise<ImageContent | undefined>;
  /** The image as an archive like that of `docker save`, without names. */
  save(id: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>>;
  /**
   * Loads an archive like that of `docker save`; returns the images' names, or ids if unnamed. It
   * may omit layers that are present, unless the store has `blobFiles`.
   */
  load(archive: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<readonly string[]>;
  /**
   * The containerd store's files of all configurations and layers. Undefined for the classic store,
   * which keeps none.
   */
  blobFiles(signal: AbortSignal): Promise<BlobFiles | undefined>;
  /** True if the runtime pulled or pushed the image, or cannot rule that out. */
  hasRegistry(image: StoredImage, signal: AbortSignal): Promise<boolean>;
  /** Adds `tags`, in order, to the image called `name`. Then untags `name`, unless it is an id. */
  rename(name: string, tags: readonly string[], signal: AbortSignal): Promise<void>;
  /**
   * An image's files with all layers applied, as a tar archive. `labels` go on a container that may
   * exist meanwhile. `excluded`: the paths in the archive that the runtime has added.
   */
  exportFiles(
    id: string,
    labels: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<ExportedFiles>;
  /** Removes what `exportFiles` has made for the image, also before a crash. Idempotent. */
  endExport(id: string, signal: AbortSignal): Promise<void>;
  /** Ids of the images of all containers, in any state, ours or not. */
  inUse(signal: AbortSignal): Promise<ReadonlySet<string>>;
  /** Untags and removes an image; one that a container uses keeps its last name. */
  remove(id: string, signal: AbortSignal): Promise<'removed' | 'in-use'>;
}

/** Capacity and free space of the image file system. Rejects if the runtime fails. */
export async function imageDisk(
  runtime: Pick<ContainerRuntime, 'info'>,
  signal: AbortSignal,
): Promise<DiskUse> {
  const { rootDir } = await runtime.info(signal);
  const { blocks, bavail, bsize } = await statfs(rootDir);
  return { capacityBytes: blocks * bsize, availableBytes: bavail * bsize };
}
