/**
 * Gives and takes the names of images. containerd has one record for each name, and one for the
 * image's id. CRI learns of changed records through events, so each change waits until CRI shows it.
 */

import { sleep } from '../../../../../../src/lib/async.ts';
import { backoffMs } from '../../../../../../src/lib/backoff.ts';
import { SkeinError } from '../../../../../../src/lib/errors.ts';
import { KeyedMutex } from '../../../../../../src/lib/keyed-mutex.ts';
import type { StoredImage } from '../../../images/store.ts';
import { Code } from '../../../plugins/grpc-error.ts';
import type { Image as ImageRecord } from '../generated/images.generated.ts';
import { fullName, type InspectedImage, imageStatus, listImages } from './cri-view.ts';
import { ignoring, type NativeApi, scopeOf } from './native-api.ts';
import { shortRecordOf } from './short-record.ts';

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

/** By name. While a short name is being expanded, its full name may belong to an outdated image. */
const expansions = new KeyedMutex();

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
  for (const name of naming.names) await expandShortName(api, name, signal);
  await writeRecords(api, naming, signal);
}

/**
 * If containerd has a record with the short form of `name`, replaces it by one with the full name.
 * The short record is deleted last, so the next call completes an interrupted one.
 *
 * CRI lists a short record under the full name, and keeps that name on an image even after the
 * record has moved or gone. It takes the name from an image only when a full record leaves that
 * image. So the full record first visits each outdated image that has the name.
 */
export async function expandShortName(
  api: NativeApi,
  name: string,
  signal: AbortSignal,
): Promise<void> {
  const release = await expansions.take(fullName(name), signal);
  try {
    const short = await shortRecordOf(api.cri, name, signal);
    if (!short?.target) return;
    const { target } = short;
    const id = (await (await api.contentFiles(signal)).manifestOf(target.digest))?.config?.digest;
    const listed = await listImages(api.cri, signal);
    const holders = listed.filter(({ tags }) => tags.includes(short.name));
    // CRI has not learned of the record yet, or the record is no image for this machine.
    if (id === undefined || !holders.some((holder) => holder.id === id)) return;
    for (const outdated of holders.filter((holder) => holder.id !== id)) {
      const own = (await recordOf(api, outdated.id, signal))?.target;
      if (own) await writeRecords(api, { id: outdated.id, target: own, names: [name] }, signal);
    }
    // containerd 1.7 writes no record of the id when an import replaces a name.
    await writeRecords(api, { id, target, names: [id, name] }, signal);
    await api.images.delete({ name: short.name }, scopeOf(signal)).catch(ignoring(Code.NotFound));
  } finally {
    release();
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
