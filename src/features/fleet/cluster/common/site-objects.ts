/** Typed reads of Sites and of the Hub. */

import type { Client, Informer } from '../../../../client/types.ts';
import { HUBS, type Hub } from '../../kinds/hub.ts';
import { HUB_NAME } from '../../kinds/names.ts';
import { SITES, type Site } from '../../kinds/site.ts';

/** The informer of a hub's Sites; it has synced before a part starts. */
export const sitesOf = (client: Client): Informer<Site> => client.informer(SITES.name);

/** A site's current policy; undefined once it has left. */
export const hubOf = (client: Client): Hub | undefined =>
  client.informer(HUBS.name).get({ name: HUB_NAME });

/** Merges fields into the status of a Site. */
export async function patchSiteStatus(client: Client, name: string, status: object): Promise<void> {
  const patch = { type: 'merge', body: { status } } as const;
  await client.patch(SITES.name, { name }, patch, { subresource: 'status' });
}
