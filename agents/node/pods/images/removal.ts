/** What `skein image remove` does on one node. */

import { canonicalName } from '../../../../src/resources/core/pod/image-name.ts';
import { digestOfTag, platformTags } from './names.ts';
import type { ImagePins } from './pins.ts';
import type { ImageStore, StoredImage } from './store.ts';

/** `in-use`: a container uses the image, so the image stays and only its pin is removed. */
export type Removal = 'removed' | 'in-use' | 'absent';

/** An image id, at least as long as `skein image list` shows it. */
const ID = /^(?:sha256:)?([0-9a-f]{12,64})$/;

type Holdings = { readonly store: ImageStore; readonly pins: ImagePins };

/**
 * Unpins and removes the image with a name or id, and those with the name's platform tags. An image
 * that has other names loses only these. Rejects if the runtime or the disk fails.
 */
export async function removeImage(
  holdings: Holdings,
  name: string,
  signal: AbortSignal,
): Promise<Removal> {
  const removals: Removal[] = [];
  for (const one of [name, ...platformTags(name)])
    removals.push(await removeNamed(holdings, one, signal));
  return (['in-use', 'removed'] as const).find((kind) => removals.includes(kind)) ?? 'absent';
}

async function removeNamed(
  { store, pins }: Holdings,
  name: string,
  signal: AbortSignal,
): Promise<Removal> {
  const isMeant = (own: string) => canonicalName(own) === canonicalName(name);
  // After an import with `ctr`, containerd lists the name on the replaced image too. A lookup
  // always returns the current image. It also corrects the list, except in the case on containerd
  // 1.7 that runtime/containerd/images/remove-image.ts describes.
  const current = await store.find(name, signal);
  const listed = (await store.list(signal)).filter(
    (one) => hasId(one, name) || [...one.tags, ...one.digests].some(isMeant),
  );
  const image = listed.find(({ id }) => id === current?.id) ?? listed[0];
  if (image === undefined) {
    await pins.delete([name]);
    return 'absent';
  }
  const tags = image.tags.filter((tag) => digestOfTag(tag) === undefined);
  const oneOfSeveral = tags.length > 1 ? tags.find(isMeant) : undefined;
  let removal: Removal = 'removed';
  if ((await store.inUse(signal)).has(image.id)) removal = 'in-use';
  else if (oneOfSeveral === undefined) removal = await store.remove(image.id, signal);
  else await store.rename(oneOfSeveral, [], signal);
  // Unpin last: on a full disk the pin file can be written only after the image is gone.
  await (oneOfSeveral ? pins.delete([name]) : pins.deleteOf(image));
  return removal;
}

function hasId({ configId }: StoredImage, name: string): boolean {
  const hex = ID.exec(name)?.[1];
  return hex !== undefined && configId.startsWith(`sha256:${hex}`);
}
