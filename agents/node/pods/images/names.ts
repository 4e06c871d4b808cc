/** The names under which the container runtime knows images. Pure. */

import { NODE_ARCHITECTURES } from '../../../../src/lib/architecture.ts';
import { canonicalName, DIGEST_TAG } from '../../../../src/resources/core/pod/image-name.ts';
import type { Pod } from '../../../common/kinds.ts';
import type { StoredImage } from './store.ts';

/** The tag of an image that a Bundle carries: a prefix, the image's id, and perhaps its own tag. */
export const CARRIED_TAG = /:(hub|fleet)-[0-9a-f]{64}(?:-[\w.-]+)?$/;
const PLATFORM_SUFFIX = new RegExp(`--linux-(?:${NODE_ARCHITECTURES.join('|')})$`);
const TAG_LENGTH_MAX = 128;

/**
 * The tag that stands for a name with a digest: `app@sha256:12..` is `app:sha256-12..`. Docker notes digests
 * only when it pulls; an image that came from another node carries its digest in this way.
 */
export function digestTag(text: string): string | undefined {
  const [, repository, hex] = /^(.+?)(?::[\w][\w.-]*)?@sha256:([0-9a-f]{64})$/.exec(text) ?? [];
  return repository && `${repository}:sha256-${hex}`;
}

/** `app@sha256:12..` for the tag that stands for it; undefined for any other name. */
export function digestOfTag(text: string): string | undefined {
  const colon = text.lastIndexOf(':');
  const hex = DIGEST_TAG.exec(text.slice(colon + 1))?.[1];
  return hex && `${text.slice(0, colon)}@sha256:${hex}`;
}

/** The name with its tag, as Docker wants it where a tag is given: `app:latest` for app. */
export function taggedName(text: string): string {
  return text.slice(text.lastIndexOf('/') + 1).includes(':') ? text : `${text}:latest`;
}

/** `app@sha256:12..` for any name of the repository `app`. */
export function withDigest(text: string, digest: string): string {
  return `${text.replace(/@.*$/, '').replace(/:[^/]*$/, '')}@${digest}`;
}

/** The reference to pull: without the tag if it has a digest. */
export function pullName(text: string): string {
  return text.replace(/:[\w][\w.-]*@/, '@');
}

/** True if one of `names`, which are canonical, is the image's id or one of its names. */
export function isNamed({ id, tags, digests }: StoredImage, names: ReadonlySet<string>): boolean {
  return names.has(id) || [...tags, ...digests].some((name) => names.has(canonicalName(name)));
}

/** The images of all containers and image volumes of a pod. */
export const imagesOf = (pod: Pod): readonly string[] => [...runBy(pod), ...mountedBy(pod)];

/** True if the pod has the image as a volume, and no container runs it. */
export const isOnlyMounted = (pod: Pod, name: string): boolean =>
  mountedBy(pod).includes(name) && !runBy(pod).includes(name);

function runBy({ spec }: Pod): string[] {
  const { initContainers = [], containers, ephemeralContainers = [] } = spec;
  return [...initContainers, ...containers, ...ephemeralContainers].flatMap(
    ({ image }) => image ?? [],
  );
}

function mountedBy({ spec }: Pod): string[] {
  return (spec.volumes ?? []).flatMap(({ image }) => image?.reference ?? []);
}

/**
 * The name of an image for the nodes of one architecture: `app:1--linux-arm64` for `app:1`. Undefined
 * for an id, a name with a digest, and a platform tag. Pure.
 */
export function platformTag(name: string, architecture: string): string | undefined {
  if (name.startsWith('sha256:') || name.includes('@') || PLATFORM_SUFFIX.test(name))
    return undefined;
  const [tagged, suffix] = [taggedName(name), `--linux-${architecture}`];
  return tagged.slice(0, tagged.lastIndexOf(':') + 1 + TAG_LENGTH_MAX - suffix.length) + suffix;
}

/** The platform tags of a name, for every architecture of nodes. Pure. */
export const platformTags = (name: string): string[] =>
  NODE_ARCHITECTURES.flatMap((architecture) => platformTag(name, architecture) ?? []);

/** `app:1` for `app:1--linux-arm64`; any other name as it is. Pure. */
export const plainName = (name: string): string => name.replace(PLATFORM_SUFFIX, '');
