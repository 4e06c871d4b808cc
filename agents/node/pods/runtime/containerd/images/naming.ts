/** Gives and moves the names of images, whether containerd has stored them in full or short. */

import { SkeinError } from '../../../../../../src/lib/errors.ts';
import type { StoredImage } from '../../../images/store.ts';
import { fullName } from './cri-view.ts';
import type { NativeApi } from './native-api.ts';
import { type Naming, recordOf, recordsOf, unname, writeRecords } from './records.ts';
import { expandShortName } from './short-names.ts';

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
