/**
 * The tags under which nodes hold carried images. Such a tag contains the image's id, so it never
 * moves and takes no name from another image. Pure.
 */

import { CARRIED_TAG } from '../../../../agents/node/pods/images/peer-images.ts';
import { parseImageName } from '../../../resources/core/pod/image-name.ts';
import type { CarriedImage } from './artifacts.ts';

/** `hub`: held for sites. `fleet`: held at a site. One cluster may be both. */
export type TagPrefix = 'hub' | 'fleet';

const TAG_LENGTH_MAX = 128;

/** `shop:fleet-<id>` for `shop:1`. With `keepName` it ends in `-1`, so that both go together. */
export function carriedTag({ name, id, keepName }: CarriedImage, prefix: TagPrefix): string {
  const repository = name.replace(/(?::[\w.-]+)?(?:@.*)?$/, '');
  const kept = keepName && prefix === 'fleet' ? `-${parseImageName(name)?.tag}` : '';
  const tag = `${prefix}-${id.slice('sha256:'.length)}${kept}`;
  return `${repository}:${tag.slice(0, TAG_LENGTH_MAX)}`;
}

/** Undefined for any name that `carriedTag` has not made. */
export function prefixOfTag(name: string): TagPrefix | undefined {
  return CARRIED_TAG.exec(name)?.[1] as TagPrefix | undefined;
}
