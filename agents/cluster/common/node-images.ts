/** The images that a Node's status lists, whichever way a pod spells their names. */

import { canonicalName, parseImageName } from '../../../src/resources/core/pod/image-name.ts';
import type { Node } from '../../common/kinds.ts';

export type ListedImage = {
  readonly sizeBytes: number;
  /** All of its names, canonical. */
  readonly names: readonly string[];
};

const parsed = new WeakMap<object, ReadonlyMap<string, ListedImage>>();

/** By `canonicalName`. */
export function listedImages({ status }: Pick<Node, 'status'>): ReadonlyMap<string, ListedImage> {
  const images = status?.images ?? [];
  const listed =
    parsed.get(images) ??
    new Map(
      images.flatMap(({ names = [], sizeBytes = 0 }) => {
        const size = Math.max(0, Number(sizeBytes));
        const image: ListedImage = { sizeBytes: size, names: names.map(canonicalName) };
        return image.names.map((name) => [name, image] as const);
      }),
    );
  parsed.set(images, listed);
  return listed;
}

/**
 * The digest under which the registry of `name` has the image that pods run on the node. `version`
 * is the end of their `imageID`, or '' for a volume. Undefined if the node lists no such digest, as
 * for a sideloaded image.
 */
export function registryDigest(node: Node, name: string, version: string): string | undefined {
  const image = parseImageName(name);
  if (image === undefined) return undefined;
  const listed = listedImages(node);
  const prefix = `${image.registry}/${image.repository}@`;
  const ofName = listed.get(canonicalName(name))?.names.find((one) => one.startsWith(prefix));
  const digest = image.digest ?? (version ? `sha256:${version}` : ofName?.slice(prefix.length));
  return digest !== undefined && listed.has(prefix + digest) ? digest : undefined;
}
