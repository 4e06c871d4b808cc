/** Reads what containerd knows about an image beyond CRI's view: its origin, files and layers. */

import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { timestampMs } from '@bufbuild/protobuf/wkt';
import { SkeinError } from '../../../../../../src/lib/errors.ts';
import { packArchive } from '../../../images/archive.ts';
import { digestOfTag } from '../../../images/names.ts';
import type { BlobFiles, ImageContent, StoredImage } from '../../../images/store.ts';
import { Code } from '../../../plugins/grpc-error.ts';
import { SOURCE_LABEL } from '../../content-files.ts';
import type { Image as ImageRecord } from '../generated/images.generated.ts';
import { type InspectedImage, listImages, shortName } from './cri-view.ts';
import { ignoring, type NativeApi, scopeOf } from './native-api.ts';
import { recordsOf } from './records.ts';
import { chainIds } from './unpack.ts';

export async function contentOf(
  api: NativeApi,
  image: InspectedImage,
  signal: AbortSignal,
): Promise<ImageContent> {
  const { id, configId, tags, spec } = image;
  const layers = spec.rootfs?.diff_ids ?? [];
  const [records, unpackedBytes, files] = await Promise.all([
    recordsOf(api, image, signal),
    bytesOfSnapshots(api, layers, signal),
    filesFor(api, image, signal),
  ]);
  const tagged = records.filter(({ name }) => tags.includes(shortName(name)));
  const hasDigest = image.digests.length > 0 || tags.some(digestOfTag);
  return {
    id,
    configId,
    tags,
    digests: hasDigest ? image.digests : await pulledDigests(api, tagged, signal),
    // CRI's size is that of the compressed layers.
    sizeBytes: Math.max(image.sizeBytes, unpackedBytes),
    layers,
    lacksLayers: !layers.every((layer) => files.has(layer)),
    architecture: spec.architecture,
    taggedMs: Math.max(
      0,
      ...tagged.map(({ updatedAt }) => (updatedAt ? timestampMs(updatedAt) : 0)),
    ),
  };
}

/** The files of the images' configurations and layers, in the images' order. */
export async function blobFilesOf(
  api: NativeApi,
  images: readonly StoredImage[],
  signal: AbortSignal,
): Promise<BlobFiles> {
  const targets: string[] = [];
  for (const image of images)
    for (const { target } of await recordsOf(api, image, signal))
      targets.push(target?.digest ?? '');
  return (await api.contentFiles(signal)).candidatesOf(targets);
}

/** An archive with the layers as containerd keeps them. Rejects if it has not kept one. */
export async function saveImage(
  api: NativeApi,
  image: InspectedImage,
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  const { id, spec } = image;
  const layers = spec.rootfs?.diff_ids ?? [];
  const files = await filesFor(api, image, signal);
  const pathOf = (digest: string): string => {
    const path = files.get(digest)?.[0];
    if (path !== undefined) return path;
    throw new SkeinError('runtime-failed', `containerd has kept no file of ${digest} in ${id}`);
  };
  [id, ...layers].forEach(pathOf);
  return packArchive(
    { id, names: [], layers },
    {
      sizeOf: async (digest) => (await stat(pathOf(digest))).size,
      async *read(digest) {
        yield* createReadStream(pathOf(digest), { signal });
      },
    },
  );
}

/**
 * The image's own files, and after them those of all images if one is missing: a pull skips a layer
 * that is already unpacked, and another image may have that layer in another compression.
 */
async function filesFor(
  api: NativeApi,
  image: InspectedImage,
  signal: AbortSignal,
): Promise<BlobFiles> {
  const own = await blobFilesOf(api, [image], signal);
  if ((image.spec.rootfs?.diff_ids ?? []).every((layer) => own.has(layer))) return own;
  return blobFilesOf(api, [image, ...(await listImages(api.cri, signal))], signal);
}

/**
 * The registry digests of tags that a tool such as `ctr` has pulled. CRI has none for these, so the
 * image would look sideloaded, and peers would take it without asking its registry.
 */
async function pulledDigests(
  api: NativeApi,
  tagged: readonly ImageRecord[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const digests = new Set<string>();
  for (const { name, target } of tagged) {
    const digest = target?.digest ?? '';
    const found = await api.content
      .info({ digest }, scopeOf(signal))
      .catch(ignoring(Code.NotFound));
    if (Object.keys(found?.info?.labels ?? {}).some((key) => key.startsWith(SOURCE_LABEL)))
      digests.add(shortName(`${name.slice(0, name.lastIndexOf(':'))}@${digest}`));
  }
  return [...digests];
}

async function bytesOfSnapshots(
  api: NativeApi,
  layers: readonly string[],
  signal: AbortSignal,
): Promise<number> {
  const snapshotter = await api.snapshotter(signal);
  const usages = await Promise.all(
    chainIds(layers).map((key) =>
      api.snapshots.usage({ snapshotter, key }, scopeOf(signal)).catch(ignoring(Code.NotFound)),
    ),
  );
  return usages.reduce((sum, usage) => sum + Number(usage?.size ?? 0), 0);
}
