/** What a site stores about itself and its hub. */

import * as v from 'valibot';
import type { Client } from '../../../../../client/types.ts';
import type { FleetTransport } from '../../../../../contracts/fleet-transport.ts';
import type { Infer } from '../../../../../lib/schema.ts';
import { anyObject } from '../../../../../resources/declared/schema.ts';
import { SITE_KEY_SECRET } from '../../../kinds/names.ts';
import { recordIn, secretWith, textIn } from '../secret-record.ts';
import { decodeFleetToken, type FleetToken } from '../wire/fleet-token.ts';
import { type RatchetClaim, SUCCESSION } from '../wire/protocol.ts';
import { newKey } from '../wire/succession.ts';

export type SiteIdentity = Infer<typeof IDENTITY>;

export type SitePorts = {
  readonly transport: FleetTransport;
  /** Changes when the cluster is restored or recovered. */
  readonly clusterId: string;
  /** True once every node that may become the leader supports key rotation (feature level 5). */
  canRotate(): boolean;
};

/** Written by the user, with the key `token`, to join without the command. */
export const JOIN_SECRET = { namespace: 'kube-system', name: 'skein-fleet-join' } as const;

const IDENTITY = v.object({
  site: v.string(),
  /** The private key, in base64. */
  key: v.string(),
  /** The signed statements that lead from the site's former keys to `key`. Default: none. */
  successions: v.optional(v.array(SUCCESSION)),
  hubKey: v.string(),
  /**
   * The hub's former keys. They are no longer trusted, and serve only to recognize that an old
   * token is from this hub. Default: none.
   */
  formerHubKeys: v.optional(v.array(v.string())),
  /**
   * The id of the cluster that stored `ratchet`. After a restore or recovery it no longer matches.
   */
  clusterId: v.string(),
  ratchet: anyObject<RatchetClaim>(),
  announcedAddresses: v.optional(v.array(v.string())),
  receipt: v.optional(v.string()),
});

export const identityIn = (client: Client): SiteIdentity | undefined =>
  recordIn(client.informer('Secret').get(SITE_KEY_SECRET), IDENTITY);

/** True if the site's hub has this key, or had it. */
export const isKeyOfHub = ({ hubKey, formerHubKeys = [] }: SiteIdentity, key: string): boolean =>
  key === hubKey || formerHubKeys.includes(key);

export const declaredToken = (client: Client): FleetToken | undefined =>
  decodeFleetToken(textIn(client.informer('Secret').get(JOIN_SECRET), 'token'));

/**
 * Stores the identity. Rejects with a conflict if the Secret differs from the version that the
 * informer has at the time of the call.
 */
export async function saveIdentity(client: Client, identity: SiteIdentity): Promise<void> {
  const stored = client.informer('Secret').get(SITE_KEY_SECRET);
  if (stored === undefined) await client.create('Secret', secretWith(SITE_KEY_SECRET, identity));
  else await client.update('Secret', secretWith(stored.metadata, identity));
}

/** Returns the stored identity if it is for this name and hub, and else stores one with a new key. */
export async function ensureIdentity(
  client: Client,
  { transport, clusterId }: SitePorts,
  { site, hubKey }: Pick<SiteIdentity, 'site' | 'hubKey'>,
): Promise<SiteIdentity> {
  const key = await newKey(transport);
  const stored = identityIn(client);
  if (stored?.site === site && isKeyOfHub(stored, hubKey)) return stored;
  const identity = { site, key, hubKey, clusterId, ratchet: {} };
  await saveIdentity(client, identity);
  return identity;
}
