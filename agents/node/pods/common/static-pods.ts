/** Identifies static and mirror pods, and compares desired with running static pods. Pure. */

import { MIRROR_ANNOTATION } from '../../../../src/resources/core/pod/validation/pod-annotations.ts';
import type { Pod } from '../../../common/kinds.ts';

export { MIRROR_ANNOTATION };
export const HASH_ANNOTATION = 'kubernetes.io/config.hash';
export const SOURCE_ANNOTATION = 'kubernetes.io/config.source';
export const SEEN_ANNOTATION = 'kubernetes.io/config.seen';

/** API uids contain dashes, so an API pod cannot pose as a static pod. */
const STATIC_UID = /^[0-9a-f]{32}$/;

/** `unsettled`: the pod is terminating, or the manifests have not been read yet. */
export type StaticState =
  | { readonly kind: 'wanted'; readonly pod: Pod }
  | { readonly kind: 'unsettled' }
  | { readonly kind: 'none' };

export type StaticSteps = {
  readonly start: readonly Pod[];
  /** Pods whose manifest was removed or changed. */
  readonly end: readonly Pod[];
};

/** True for a static pod, false for its mirror pod. */
export function isStatic({ metadata }: Pod): boolean {
  return isStaticUid(metadata.uid ?? '');
}

export const isStaticUid = (uid: string): boolean => STATIC_UID.test(uid);

/** The uid of the static pod behind a mirror pod; undefined for any other pod. */
export function mirroredUid({ metadata }: Pod): string | undefined {
  return metadata.annotations?.[MIRROR_ANNOTATION];
}

/** `namespace/name`, which a static pod has in common with its mirror. */
export function nameKey({ metadata }: Pod): string {
  return `${metadata.namespace ?? 'default'}/${metadata.name}`;
}

/**
 * The pods to start and stop. A changed pod waits until its predecessor of the same name is gone.
 */
export function compareStatic(desired: readonly Pod[], present: Iterable<Pod>): StaticSteps {
  const uids = new Set(desired.map(({ metadata }) => metadata.uid));
  const here = [...present].filter(isStatic);
  const names = new Set(here.map(nameKey));
  return {
    start: desired.filter((pod) => !names.has(nameKey(pod))),
    end: here.filter(({ metadata }) => !uids.has(metadata.uid)),
  };
}

/** The state of `namespace/name`; `desired` is undefined until the manifests have been read. */
export function staticState(
  desired: readonly Pod[] | undefined,
  present: Iterable<Pod>,
  key: string,
): StaticState {
  if (desired === undefined) return { kind: 'unsettled' };
  const pod = desired.find((one) => nameKey(one) === key);
  if (pod !== undefined) return { kind: 'wanted', pod };
  const ends = [...present].some((one) => isStatic(one) && nameKey(one) === key);
  return { kind: ends ? 'unsettled' : 'none' };
}
