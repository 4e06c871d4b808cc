/** Copies a node's images from its former runtime to the new one. Deletes nothing in either. */

import { CARRIED_TAG, digestOfTag, digestTag } from '../../../agents/node/pods/images/names.ts';
import { LOAD_DEADLINE_MS } from '../../../agents/node/pods/images/peer-images.ts';
import { ImagePins } from '../../../agents/node/pods/images/pins.ts';
import {
  type ImageStore,
  imageDisk,
  type StoredImage,
} from '../../../agents/node/pods/images/store.ts';
import type { ContainerRuntime } from '../../../agents/node/pods/ports.ts';
import { hasCode, messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { SANDBOX_IMAGE } from '../../resources/core/pod/image-name.ts';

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
/** Even irreplaceable images leave this share of the disk free, since the Raft log may be on it. */
const RESERVED_SHARE = 0.05;
const MIB = 2 ** 20;

/**
 * Copies the irreplaceable images, and rejects if they do not all fit or one of them fails. Then
 * copies the others, as far as the disk has room. Skips what an earlier call has copied.
 * `directory` holds the pins.
 */
export async function copyImages(
  components: CopyComponents,
  directory: string,
  signal: AbortSignal,
): Promise<void> {
  const { from, log } = components;
  const within = (ms: number) => AbortSignal.any([signal, AbortSignal.timeout(ms)]);
  const copies = await listCopies(from.imageStore, directory, within(LIST_DEADLINE_MS));
  await requireRoom(components.to, copies, within(LIST_DEADLINE_MS));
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

/** Rejects with store-full unless the irreplaceable images that the new runtime lacks all fit. */
async function requireRoom(
  { imageStore, runtime }: CopyComponents['to'],
  copies: readonly Copy[],
  signal: AbortSignal,
): Promise<void> {
  let copiedBytes = 0;
  for (const { image } of copies.filter(({ isIrreplaceable }) => isIrreplaceable)) {
    if (!(await imageStore.find(image.configId, signal))) copiedBytes += COPIES * image.sizeBytes;
  }
  if (copiedBytes === 0) return;
  const { availableBytes, capacityBytes } = await imageDisk(runtime, signal);
  const neededBytes = copiedBytes + RESERVED_SHARE * capacityBytes;
  if (neededBytes <= availableBytes) return;
  const { rootDir } = await runtime.info(signal);
  throw new SkeinError(
    'store-full',
    `the images that no registry has need ${Math.ceil(neededBytes / MIB)} MiB free in ${rootDir}, which has ${Math.floor(availableBytes / MIB)} MiB; make room, or remove the images that no pod needs`,
  );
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
  // The names move to the copy, so that pods go on with the image that they have run until now.
  for (const name of names) {
    const other = await store.find(name, signal);
    if (other === undefined || other.configId === configId) continue;
    const keptAs = replacedName(name, other.configId);
    await store.rename(other.id, [keptAs], signal);
    log.warn({ image: name, keptAs }, 'the new runtime had another image of this name');
  }
  await store.rename(copy.id, names, signal);
}

/** `app:replaced-<12 digits of the id>` for `app:1`. */
const replacedName = (name: string, configId: string): string =>
  `${name.slice(0, name.lastIndexOf(':'))}:replaced-${configId.replace('sha256:', '').slice(0, 12)}`;
