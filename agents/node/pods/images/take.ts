/** What a node does when it is told to copy an image: by `skein image load --all-nodes`, or for a Bundle. */

import { ARCHITECTURE, NODE_ARCHITECTURES } from '../../../../src/lib/architecture.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { CARRIED_TAG, platformTag, taggedName } from './names.ts';
import type { PeerImages } from './peer-images.ts';
import { type Built, canRun, describeForeign, isNative } from './platforms.ts';
import type { ImageStore } from './store.ts';

/** One of the images that an archive has for a name. `id` is its `configId`. */
export type LoadedImage = Built & { readonly id: string };

/**
 * A request to copy an image. Release 0.4.0 sends only `name`. For such a request the node falls
 * back to an image that it cannot run.
 */
export type TakeOrder = {
  readonly name: string;
  /** True: take any image that has the name. False: only an image that the node can run. */
  readonly anyArchitecture?: boolean | undefined;
  readonly loaded?: readonly LoadedImage[] | undefined;
};

/** `warning` is printed after the names of the nodes that got an image of another architecture. */
export type Taken = { readonly warning?: string };

type Holdings = { readonly store: ImageStore; readonly peers: PeerImages };

const UNAVAILABLE = 'no node within reach has it';

/** Copies and pins the image. Rejects with runtime-failed if it cannot be fetched. */
export async function takeImage(
  holdings: Holdings,
  order: TakeOrder,
  signal: AbortSignal,
): Promise<Taken> {
  const { name, loaded = [] } = order;
  const [foreign] = loaded.some(isNative) ? [] : loaded;
  if (foreign) return takeForeign(holdings, { ...foreign, name }, signal);
  await takeNamed(holdings.peers, order, signal);
  // Update the platform tags that this node already has, so that no older image stays pinned under
  // them.
  for (const image of loaded.filter((one) => !isNative(one))) {
    const tag = tagBeside(name, image);
    if (tag && (await holdings.store.find(tag, signal)))
      await hold(holdings, { id: image.id, tags: [tag] }, signal);
  }
  return {};
}

/**
 * Handles an archive that has no image for this node's architecture. The foreign image is still
 * taken, because its architecture label may be wrong, or the node may be a hub that holds images
 * for others.
 */
async function takeForeign(
  holdings: Holdings,
  image: LoadedImage & { readonly name: string },
  signal: AbortSignal,
): Promise<Taken> {
  const { store, peers } = holdings;
  const { name, id, architecture } = image;
  const what = `the archive has ${name} for ${architecture}, and not for ${ARCHITECTURE}`;
  const [named, runs] = [await store.find(name, signal), await canRun(image)];
  const beside = tagBeside(name, image);
  // A native image keeps its name. The exception is a runnable image that has no platform tag, such
  // as a 32-bit one, which replaces the native image.
  if (named && isNative(named) && (beside || !runs)) {
    if (beside) await hold(holdings, { id, tags: [beside] }, signal);
    const fate = beside ? `is ${beside}` : 'is not copied';
    return { warning: `${what}; the image there keeps the name, and this one ${fate}` };
  }
  const stale = beside && (await store.find(beside, signal)) ? [beside] : [];
  if (name.startsWith('sha256:')) await takeNamed(peers, { name, anyArchitecture: true }, signal);
  else await hold(holdings, { id, tags: [name, ...stale] }, signal);
  return runs ? {} : { warning: `${what}; its containers may not start there` };
}

/** The image's platform tag; undefined unless its architecture is one that nodes can have. */
function tagBeside(name: string, { architecture }: Built): string | undefined {
  const known = NODE_ARCHITECTURES.find((one) => one === architecture);
  return known && platformTag(name, known);
}

/** Takes the newest image that any node has under the name. */
async function takeNamed(peers: PeerImages, order: TakeOrder, signal: AbortSignal): Promise<void> {
  const { name } = order;
  // A replica holds the images of Bundles for other nodes and sites, so any architecture will do.
  // An older leader does not set `anyArchitecture`, so recognize such images by their tag.
  const anyArchitecture = order.anyArchitecture === true || CARRIED_TAG.test(name);
  const named = await peers.offer(name, signal);
  const local = named && (anyArchitecture || (await canRun(named))) ? named : undefined;
  const options = { which: 'any', localId: local?.id, anyArchitecture } as const;
  const outcome = await peers.fetch(name, options, signal);
  // Pin here too: the transfer pins the copy only if its source had a pin.
  if (outcome.kind === 'fetched') return peers.pins.add(name, outcome.id);
  if (outcome.kind !== 'failed' && local !== undefined) return peers.pins.add(name, local.id);
  if (outcome.kind !== 'failed' && order.anyArchitecture === undefined && !order.loaded)
    return takeNamed(peers, { name, anyArchitecture: true }, signal);
  const lack = named ? describeForeign([named], 'this node') : UNAVAILABLE;
  throw failure(name, outcome.kind === 'none' ? lack : outcome.message);
}

/** Gives the tags to the image with this id and pins them. Fetches the image if it is missing. */
async function hold(
  { store, peers }: Holdings,
  { id, tags }: { readonly id: string; readonly tags: readonly string[] },
  signal: AbortSignal,
): Promise<void> {
  const [tag = id] = tags;
  let image = await store.find(id, signal);
  if (image === undefined) {
    const outcome = await peers.fetch(id, { which: 'any', anyArchitecture: true, tag }, signal);
    image = await store.find(id, signal);
    if (image === undefined)
      throw failure(tag, 'message' in outcome ? outcome.message : UNAVAILABLE);
  }
  await store.rename(image.id, tags.map(taggedName), signal);
  await peers.loaded(tags, signal);
}

const failure = (name: string, why: string): SkeinError =>
  new SkeinError('runtime-failed', `image ${name}: ${why}`);
