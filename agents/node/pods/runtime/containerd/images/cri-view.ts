/**
 * Images as CRI shows them, under the names that Docker would show. containerd writes
 * `docker.io/library/app:1` where Docker writes `app:1`, and nodes exchange these names.
 */

import { jsonOrUndefined } from '../../../../../../src/lib/json-or-undefined.ts';
import {
  DEFAULT_REGISTRY,
  parseImageName,
} from '../../../../../../src/resources/core/pod/image-name.ts';
import type { StoredImage } from '../../../images/store.ts';
import type { Image } from '../../../plugins/generated/cri.generated.ts';
import { type Cri, call } from '../cri.ts';

/** The fields of an image's configuration that Skein uses. */
export type ImageSpec = {
  readonly architecture?: string;
  readonly config?: { readonly User?: string };
  readonly rootfs?: { readonly diff_ids?: readonly string[] | null };
};

export type CriImage = StoredImage & { readonly isPinned: boolean };
export type InspectedImage = CriImage & { readonly spec: ImageSpec };

/** The second name of the image that stands in for containerd's sandbox image. It marks that image. */
export const STAND_IN_NAME = 'skein/sandbox-stand-in:1';

/** The name as containerd stores it. An id, or a text that is no name, stays as it is. Pure. */
export function fullName(text: string): string {
  const name = text.startsWith('sha256:') ? undefined : parseImageName(text);
  if (name === undefined) return text;
  const { registry, repository, tag, digest } = name;
  return `${registry}/${repository}${digest === undefined ? `:${tag}` : `@${digest}`}`;
}

/** The name as Docker shows it. Pure. */
export function shortName(full: string): string {
  if (!full.startsWith(`${DEFAULT_REGISTRY}/`)) return full;
  const path = full.slice(DEFAULT_REGISTRY.length + 1);
  return [path.replace(/^library\//, ''), path].find((one) => fullName(one) === full) ?? full;
}

export const isStandIn = ({ tags }: StoredImage): boolean => tags.includes(STAND_IN_NAME);

/** All images, also the stand-in. */
export async function listImages(cri: Cri, signal: AbortSignal): Promise<readonly CriImage[]> {
  const { images } = await call('listing images', signal, (options) =>
    cri.images.listImages({}, options),
  );
  return images.map(imageOf);
}

/** What CRI shows under this name or id. It misses a short name, unlike `inspectImage`. */
export async function imageStatus(
  cri: Cri,
  name: string,
  signal: AbortSignal,
): Promise<InspectedImage | undefined> {
  // Given a short name such as `db`, containerd would also take an image whose id begins so.
  const request = { image: { image: fullName(name) }, verbose: true };
  const { image, info } = await call(`inspecting image ${name}`, signal, (options) =>
    cri.images.imageStatus(request, options),
  );
  if (image === undefined) return undefined;
  const verbose = jsonOrUndefined(info['info'] ?? '') as { imageSpec?: ImageSpec } | undefined;
  return { ...imageOf(image), spec: verbose?.imageSpec ?? {} };
}

function imageOf({ id, repoTags, repoDigests, size, pinned }: Image): CriImage {
  return {
    id,
    configId: id,
    // CRI lists a name twice if both a short and a full record have had it.
    tags: [...new Set(repoTags.map(shortName))].sort(),
    digests: repoDigests.map(shortName),
    sizeBytes: Number(size),
    isPinned: pinned,
  };
}
