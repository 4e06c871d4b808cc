/** Decides which nodes should get or lose the images that the hub carries to its sites. Pure. */

import { plainName, platformTags } from '../../../../../agents/node/pods/images/names.ts';
import { canonicalName } from '../../../../resources/core/pod/image-name.ts';
import type { Artifacts, CarriedImage } from '../../kinds/artifacts.ts';
import {
  carriedTag,
  heldImages,
  idsOf,
  prefixOfTag,
  type TagPrefix,
} from '../../kinds/carried-tags.ts';
import type { NodeImages } from './ports.ts';

type Release = { readonly node: string; readonly name: string };

/** The number of replicas that hold each image and package. Other nodes copy them on demand. */
export const COPIES = 3;

/** The id of the image that has this name on the node. */
export function idOf({ images = [] }: NodeImages, name: string): string | undefined {
  const wanted = canonicalName(name);
  return images.find(({ tags }) => tags.some((tag) => canonicalName(tag) === wanted))?.id;
}

export function nodesWith(nodes: readonly NodeImages[], id: string): string[] {
  return nodes.flatMap(({ node, images }) => (images?.some((one) => one.id === id) ? node : []));
}

/**
 * Returns the nodes among `others` that should copy `tag`, so that `COPIES` nodes have it. The
 * leader is not in `others`, and counts as one copy.
 */
export function decideCopies(others: readonly NodeImages[], tag: string): string[] {
  const answering = others.filter(({ images }) => images !== undefined);
  const lacking = answering.filter((node) => idOf(node, tag) === undefined);
  const copies = 1 + answering.length - lacking.length;
  return lacking.slice(0, Math.max(0, COPIES - copies)).map(({ node }) => node);
}

/**
 * Returns the images with `keepName`, which must also be available under their original names. If
 * two different images claim the same name, both are left out.
 */
export function keptNames(revisions: readonly Artifacts[]): CarriedImage[] {
  const kept = revisions.flatMap(({ images = [] }) => images).filter(({ keepName }) => keepName);
  return kept.filter((image) =>
    kept.every(
      (other) =>
        idsOf(other).join() === idsOf(image).join() ||
        canonicalName(other.name) !== canonicalName(image.name),
    ),
  );
}

/**
 * Returns the nodes that must be told that `image.name` means this image: nodes where the name
 * points to another image, and replicas that have the image but not under that name.
 */
export function decideRenames(
  nodes: readonly NodeImages[],
  image: CarriedImage,
  replicas: readonly string[],
): string[] {
  const ids = idsOf(image);
  const holders = ids
    .flatMap((id) => nodesWith(nodes, id))
    .filter((node) => replicas.includes(node));
  return nodes.flatMap((one) => {
    const named = idOf(one, image.name);
    return (named === undefined ? holders.includes(one.node) : !ids.includes(named))
      ? one.node
      : [];
  });
}

/**
 * Returns the image names to remove from each node, because no stored revision needs them.
 * An image's original name (`keepName`) is listed before its carried tag: that tag is the only
 * record that the fleet gave the name, so it must be removed last.
 */
export function decideReleases(
  nodes: readonly NodeImages[],
  stored: readonly CarriedImage[],
  prefix: TagPrefix,
): Release[] {
  const needed = new Set(
    stored
      .flatMap((image) => [
        carriedTag(image, prefix),
        ...heldImages(image, prefix).map(({ tag }) => tag),
      ])
      .map(canonicalName),
  );
  const isUnneeded = (tag: string) =>
    prefixOfTag(tag) === prefix && !needed.has(canonicalName(tag));
  return nodes.flatMap(({ node, images = [] }) =>
    images.flatMap(({ tags }) => {
      const unneeded = tags.filter(isUnneeded);
      const kept = tags.filter((name) => {
        const records = tags.filter((tag) => recordsName(tag, name));
        return records.length > 0 && records.every(isUnneeded);
      });
      return [...kept, ...unneeded].map((name) => ({ node, name }));
    }),
  );
}

/**
 * True if `tag` is the carried tag of an image that keeps the original name `name`, or a platform
 * tag of that carried tag.
 */
function recordsName(tag: string, name: string): boolean {
  const hex = /:fleet-([0-9a-f]{64})/.exec(tag)?.[1];
  if (hex === undefined) return false;
  const own = carriedTag({ name: plainName(name), id: `sha256:${hex}`, keepName: true }, 'fleet');
  return [own, ...platformTags(own)].includes(tag);
}
