/**
 * Removes an image without taking a name from another image.
 *
 * CRI's removal deletes the record of each name that CRI lists for the image. But CRI may list a name
 * that has moved on. `short-names.ts` corrects that with the help of the outdated image's own record,
 * which containerd 1.7 may never have written:
 *
 * 1. `ctr` imports image A with two short names.
 * 2. It imports B with both names. B gets no record of its id, because it only replaces records.
 * 3. It imports C with both names. No record refers to B, but CRI lists B with the names until
 *    containerd restarts.
 */

import type { StoredImage } from '../../../images/store.ts';
import { Code } from '../../../plugins/grpc-error.ts';
import { ignoring, type NativeApi, scopeOf } from './native-api.ts';
import { ownTags, recordOf, unname } from './records.ts';
import { shortRecordOf } from './short-record.ts';

/**
 * The image's short names must have been expanded. `still-listed`: the image's records are gone, but
 * CRI goes on listing the image.
 */
export async function removeImage(
  api: NativeApi,
  image: StoredImage,
  signal: AbortSignal,
): Promise<'removed' | 'still-listed'> {
  const { id, tags, digests } = image;
  const own = await ownTags(api, image, signal);
  if (own.length === tags.length) {
    await api.cri.images.removeImage({ image: { image: id } }, { signal });
    return 'removed';
  }
  for (const name of [...own, ...digests]) await unname(api, name, signal);
  // With `sync`, containerd frees the image's files before it answers, as in CRI's removal.
  await api.images.delete({ name: id, sync: true }, scopeOf(signal)).catch(ignoring(Code.NotFound));
  return 'still-listed';
}

/** True if an image that was `still-listed` has been stored again, or may have been. */
export async function hasReturned(
  api: NativeApi,
  image: StoredImage,
  signal: AbortSignal,
): Promise<boolean> {
  if (await recordOf(api, image.id, signal)) return true;
  for (const tag of image.tags) if (await shortRecordOf(api.cri, tag, signal)) return true;
  return (await ownTags(api, image, signal)).length > 0;
}
