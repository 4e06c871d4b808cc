/** Makes the objects of a revision use the images that it carries. Pure. */

import { canonicalName } from '../../../../resources/core/pod/image-name.ts';
import type { Artifacts } from '../../kinds/artifacts.ts';
import { carriedTag } from '../../kinds/carried-tags.ts';
import { imageFieldsOf } from '../../kinds/image-fields.ts';

/** Returns the object with the carried tag in place of each carried image's name. */
export function withCarriedImages<T extends object>(object: T, { images = [] }: Artifacts): T {
  if (images.length === 0) return object;
  const byName = new Map(images.map((image) => [canonicalName(image.name), image]));
  const copy = structuredClone(object);
  for (const { name, holder, nameKey, policyKey } of imageFieldsOf(copy)) {
    const image = byName.get(canonicalName(name));
    if (image === undefined) continue;
    holder[nameKey] = carriedTag(image, 'fleet');
    // No registry has the carried tag, so the node must not try to pull it. The policy is set
    // explicitly because the live object may have been defaulted to Always for a `latest` tag.
    if (policyKey !== undefined) holder[policyKey] = 'IfNotPresent';
  }
  return copy;
}
