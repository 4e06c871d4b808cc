/** Makes an image of blobs that are in the content store: unpacks it, and writes its manifest. */

import { SkeinError } from '../../../../../../src/lib/errors.ts';
import { layersOf } from '../../../images/archive.ts';
import type { Lease, NativeApi } from './native-api.ts';
import type { Naming, Target } from './records.ts';
import { unpack, wrongLayer } from './unpack.ts';
import { labelContent, writeContent } from './write-content.ts';

export const LAYER_TYPE = 'application/vnd.oci.image.layer.v1.tar';
const CONFIG_TYPE = 'application/vnd.oci.image.config.v1+json';
const MANIFEST_TYPE = 'application/vnd.oci.image.manifest.v1+json';

/**
 * Returns the image's id and manifest, which only the lease keeps until `nameImage`. The image gets
 * a manifest of its own and no index, because CRI then shows it whatever its architecture. Rejects
 * if the layers do not match the configuration.
 */
export async function storeImage(
  api: NativeApi,
  image: { readonly config: Uint8Array; readonly layers: readonly Target[] },
  lease: Lease,
): Promise<Pick<Naming, 'id' | 'target'>> {
  const diffIds = layersOf(image.config);
  if (diffIds.length !== image.layers.length) {
    const text = `the image is damaged: it has ${image.layers.length} layers, and its configuration lists ${diffIds.length}`;
    throw new SkeinError('runtime-failed', text);
  }
  const layers = image.layers.map((blob, at) => ({ blob, diffId: diffIds[at] ?? '' }));
  // `unpack` does not read a layer whose snapshot exists.
  const wrong = layers.find(
    ({ blob, diffId }) => blob.mediaType === LAYER_TYPE && blob.digest !== diffId,
  );
  if (wrong) throw wrongLayer(wrong.diffId, wrong.blob.digest);
  const { snapshotter, top } = await unpack(api, layers, lease);

  const config = { mediaType: CONFIG_TYPE, ...(await writeContent(api, [image.config], lease)) };
  if (top !== '') {
    const labels = { [`containerd.io/gc.ref.snapshot.${snapshotter}`]: top };
    await labelContent(api, { digest: config.digest, labels }, lease);
  }
  const json = ({ mediaType, digest, size }: Target) => ({ mediaType, digest, size: Number(size) });
  const text = JSON.stringify({
    schemaVersion: 2,
    mediaType: MANIFEST_TYPE,
    config: json(config),
    layers: image.layers.map(json),
  });
  const manifest = await writeContent(api, [Buffer.from(text)], lease);
  const labels = Object.fromEntries([
    ['containerd.io/gc.ref.content.config', config.digest],
    ...image.layers.map(({ digest }, at) => [`containerd.io/gc.ref.content.l.${at}`, digest]),
  ]);
  await labelContent(api, { digest: manifest.digest, labels }, lease);
  return { id: config.digest, target: { mediaType: MANIFEST_TYPE, ...manifest } };
}
