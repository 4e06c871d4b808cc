/** The keys of a Site: the one that admits it, and those that it has replaced. */

import type { Client } from '../../../../../client/types.ts';
import { ROTATIONS_MAX, SITES, type Site } from '../../../kinds/site.ts';
import { patchSiteStatus } from '../../common/site-objects.ts';

/**
 * `successor`: the Site's key has named it. `retired`: it is a former key, or one that a former key
 * has named, as in a backup or in the hands of a thief.
 */
export type KeyStanding = 'current' | 'successor' | 'retired' | 'unknown';

/** Every key that the Site has had. */
export const keysOf = ({ spec, status }: Site): string[] => [
  ...new Set([...(status?.formerKeys ?? []), spec.key]),
];

/** What a caller with this `lineageOf` is to the Site. Pure. */
export function standingOf(site: Site | undefined, lineage: readonly string[]): KeyStanding {
  if (site === undefined) return 'unknown';
  if (lineage[0] === site.spec.key) return 'current';
  const keys = keysOf(site);
  // No key is forgotten, or a thief could rotate until the real site raises no alarm.
  if (lineage.includes(site.spec.key) && keys.length <= ROTATIONS_MAX) return 'successor';
  return keys.some((key) => lineage.includes(key)) ? 'retired' : 'unknown';
}

/** Records the present key as a former one, without which the API refuses the change. */
export async function replaceSiteKey(client: Client, site: Site, key: string): Promise<void> {
  const { name, uid } = site.metadata;
  await patchSiteStatus(client, name, { formerKeys: keysOf(site) });
  const body = { metadata: { uid }, spec: { key } };
  await client.patch(SITES.name, { name }, { type: 'merge', body });
}
