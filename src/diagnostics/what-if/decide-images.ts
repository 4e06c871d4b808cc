/** Whether the node of a new pod can get the pod's images without the dead machine. Pure. */

import type { Pod } from '../../../agents/common/kinds.ts';
import { canonicalName } from '../../resources/core/pod/image-name.ts';
import { type Fate, staysDown } from './types.ts';

/** A replica's answer that it has an image, and would give it to other nodes. */
export type ImageOffer = { readonly node: string; readonly isHandmade: boolean };

export type ImageFacts = {
  /** The dead machine. */
  readonly machine: string;
  /** True if the node's status lists the image, which is given by its canonical name. */
  readonly isListed: (node: string, image: string) => boolean;
  /** By the image's name in the pod. An image that was not asked for is absent. */
  readonly offers: ReadonlyMap<string, readonly ImageOffer[]>;
};

type Need = {
  readonly image: string;
  readonly policy: string | undefined;
  /** What the pod's status says of the running image. It has a digest if a registry knows it. */
  readonly imageId?: string | undefined;
};

/** The pod's images that the status of `node` does not list. It lists only the largest. */
export function unlistedImages(pod: Pod, node: string, isListed: ImageFacts['isListed']): Need[] {
  const { initContainers = [], containers, volumes = [] } = pod.spec;
  const { initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
  const statuses = [...initContainerStatuses, ...containerStatuses];
  const run = [...initContainers, ...containers].map(({ name, image = '', imagePullPolicy }) => ({
    image,
    policy: imagePullPolicy,
    imageId: statuses.find((one) => one.name === name)?.imageID,
  }));
  const mounted = volumes.flatMap(({ image }) =>
    image ? { image: image.reference ?? '', policy: image.pullPolicy } : [],
  );
  return [...run, ...mounted].filter(({ image }) => !isListed(node, canonicalName(image)));
}

/** Returns `fate` with the images to fetch, or the obstacle of one that cannot be fetched. */
export function decideImages(pod: Pod, fate: Fate, facts: ImageFacts): Fate {
  if (fate.kind !== 'moves') return fate;
  const images = new Set<string>();
  for (const { image, policy, imageId } of unlistedImages(pod, fate.node, facts.isListed)) {
    const offers = facts.offers.get(image) ?? [];
    if (offers.some(({ node }) => node === fate.node)) continue;
    if (policy === 'Never') return staysDown({ reason: 'ImageNeverPulled', image });
    // The offers count first: with the containerd store, a loaded image has a digest too.
    const isHandmade = offers[0]?.isHandmade ?? (!!imageId && !imageId.includes('@'));
    if (isHandmade && offers.every(({ node }) => node === facts.machine))
      return staysDown({ reason: 'ImageMissing', image });
    images.add(image);
  }
  return images.size > 0 ? { ...fate, images: [...images] } : fate;
}
