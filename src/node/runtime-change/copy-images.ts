/** Copies a node's images from its former runtime to the new one. Deletes nothing in either. */

import { SANDBOX_IMAGE } from '../../../agents/node/pods/common/settings.ts';
import { digestOfTag, digestTag } from '../../../agents/node/pods/images/names.ts';
import { CARRIED_TAG, LOAD_DEADLINE_MS } from '../../../agents/node/pods/images/peer-images.ts';
import { ImagePins } from '../../../agents/node/pods/images/pins.ts';
import {
  type ImageStore,
  imageDisk,
  type StoredImage,
} from '../../../agents/node/pods/images/store.ts';
import type { ContainerRuntime } from '../../../agents/node/pods/ports.ts';
import { hasCode, messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';

export type CopyComponents = {
  readonly from: { readonly imageStore: ImageStore };
  readonly to: {
    readonly imageStore: ImageStore;
    readonly runtime: Pick<ContainerRuntime, 'info'>;
  };
  readonly log: Logger;
};

type Copy = {
  readonly image: StoredImage;
  /** Digests appear as tags, as on an image from a peer; see `digestTag`. */
  readonly names: readonly string[];
  /** True if no registry can supply the image again. */
  readonly isIrreplaceable: boolean;
};

const LIST_DEADLINE_MS = 300_000;
/** An image takes its size once as an archive and once unpacked. */
const COPIES = 2;
/** Below this share of free disk, the collection of images would soon remove the copy again. */
const FREE_SHARE_MIN = 0.2;

/**
 * Copies the irreplaceable images, and rejects if one of them fails. Then copies the others, as far
 * as the disk has room. Skips what an earlier call has copied. `directory` holds the pins.
 */
export async function copyImages(
  components: CopyComponents,
  directory: string,
  signal: AbortSignal,
): Promise<void> {
  const { from, log } = components;
  const within = (ms: number) => AbortSignal.any([signal, AbortSignal.timeout(ms)]);
  const copies = await listCopies(from.imageStore, directory, within(LIST_DEADLINE_MS));
  copies.sort((a, b) => Number(b.isIrreplaceable) - Number(a.isIrreplaceable));
  for (const copy of copies) {
    const [image = copy.image.configId] = copy.names;
    try {
      await copyImage(components, copy, within(LOAD_DEADLINE_MS));
    } catch (cause) {
      signal.throwIfAborted();
      const error = messageOf(cause);
      if (copy.isIrreplaceable) {
        const problem = `the image ${image}, which no registry has, cannot be copied (${error}); fix that, or remove the image`;
        throw new SkeinError('runtime-failed', problem, { cause });
      }
      log.warn({ image, error }, 'an image was not copied, and is pulled when a pod needs it');
    }
  }
}

async function listCopies(
  store: ImageStore,
  directory: string,
  signal: AbortSignal,
): Promise<Copy[]> {
  const isPinned = await readPins(directory);
  const copies: Copy[] = [];
  for (const image of await store.list(signal)) {
    // Each runtime builds its own.
    if (image.tags.some((tag) => tag.endsWith(SANDBOX_IMAGE))) continue;
    const digests = (await store.hasRegistry(image, signal)) ? image.digests : [];
    const names = [...new Set([...image.tags, ...digests.flatMap((one) => digestTag(one) ?? [])])];
    // No pod can ask for an image that has lost its names, as the leftovers of builds have.
    if (names.length === 0 && !isPinned(image)) continue;
    const isSideloaded = !names.some(digestOfTag) || names.some((name) => CARRIED_TAG.test(name));
    copies.push({ image, names, isIrreplaceable: isSideloaded || isPinned(image) });
  }
  return copies;
}

/** Pins that would have to be inferred are of sideloaded images, which are copied in any case. */
function readPins(directory: string): Promise<(image: StoredImage) => boolean> {
  const infer = () => Promise.reject(new SkeinError('data-damaged', 'there are no pins'));
  return new ImagePins(`${directory}/pins.json`, infer).read().catch((error: unknown) => {
    if (!hasCode(error, 'data-damaged')) throw error;
    return () => false;
  });
}

async function copyImage(
  { from, to, log }: CopyComponents,
  { image: { id, configId, sizeBytes }, names, isIrreplaceable }: Copy,
  signal: AbortSignal,
): Promise<void> {
  const store = to.imageStore;
  if ((await store.find(configId, signal)) === undefined) {
    const { availableBytes, capacityBytes } = await imageDisk(to.runtime, signal);
    if (!isIrreplaceable && availableBytes - COPIES * sizeBytes < FREE_SHARE_MIN * capacityBytes) {
      throw new SkeinError('store-full', 'the disk has too little room');
    }
    log.info({ image: names[0] ?? configId, sizeBytes }, 'copying an image to the new runtime');
    await store.load(await from.imageStore.save(id, signal), signal);
  }
  const copy = await store.find(configId, signal);
  if (copy === undefined) throw new SkeinError('runtime-failed', 'it is missing after its load');
  await store.rename(copy.id, names, signal);
}
