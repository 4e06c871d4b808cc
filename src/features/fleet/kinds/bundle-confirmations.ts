/**
 * The entries ("words") of a Bundle's annotation `skein.io/confirm-removal`. Each is `always`, a
 * hub's token that confirms withdrawing the Bundle from sites (`w…`), a site's token that confirms
 * pruning objects (`r…`), or the name of a revision, which confirms all that it drops. Pure.
 */

import {
  ALWAYS,
  CONFIRM_REMOVAL,
  confirmationsOf,
  removalToken,
} from '../../../resources/common/removal.ts';
import type { KubeObject } from '../../../resources/types.ts';

/** A site's name and its count of label changes, which identifies its current labels. */
export type LabelledSite = { readonly name: string; readonly labelChanges: number };

/** Confirms that exactly these sites lose the Bundle, under this generation of its spec. */
export const withdrawalToken = (sites: readonly LabelledSite[], generation: number): string =>
  tokenOf(sites, `held ${generation}`);

/**
 * Confirms in advance that one site loses the Bundle. There is a token for each site, because the
 * writer of a spec cannot know for which set of sites the hub will hold the removal.
 */
export const advanceToken = (site: LabelledSite, generation: number): string =>
  tokenOf([site], `advance ${generation}`);

/** True for a word that the hub passes on to sites: `always`, or a site's token. */
export const isForSites = (word: string): boolean => word === ALWAYS || /^r\w{1,63}$/.test(word);

function tokenOf(sites: readonly LabelledSite[], occasion: string): string {
  const names = sites.map(({ name, labelChanges }) => `${name} ${labelChanges}`);
  return `w${removalToken(names, occasion)}`;
}

/**
 * Returns the metadata with `given` in the annotation. `given` replaces the earlier words, except
 * for `always` and sites' tokens, which stay. If `given` is undefined, nothing changes.
 */
export function withConfirmations(
  metadata: KubeObject['metadata'],
  given: readonly string[] | undefined,
): KubeObject['metadata'] {
  const before = confirmationsOf(metadata);
  const words = given ? [...new Set([...before.filter(isForSites), ...given])] : before;
  if (words.toSorted().join() === before.toSorted().join()) return metadata;
  const { [CONFIRM_REMOVAL]: _, ...annotations } = metadata.annotations ?? {};
  if (words.length > 0) annotations[CONFIRM_REMOVAL] = words.join();
  return { ...metadata, annotations };
}
