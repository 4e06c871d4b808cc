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
import { fullName, type InspectedImage, imageStatus, listImages, shortName } from './cri-view.ts';
import { ignoring, type NativeApi, scopeOf } from './native-api.ts';

/** The manifest or index that a record refers to. */
export type Target = { readonly mediaType: string; readonly digest: string; readonly size: bigint };

export type Naming = {
  readonly id: string;
  readonly target: Target;
  readonly names: readonly string[];
  /** Mark the image as one that containerd needs. Default: each name keeps the mark that it has. */
  readonly isPinned?: boolean;
};

/** Without this label, CRI writes the records again at some later time. */
const MANAGED = { 'io.cri-containerd.image': 'managed' };
const PINNED = { 'io.cri-containerd.pinned': 'pinned' };
const POLL = { initialMs: 2, maxMs: 250 };
const CRI_LAG_MS_MAX = 60_000;

/** A record has the full name, unless `ctr images import` has taken a short one from an archive. */
const storedNames = (name: string) => new Set([fullName(name), shortName(fullName(name))]);

export async function recordOf(
  api: NativeApi,
  name: string,
  signal: AbortSignal,
): Promise<ImageRecord | undefined> {
  for (const stored of storedNames(name)) {
    const found = await api.images
      .get({ name: stored }, scopeOf(signal))
      .catch(ignoring(Code.NotFound));
    if (found) return found.image;
  }
  return undefined;
}

/** The records of an image's id and of its names. Their targets may differ in compression. */
export async function recordsOf(
  api: NativeApi,
  { id, tags, digests }: StoredImage,
  signal: AbortSignal,
): Promise<readonly ImageRecord[]> {
  const names = [id, ...tags, ...digests];
  const records = await Promise.all(names.map((name) => recordOf(api, name, signal)));
  return records.filter((record) => record !== undefined);
}

/** Gives the names to an image, in order. An image that had one of them keeps its id. */
export async function nameImage(
  api: NativeApi,
  naming: Naming,
  signal: AbortSignal,
): Promise<void> {
  await expandShortNames(api, naming.names, signal);
  await writeRecords(api, naming, signal);
}

/**
 * Replaces records that have one of the names in its short form by records with the full name.
 * If a short record were only deleted, CRI would list its name until containerd restarts.
 */
async function expandShortNames(
  api: NativeApi,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const shorts = names.map((name) => shortName(fullName(name)));
  const wanted = new Set(shorts.filter((short) => short !== fullName(short)));
  if (wanted.size === 0) return;
  for (const image of await listImages(api.cri, signal)) {
    for (const name of image.tags.filter((tag) => wanted.has(tag))) {
      if ((await imageStatus(api.cri, name, signal))?.id !== image.id) {
        const target = (await recordOf(api, image.id, signal))?.target;
        if (target) await writeRecords(api, { id: image.id, target, names: [name] }, signal);
      }
      await api.images.delete({ name }, scopeOf(signal)).catch(ignoring(Code.NotFound));
    }
  }
}

async function writeRecords(api: NativeApi, naming: Naming, signal: AbortSignal): Promise<void> {
  const { id, target, names, isPinned = false } = naming;
  const labels = { ...MANAGED, ...(isPinned && PINNED) };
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
  await expandShortNames(api, [name], signal);
  await api.images.delete({ name: fullName(name) }, scopeOf(signal)).catch(ignoring(Code.NotFound));
  const isShown = async (image: InspectedImage | undefined) =>
    image === undefined || (await recordOf(api, name, signal)) !== undefined;
  await untilShown(api, { name, isShown }, signal);
}

/**
 * As `ImageStore.rename`. Like Docker, it removes the digests of a repository together with the
 * image's last tag in that repository.
 */
export async function renameImage(
  api: NativeApi,
  change: { readonly image: StoredImage; readonly name: string; readonly tags: readonly string[] },
  signal: AbortSignal,
): Promise<void> {
  const { image, name, tags } = change;
  const record = (await recordOf(api, name, signal)) ?? (await recordsOf(api, image, signal))[0];
  if (!record?.target) throw new SkeinError('runtime-failed', `no such image: ${name}`);
  await nameImage(api, { id: image.id, target: record.target, names: tags }, signal);
  if (name.startsWith('sha256:')) return;
  const isBeside = (other: string) => repositoryOf(other) === repositoryOf(name);
  const left = [...image.tags, ...tags].filter((tag) => fullName(tag) !== fullName(name));
  const digests = left.some(isBeside) ? [] : image.digests.filter(isBeside);
  for (const one of [name, ...digests]) await unname(api, one, signal);
}

const repositoryOf = (name: string): string => fullName(name).replace(/(?:@.*|:[^:/]*)$/, '');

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
