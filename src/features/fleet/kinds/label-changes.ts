/** How a hub counts the changes of a Site's labels. Pure. */

import { hash } from 'node:crypto';
import type { KubeObject } from '../../../resources/types.ts';
import { canonicalText } from './bundle-content.ts';

/** On a Site: how often its labels have changed, and a digest of them. */
export const LABEL_STAMP = 'skein.io/label-changes';
/** On a Site: when its labels last changed, in seconds since 1970. */
export const RELABELLED_AT = 'skein.io/relabelled-at';

/**
 * Returns how often a Site's labels have changed, up to the current ones. `stamp` is the new value
 * of LABEL_STAMP if that annotation is missing or out of date.
 */
export function labelChangesOf({ metadata }: KubeObject): { count: number; stamp?: string } {
  const digest = hash('sha256', canonicalText(metadata.labels ?? {})).slice(0, 12);
  const [, counted, known] =
    /^(\d{1,9}) (\w+)$/.exec(metadata.annotations?.[LABEL_STAMP] ?? '') ?? [];
  if (known === digest) return { count: Number(counted) };
  const count = counted === undefined ? 0 : Number(counted) + 1;
  return { count, stamp: `${count} ${digest}` };
}

/** When the Site's labels last changed, in seconds since 1970. 0 if the annotation is missing. */
export const relabelledAtOf = ({ metadata }: KubeObject): number =>
  Number(metadata.annotations?.[RELABELLED_AT] ?? 0);
