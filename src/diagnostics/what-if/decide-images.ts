/** Whether the node of a new pod can get the pod's images without the dead machine. Pure. */

import { imagesToStart, type PodImage } from '../../../agents/cluster/common/pod-images.ts';
import type { Pod } from '../../../agents/common/kinds.ts';
import { canonicalName } from '../../resources/core/pod/image-name.ts';
import { type Fate, staysDown } from './types.ts';

/** A replica's answer that it has an image, and would give it to other nodes. */
export type ImageOffer = {
  readonly node: string;
  readonly isHandmade: boolean;
  /** True for a spare copy that no pod of that node has used. Default false. */
  readonly isSpare?: boolean;
};

export type ImageFacts = {
  /** The dead machine. */
  readonly machine: string;
  /** True if the node's status lists the image, which is given by its canonical name. */
  readonly isListed: (node: string, image: string) => boolean;
  /** By the image's name in the pod. An image that was not asked for is absent. */
  readonly offers: ReadonlyMap<string, readonly ImageOffer[]>;
};

/** The pod's images that the status of `node` does not list, or that may be withheld there. */
export function imagesInDoubt(
  pod: Pod,
  node: string,
  isListed: ImageFacts['isListed'],
): PodImage[] {
  return imagesToStart(pod).filter(
    ({ name, policy }) => policy === 'Never' || !isListed(node, canonicalName(name)),
  );
}

/** Returns `fate` with the images to fetch, or the obstacle of one that cannot be fetched. */
export function decideImages(pod: Pod, fate: Fate, facts: ImageFacts): Fate {
  if (fate.kind !== 'moves') return fate;
  const images = new Set<string>();
  let withheld: string | undefined;
  for (const { name: image, policy, imageId } of imagesInDoubt(pod, fate.node, facts.isListed)) {
    const offers = facts.offers.get(image) ?? [];
    const local = offers.find(({ node }) => node === fate.node);
    // Only the node knows for which namespaces and pull secrets it keeps a registry's image.
    if (policy === 'Never' && local?.isSpare && !local.isHandmade) withheld ??= image;
    if (local || facts.isListed(fate.node, canonicalName(image))) continue;
    if (policy === 'Never') return staysDown({ reason: 'ImageNeverPulled', image });
    // The offers count first: with the containerd store, a loaded image has a digest too.
    const isHandmade = offers[0]?.isHandmade ?? (!!imageId && !imageId.includes('@'));
    if (isHandmade && offers.every(({ node }) => node === facts.machine))
      return staysDown({ reason: 'ImageMissing', image });
    images.add(image);
  }
  if (withheld) return staysDown({ reason: 'ImageWithheld', image: withheld });
  return images.size > 0 ? { ...fate, images: [...images] } : fate;
}
