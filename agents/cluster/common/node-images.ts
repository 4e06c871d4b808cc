/** The images that a Node's status lists, whichever way a pod spells their names. */

import { canonicalName } from '../../../src/resources/core/pod/image-name.ts';
import type { Node } from '../../common/kinds.ts';

export type ListedImage = {
  readonly sizeBytes: number;
  /** True if the image has a registry's digest. */
  readonly isPulled: boolean;
};

const parsed = new WeakMap<object, ReadonlyMap<string, ListedImage>>();

/** By `canonicalName`. */
export function listedImages({ status }: Pick<Node, 'status'>): ReadonlyMap<string, ListedImage> {
  const images = status?.images ?? [];
  const listed =
    parsed.get(images) ??
    new Map(
      images.flatMap(({ names = [], sizeBytes = 0 }) => {
        const isPulled = names.some((name) => name.includes('@'));
        const image = { sizeBytes: Math.max(0, Number(sizeBytes)), isPulled };
        return names.map((name) => [canonicalName(name), image] as const);
      }),
    );
  parsed.set(images, listed);
  return listed;
}
