/**
 * Gives and takes the names of images. containerd has one record for each name, and one for the
 * image's id. CRI learns of changed records through events, so each change waits until CRI shows it.
 */

import { sleep } from '../../../../../../src/lib/async.ts';
import { backoffMs } from '../../../../../../src/lib/backoff.ts';
import { SkeinError } from '../../../../../../src/lib/errors.ts';
import type { StoredImage } from '../../../images/store.ts';
import { Code } from '../../../plugins/grpc-error.ts';
import type { Image as ImageRecord } from '../generated/images.generated.ts';
import { fullName, type InspectedImage, imageStatus } from './cri-view.ts';
import { ignoring, type NativeApi, scopeOf } from './native-api.ts';

/** The manifest or index that a record refers to. */
export type Target = { readonly mediaType: string; readonly digest: string; readonly size: bigint };

export type Naming = {
  readonly id: string;
  readonly target: Target;
  readonly names: readonly string[];
  /** Mark the image as one that containerd needs. Default: each name keeps the mark that it has. */
  readonly isPinned?: boolean;
  /** Mark the records with the label `TEMPORARY`. Default false. */
  readonly isTemporary?: boolean;
};

/** Without this label, CRI writes the records again at some later time. */
const MANAGED = { 'io.cri-containerd.image': 'managed' };
const PINNED = { 'io.cri-containerd.pinned': 'pinned' };
/** Marks a name that points at an outdated image for a moment: see `short-names.ts`. */
export const TEMPORARY = 'dev.skein.temporary';
const POLL = { initialMs: 2, maxMs: 250 };
const CRI_LAG_MS_MAX = 60_000;

export async function recordOf(
  api: NativeApi,
  name: string,
  signal: AbortSignal,
): Promise<ImageRecord | undefined> {
  const request = { name: fullName(name) };
  return (await api.images.get(request, scopeOf(signal)).catch(ignoring(Code.NotFound)))?.image;
}

/** The records of an image's id and of its names. Their targets may differ in compression. */
export async function recordsOf(
  api: NativeApi,
  image: StoredImage,
  signal: AbortSignal,
): Promise<readonly ImageRecord[]> {
  const ofId = await recordOf(api, image.id, signal);
  // If an image has no record of its id, CRI may list it with tags that now belong to another image
  // (see remove-image.ts).
  const tags = ofId ? image.tags : await ownTags(api, image, signal);
  const ofNames = [...tags, ...image.digests].map((name) => recordOf(api, name, signal));
  return [ofId, ...(await Promise.all(ofNames))].filter((record) => record !== undefined);
}

/** The tags under which CRI finds this image. */
export async function ownTags(
  { cri }: NativeApi,
  { id, tags }: StoredImage,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const holders = await Promise.all(tags.map((tag) => imageStatus(cri, tag, signal)));
  return tags.filter((_, at) => holders[at]?.id === id);
}

/** Gives the names to an image, in order. It ignores short records, unlike `nameImage`. */
export async function writeRecords(
  api: NativeApi,
  naming: Naming,
  signal: AbortSignal,
): Promise<void> {
  const { id, target, names, isPinned = false, isTemporary = false } = naming;
  // containerd deletes a label that is set to the empty text.
  const labels = { ...MANAGED, ...(isPinned && PINNED), [TEMPORARY]: isTemporary ? 'true' : '' };
  const paths = ['target', ...Object.keys(labels).map((key) => `labels.${key}`)];
  for (const name of names) {
    const image = { name: fullName(name), target, labels };
    const created = await api.images
      .create({ image }, scopeOf(signal))
      .catch(ignoring(Code.AlreadyExists));
    if (!created) await api.images.update({ image, updateMask: { paths } }, scopeOf(signal));
  }
  for (const name of names) {
    const isShown = async (image: InspectedImage | undefined) =>
      image?.id === id ||
      // Another load or pull has taken the name meanwhile.
      (await recordOf(api, name, signal))?.target?.digest !== target.digest;
    await untilShown(api, { name, isShown }, signal);
  }
}

/** Takes a name from its image. Succeeds if no image has it. */
export async function unname(api: NativeApi, name: string, signal: AbortSignal): Promise<void> {
  await api.images.delete({ name: fullName(name) }, scopeOf(signal)).catch(ignoring(Code.NotFound));
  const isShown = async (image: InspectedImage | undefined) =>
    image === undefined || (await recordOf(api, name, signal)) !== undefined;
  await untilShown(api, { name, isShown }, signal);
}

async function untilShown(
  { cri, clock }: NativeApi,
  change: { name: string; isShown: (image: InspectedImage | undefined) => Promise<boolean> },
  signal: AbortSignal,
): Promise<void> {
  const { name, isShown } = change;
  const untilMs = clock.monotonicMs() + CRI_LAG_MS_MAX;
  for (let polls = 0; !(await isShown(await imageStatus(cri, name, signal))); polls++) {
    if (clock.monotonicMs() > untilMs) {
      const text = `containerd has changed the image ${name}, but does not show that through CRI; journalctl -u containerd on the node says why`;
      throw new SkeinError('runtime-failed', text, { retryable: true });
    }
    await sleep(backoffMs(polls, POLL), clock, signal);
  }
}
