/** The Secret that makes a cluster a hub. */

import * as v from 'valibot';
import { isAlreadyExists, isConflict } from '../../../../../client/errors.ts';
import type { Client } from '../../../../../client/types.ts';
import type { FleetTransport } from '../../../../../contracts/fleet-transport.ts';
import { SkeinError } from '../../../../../lib/errors.ts';
import { amount, type Infer } from '../../../../../lib/schema.ts';
import { HUB_KEY_SECRET, HUB_RESTORED } from '../../../../../membership/hub-key.ts';
import type { KubeObject } from '../../../../../resources/types.ts';
import { recordIn, secretWith } from '../secret-record.ts';
import { digestOf, HUB_ADDRESSES, SUCCESSION } from '../wire/protocol.ts';
import { newKey } from '../wire/succession.ts';

export type HubIdentity = Infer<typeof IDENTITY>;

export const DAMAGED_KEY = `the Secret ${HUB_KEY_SECRET.namespace}/${HUB_KEY_SECRET.name} holds no key of a hub; restore its data from a backup, or delete it if there are no Sites`;

/**
 * How many revocations are kept. They are in each site's receipt, and so in each hello, whose size
 * is limited.
 */
const REVOKED_MAX = 256;
const CONFLICTS_MAX = 8;

const IDENTITY = v.object({
  /** The private key, in base64. */
  key: v.string(),
  /**
   * The prepared key, which replaces `key` when the rotation is finished. Until then it is unused,
   * and is stored only so that backups contain it.
   */
  nextKey: v.optional(v.string()),
  /** The signed statements that lead from former keys to `key`. Default: none. */
  successions: v.optional(v.array(SUCCESSION)),
  /** The addresses that the hub announces to its sites. */
  addresses: v.optional(HUB_ADDRESSES.schema),
  /** The `revocationOf` the Sites and tokens that were revoked last. Default: none. */
  revoked: v.optional(v.array(v.string())),
  /** Raised to the current time in ms at each restore that the hub knows of. Default: 0. */
  epoch: v.optional(amount),
});

export const hubIdentityIn = (client: Client): HubIdentity | undefined =>
  recordIn(client.informer('Secret').get(HUB_KEY_SECRET), IDENTITY);

/** Creates the key unless there is one. Rejects with data-damaged if the Secret holds something else. */
export async function becomeHub(client: Client, transport: FleetTransport): Promise<HubIdentity> {
  const key = await newKey(transport);
  const secret = await client
    .create('Secret', secretWith(HUB_KEY_SECRET, { key }))
    .catch((error: unknown) => {
      if (!isAlreadyExists(error)) throw error;
      return client.get('Secret', HUB_KEY_SECRET);
    });
  const identity = recordIn(secret, IDENTITY);
  if (identity === undefined) throw new SkeinError('data-damaged', DAMAGED_KEY);
  return identity;
}

/** True from a restore until the hub has acted on it. */
export const isMarkedRestored = (client: Client): boolean =>
  client.informer('Secret').get(HUB_KEY_SECRET)?.metadata.annotations?.[HUB_RESTORED] !== undefined;

/**
 * Identifies a revoked Site or token Secret by a digest of its uid. All sites get this value in
 * their receipts, and it tells them nothing about the object.
 */
export const revocationOf = ({ metadata }: Pick<KubeObject, 'metadata'>): string =>
  digestOf(metadata.uid ?? '');

/** Returns a change for `changeIdentity` that adds these revocations. */
export const withRevoked =
  (more: readonly string[]) =>
  (identity: HubIdentity): HubIdentity => ({
    ...identity,
    revoked: [...new Set([...(identity.revoked ?? []), ...more])].slice(-REVOKED_MAX),
  });

/**
 * Updates the hub's identity, and retries on conflicts. `isRestored` sets or removes the annotation
 * that marks a restore in the same write. By default that annotation stays as it is.
 */
export async function changeIdentity(
  client: Client,
  change: (identity: HubIdentity) => HubIdentity | Promise<HubIdentity>,
  { isRestored }: { readonly isRestored?: boolean } = {},
): Promise<void> {
  for (let conflicts = 0; ; conflicts++) {
    const secret = await client.get('Secret', HUB_KEY_SECRET);
    const identity = recordIn(secret, IDENTITY);
    if (identity === undefined) throw new SkeinError('data-damaged', DAMAGED_KEY);
    const { [HUB_RESTORED]: mark, ...annotations } = secret.metadata.annotations ?? {};
    if (isRestored ?? mark !== undefined) annotations[HUB_RESTORED] = 'true';
    const metadata = { ...secret.metadata, annotations };
    try {
      await client.update('Secret', secretWith(metadata, await change(identity)));
      return;
    } catch (error) {
      if (!isConflict(error) || conflicts >= CONFLICTS_MAX) throw error;
    }
  }
}
