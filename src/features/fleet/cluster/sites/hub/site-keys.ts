/** The keys of a Site: the one that admits it, and those that it has replaced. */

import type { Client } from '../../../../../client/types.ts';
import { ROTATIONS_MAX, SITES, type Site } from '../../../kinds/site.ts';
import { patchSiteStatus } from '../../common/site-objects.ts';

/**
 * `successor`: the caller's key is proven to replace the Site's key. `retired`: the caller has a
 * former key of the Site, or a successor of such a key, as a restored backup or a thief would.
 */
export type KeyStanding = 'current' | 'successor' | 'retired' | 'unknown';

/** Every key that the Site has had. */
export const keysOf = ({ spec, status }: Site): string[] => [
  ...new Set([...(status?.formerKeys ?? []), spec.key]),
];

/** Classifies a caller's key, given with the keys that it replaces (see `lineageOf`). Pure. */
export function standingOf(site: Site | undefined, lineage: readonly string[]): KeyStanding {
  if (site === undefined) return 'unknown';
  if (lineage[0] === site.spec.key) return 'current';
  const keys = keysOf(site);
  // At the limit, refuse further rotations instead of forgetting old keys. Otherwise a thief could
  // rotate until the real site's key is forgotten, and its calls would raise no alarm.
  if (lineage.includes(site.spec.key) && keys.length <= ROTATIONS_MAX) return 'successor';
  return keys.some((key) => lineage.includes(key)) ? 'retired' : 'unknown';
}

/**
 * Replaces the Site's key. The present key is first added to `status.formerKeys`, because the API
 * refuses the change otherwise.
 */
export async function replaceSiteKey(client: Client, site: Site, key: string): Promise<void> {
  const { name, uid } = site.metadata;
  await patchSiteStatus(client, name, { formerKeys: keysOf(site) });
  const body = { metadata: { uid }, spec: { key } };
  await client.patch(SITES.name, { name }, { type: 'merge', body });
}
