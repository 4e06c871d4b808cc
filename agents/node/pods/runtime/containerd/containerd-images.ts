/**
 * The ImageStore on containerd. An idle node only lists and looks up images. The other calls load
 * the rest of containerd's own services at their first use.
 */

import { type Clock, holdingClock } from '../../../../../src/lib/clock.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import type {
  BlobFiles,
  ExportedFiles,
  ImageContent,
  ImageStore,
  StoredImage,
} from '../../images/store.ts';
import type { RuntimeOptions } from '../options.ts';
import { Cri, call } from './cri.ts';
import { type InspectedImage, isStandIn, listImages } from './images/cri-view.ts';
import { findImage } from './images/inspect-image.ts';
import type { NativeApi } from './images/native-api.ts';

/** The images that containerd has for CRI. */
export function createContainerdImages(options: RuntimeOptions): ImageStore {
  return new ContainerdImages(options);
}

class ContainerdImages implements ImageStore {
  readonly #cri: Cri;
  readonly #clock: Clock;
  /** The ids of removed images that CRI still lists: see `images/remove-image.ts`. */
  readonly #removed = new Set<string>();

  constructor({ socketPath, clock = holdingClock }: RuntimeOptions) {
    this.#cri = new Cri(socketPath);
    this.#clock = clock;
  }

  async list(signal: AbortSignal): Promise<readonly StoredImage[]> {
    const images = (await listImages(this.#cri, signal)).filter((image) => !isStandIn(image));
    return this.#removed.size === 0 ? images : this.#withoutRemoved(images, signal);
  }

  async find(name: string, signal: AbortSignal): Promise<ImageContent | undefined> {
    const image = await this.#find(name, signal);
    if (image === undefined) return undefined;
    const { contentOf } = await import('./images/image-content.ts');
    return this.#native(`inspecting image ${name}`, signal, (api) => contentOf(api, image, signal));
  }

  async save(id: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    const image = await this.#require(id, signal);
    const { saveImage } = await import('./images/image-content.ts');
    return this.#native(`saving image ${id}`, signal, (api) => saveImage(api, image, signal));
  }

  async load(archive: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<readonly string[]> {
    const { loadArchive } = await import('./images/load-archive.ts');
    return this.#native('loading images', signal, (api) => loadArchive(api, archive, signal));
  }

  async blobFiles(signal: AbortSignal): Promise<BlobFiles> {
    const images = await this.list(signal);
    const { blobFilesOf } = await import('./images/image-content.ts');
    return this.#native('listing layers', signal, (api) => blobFilesOf(api, images, signal));
  }

  /** A load records no digest, unlike one into Docker's containerd store. */
  async hasRegistry({ id, digests }: StoredImage, signal: AbortSignal): Promise<boolean> {
    return digests.length > 0 || (await this.find(id, signal))?.digests.length !== 0;
  }

  async rename(name: string, tags: readonly string[], signal: AbortSignal): Promise<void> {
    const image = await this.#require(name, signal);
    const { renameImage } = await import('./images/naming.ts');
    await this.#native(`tagging image ${name}`, signal, (api) =>
      renameImage(api, { image, name, tags }, signal),
    );
  }

  async exportFiles(id: string, _labels: unknown, signal: AbortSignal): Promise<ExportedFiles> {
    const image = await this.#require(id, signal);
    const { exportFiles } = await import('./images/export-files.ts');
    return this.#native('exporting the files of an image', signal, (api) =>
      exportFiles(api, image, signal),
    );
  }

  async endExport(id: string, signal: AbortSignal): Promise<void> {
    const { endExport } = await import('./images/export-files.ts');
    await this.#native('ending the export of an image', signal, (api) =>
      endExport(api, id, signal),
    );
  }

  /** Includes the images that containerd has pinned, such as that of its sandboxes. */
  async inUse(signal: AbortSignal): Promise<ReadonlySet<string>> {
    const [{ containers }, images] = await Promise.all([
      call('listing containers', signal, (options) =>
        this.#cri.runtime.listContainers({}, options),
      ),
      listImages(this.#cri, signal),
    ]);
    return new Set([
      ...containers.map(({ imageId, imageRef }) => imageId || imageRef),
      ...images.filter((image) => image.isPinned || isStandIn(image)).map(({ id }) => id),
    ]);
  }

  /** A container that is created meanwhile keeps its files: its snapshot holds those below it. */
  async remove(id: string, signal: AbortSignal): Promise<'removed' | 'in-use'> {
    if ((await this.inUse(signal)).has(id)) return 'in-use';
    // CRI removes only the records with full names, so the lookup first expands the short ones.
    const image = await this.#find(id, signal);
    if (image === undefined) return 'removed';
    const { removeImage } = await import('./images/remove-image.ts');
    const result = await this.#native(`removing image ${id}`, signal, (api) =>
      removeImage(api, image, signal),
    );
    if (result === 'still-listed') this.#removed.add(image.id);
    return 'removed';
  }

  /** Otherwise each garbage collection would remove the same images, and count their bytes as freed. */
  async #withoutRemoved(
    images: readonly StoredImage[],
    signal: AbortSignal,
  ): Promise<readonly StoredImage[]> {
    const { hasReturned } = await import('./images/remove-image.ts');
    const hidden = new Set<string>();
    await this.#native('listing images', signal, async (api) => {
      for (const id of [...this.#removed]) {
        const image = images.find((one) => one.id === id);
        if (image === undefined) this.#removed.delete(id);
        else if (!(await hasReturned(api, image, signal))) hidden.add(id);
      }
    });
    return images.filter(({ id }) => !hidden.has(id));
  }

  async #find(name: string, signal: AbortSignal): Promise<InspectedImage | undefined> {
    const image = await findImage({ cri: this.#cri, clock: this.#clock }, name, signal);
    if (image === undefined || !this.#removed.has(image.id)) return image;
    const { hasReturned } = await import('./images/remove-image.ts');
    const isStored = await this.#native(`inspecting image ${name}`, signal, (api) =>
      hasReturned(api, image, signal),
    );
    return isStored ? image : undefined;
  }

  async #require(name: string, signal: AbortSignal): Promise<InspectedImage> {
    const image = await this.#find(name, signal);
    if (image === undefined) throw new SkeinError('runtime-failed', `no such image: ${name}`);
    return image;
  }

  async #native<T>(
    what: string,
    signal: AbortSignal,
    work: (api: NativeApi) => Promise<T>,
  ): Promise<T> {
    const { NativeApi } = await import('./images/native-api.ts');
    return call(what, signal, () => work(new NativeApi(this.#cri, this.#clock)));
  }
}
