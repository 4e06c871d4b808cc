/** Typed reads of Sites and of the Hub. */

import type { Client, Informer, KindName } from '../../../../client/types.ts';
import { HUB_NAME, HUBS, type Hub } from '../../kinds/hub.ts';
import { SITES, type Site } from '../../kinds/site.ts';

export const SITE_KIND = SITES as KindName;
export const HUB_KIND = HUBS as KindName;

/** The informer of a hub's Sites; it has synced before a part starts. */
export const sitesOf = <Reports = unknown>(client: Client): Informer<Site<Reports>> =>
  client.informer(SITE_KIND) as unknown as Informer<Site<Reports>>;

/** A site's current policy; undefined once it has left. */
export const hubOf = (client: Client): Hub | undefined =>
  client.informer(HUB_KIND).get({ name: HUB_NAME }) as Hub | undefined;

/** Merges fields into the status of a Site. */
export async function patchSiteStatus(client: Client, name: string, status: object): Promise<void> {
  const patch = { type: 'merge', body: { status } } as const;
  await client.patch(SITE_KIND, { name }, patch, { subresource: 'status' });
}
