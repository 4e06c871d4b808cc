/**
 * Exports an image's files for an image volume. containerd compares the image's snapshot with an
 * empty one, and writes the difference as a tar archive. That needs no layer's file, and no mount by
 * this process.
 */

import { createReadStream } from 'node:fs';
import { SkeinError } from '../../../../../../src/lib/errors.ts';
import type { ExportedFiles } from '../../../images/store.ts';
import type { InspectedImage } from './cri-view.ts';
import type { NativeApi } from './native-api.ts';
import { recordsOf } from './records.ts';
import { LAYER_TYPE } from './store-image.ts';
import { unpack } from './unpack.ts';

/** The archive stays in the content store until `endExport`. */
export async function exportFiles(
  api: NativeApi,
  image: InspectedImage,
  signal: AbortSignal,
): Promise<ExportedFiles> {
  await endExport(api, image.id, signal);
  const lease = await api.lease(leaseOf(image.id), signal);
  const content = await api.contentFiles(signal);
  const [record] = await recordsOf(api, image, signal);
  const blobs = (await content.manifestOf(record?.target?.digest ?? ''))?.layers ?? [];
  const layers = (image.spec.rootfs?.diff_ids ?? []).map((diffId, at) => {
    const { mediaType = '', digest = '', size = 0 } = blobs[at] ?? {};
    return { diffId, blob: { mediaType, digest, size: BigInt(size) } };
  });
  // Another tool may have imported the image without unpacking it.
  const { snapshotter, top } = await unpack(api, layers, lease);
  const view = async (side: string, parent: string) =>
    (await api.snapshots.view({ snapshotter, key: `${lease.id}-${side}`, parent }, lease)).mounts;
  const [left, right] = [await view('empty', ''), await view('whole', top)];
  const { diff } = await api.diff.diff({ left, right, mediaType: LAYER_TYPE }, lease);
  const path = content.fileOf(diff?.digest ?? '');
  if (path === undefined) {
    const text = `containerd has exported image ${image.id}, but ${content.directory} lacks the file`;
    throw new SkeinError('runtime-failed', text);
  }
  return { archive: chunksOf(path, signal), excluded: [] };
}

export function endExport(api: NativeApi, id: string, signal: AbortSignal): Promise<void> {
  return api.release({ id: leaseOf(id), sync: true }, signal);
}

/** containerd takes identifiers of up to 76 characters. */
const leaseOf = (id: string): string => `skein-files-${id.slice(id.indexOf(':') + 1)}`;

async function* chunksOf(path: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  yield* createReadStream(path, { signal });
}
