/** Finds the layers of an arriving image that this node has already. */

import type { BlobStore } from '../../common/blob-store.ts';
import type { ImageContent, ImageStore } from './store.ts';

/** At most this many local images are searched for common layers. */
const COMPARED_MAX = 100;

/**
 * The layers that the archive may omit: the longest prefix that a local image shares, since Docker
 * identifies a layer by its whole chain. The containerd store loads only whole archives, so its
 * layers are copied into `blobs` instead, where the transfer finds them.
 */
export async function presentLayers(
  { store, blobs }: { readonly store: ImageStore; readonly blobs: BlobStore },
  layers: readonly string[],
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const files = await store.blobFiles(signal);
  if (files !== undefined) {
    for (const layer of layers) {
      // The transfer fetches a layer that cannot be copied.
      if ((await blobs.sizeOf(layer)) === undefined)
        await blobs.addOneOf(files.get(layer) ?? [], layer).catch(() => {});
    }
    return new Set();
  }
  let common = 0;
  for (const { layers: own } of await comparedImages(store, signal)) {
    let same = 0;
    while (same < layers.length && own[same] === layers[same]) same++;
    common = Math.max(common, same);
  }
  // If a layer of the prefix occurs again above it, as an empty layer often does, Docker needs its
  // file. Such a layer must not be omitted.
  return new Set(layers.slice(0, common).filter((layer) => !layers.includes(layer, common)));
}

/** The local images that are searched, with their layers. */
export async function comparedImages(
  store: ImageStore,
  signal: AbortSignal,
): Promise<ImageContent[]> {
  const images: ImageContent[] = [];
  for (const { id } of (await store.list(signal)).slice(0, COMPARED_MAX)) {
    const image = await store.find(id, signal);
    if (image !== undefined) images.push(image);
  }
  return images;
}
