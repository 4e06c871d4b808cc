/** How static pods and their mirrors are told from pods of the API. Pure. */

import { MIRROR_ANNOTATION } from '../../../../src/resources/core/pod/validation/pod-spec.ts';
import type { Pod } from '../kinds.ts';

export { MIRROR_ANNOTATION };
export const HASH_ANNOTATION = 'kubernetes.io/config.hash';
export const SOURCE_ANNOTATION = 'kubernetes.io/config.source';
export const SEEN_ANNOTATION = 'kubernetes.io/config.seen';

/** The API's own uids have dashes, so that nobody can pass a pod off as static with annotations. */
const STATIC_UID = /^[0-9a-f]{32}$/;

/** What this node has of a name: a pod that is to run, one that ends or may be found yet, or none. */
export type StaticState =
  | { readonly kind: 'wanted'; readonly pod: Pod }
  | { readonly kind: 'unsettled' }
  | { readonly kind: 'none' };

export type StaticSteps = {
  readonly start: readonly Pod[];
  /** Pods whose file is gone, or has another pod by now. */
  readonly end: readonly Pod[];
};

/** True for a pod that comes from a file of this node, false for its mirror. */
export function isStatic({ metadata }: Pod): boolean {
  return STATIC_UID.test(metadata.uid ?? '');
}

/** The uid of the static pod that this pod of the API shows; undefined for any other pod. */
export function mirroredUid({ metadata }: Pod): string | undefined {
  return metadata.annotations?.[MIRROR_ANNOTATION];
}

/** `namespace/name`, which a static pod has in common with its mirror. */
export function nameKey({ metadata }: Pod): string {
  return `${metadata.namespace ?? 'default'}/${metadata.name}`;
}

/** What to start and to end. A changed pod starts when the one before it has ended: both have one name. */
export function compareStatic(wanted: readonly Pod[], present: Iterable<Pod>): StaticSteps {
  const uids = new Set(wanted.map(({ metadata }) => metadata.uid));
  const here = [...present].filter(isStatic);
  const names = new Set(here.map(nameKey));
  return {
    start: wanted.filter((pod) => !names.has(nameKey(pod))),
    end: here.filter(({ metadata }) => !uids.has(metadata.uid)),
  };
}

/** What there is of a name; `wanted` is undefined until the manifests have been read. */
export function staticState(
  wanted: readonly Pod[] | undefined,
  present: Iterable<Pod>,
  key: string,
): StaticState {
  if (wanted === undefined) return { kind: 'unsettled' };
  const pod = wanted.find((one) => nameKey(one) === key);
  if (pod !== undefined) return { kind: 'wanted', pod };
  const ends = [...present].some((one) => isStatic(one) && nameKey(one) === key);
  return { kind: ends ? 'unsettled' : 'none' };
}
