/**
 * The tags under which nodes hold carried images. Such a tag contains the image's id, so it never
 * moves and takes no name from another image. Pure.
 */

import { hash } from 'node:crypto';
import { CARRIED_TAG, platformTag } from '../../../../agents/node/pods/images/names.ts';
import { parseImageName } from '../../../resources/core/pod/image-name.ts';
import type { CarriedImage } from './artifacts.ts';

/** `hub`: held for sites. `fleet`: held at a site. One cluster may be both. */
export type TagPrefix = 'hub' | 'fleet';

/** One image that replicas hold. `architecture` is set if it is a variant of a carried image. */
export type HeldImage = {
  readonly id: string;
  readonly tag: string;
  readonly architecture?: string;
};

const TAG_LENGTH_MAX = 128;

/**
 * Returns `shop:fleet-<id>` for `shop:1`. For an image with variants, `<id>` is a hash of their
 * ids. At a site, the tag of an image with `keepName` also ends in the original tag, here `-1`.
 * That records the kept name, so that it can be removed together with the carried tag.
 */
export function carriedTag(image: CarriedImage, prefix: TagPrefix): string {
  const { name, keepName, variants } = image;
  const ids = variants?.map(({ architecture, id }) => `${architecture} ${id}`).sort();
  const hex = ids ? hash('sha256', ids.join()) : image.id.slice('sha256:'.length);
  const repository = name.replace(/(?::[\w.-]+)?(?:@.*)?$/, '');
  const kept = keepName && prefix === 'fleet' ? `-${parseImageName(name)?.tag}` : '';
  const tag = `${prefix}-${hex}${kept}`;
  return `${repository}:${tag.slice(0, TAG_LENGTH_MAX)}`;
}

/**
 * Returns the images to hold, with their tags. Without variants, that is the image under its
 * carried tag. At a site, each variant has that tag with a platform suffix. At a hub no pod uses
 * the tags, so each variant gets a carried tag made of its own id. For the variant of `image.id`,
 * that is the tag which a leader of release 0.4.0 expects.
 */
export function heldImages(image: CarriedImage, prefix: TagPrefix): HeldImage[] {
  const tag = carriedTag(image, prefix);
  if (image.variants === undefined) return [{ id: image.id, tag }];
  return image.variants.map(({ id, architecture }) => ({
    id,
    architecture,
    tag:
      prefix === 'hub'
        ? carriedTag({ name: image.name, id }, prefix)
        : (platformTag(tag, architecture) ?? tag),
  }));
}

/** The image's id, or those of its variants. */
export const idsOf = ({ id, variants }: CarriedImage): string[] =>
  variants?.map((one) => one.id) ?? [id];

/** Undefined for any name that `carriedTag` has not made. */
export function prefixOfTag(name: string): TagPrefix | undefined {
  return CARRIED_TAG.exec(name)?.[1] as TagPrefix | undefined;
}
