/** The Secret that makes a cluster a hub. */

import { isAlreadyExists, isConflict } from '../../../../../client/errors.ts';
import type { Client } from '../../../../../client/types.ts';
import type { FleetTransport } from '../../../../../contracts/fleet-transport.ts';
import { SkeinError } from '../../../../../lib/errors.ts';
import { isAmount, isText, listOf, optional, withFields } from '../../../../../lib/shapes.ts';
import { HUB_KEY_SECRET, HUB_RESTORED } from '../../../../../membership/hub-key.ts';
import type { KubeObject } from '../../../../../resources/types.ts';
import { recordIn, secretWith } from '../secret-record.ts';
import { digestOf, HUB_ADDRESSES, isSuccession, type Succession } from '../wire/protocol.ts';
import { newKey } from '../wire/succession.ts';

export type HubIdentity = {
  /** The private key, in base64. */
  readonly key: string;
  /** Replaces `key` when the rotation is finished. Until then it is only in backups. */
  readonly nextKey?: string;
  /** Those that lead to `key`. Default: none. */
  readonly successions?: readonly Succession[];
  /** Those that the hub announces to its sites. */
  readonly addresses?: readonly string[];
  /** The `revocationOf` the Sites and tokens that were revoked last. Default: none. */
  readonly revoked?: readonly string[];
  /** Grows with each restore that the hub knows of, to the time in ms. Default: 0. */
  readonly epoch?: number;
};

export const DAMAGED_KEY = `the Secret ${HUB_KEY_SECRET.namespace}/${HUB_KEY_SECRET.name} holds no key of a hub; restore its data from a backup, or delete it if there are no Sites`;

/** They are part of each hello, whose size is limited. */
const REVOKED_MAX = 256;
const CONFLICTS_MAX = 8;

const isIdentity = withFields({
  key: isText,
  nextKey: optional(isText),
  successions: optional(listOf(isSuccession)),
  addresses: optional(HUB_ADDRESSES.shape),
  revoked: optional(listOf(isText)),
  epoch: optional(isAmount),
});

export const hubIdentityIn = (client: Client): HubIdentity | undefined =>
  recordIn(client.informer('Secret').get(HUB_KEY_SECRET), isIdentity);

/** Creates the key unless there is one. Rejects with data-damaged if the Secret holds something else. */
export async function becomeHub(client: Client, transport: FleetTransport): Promise<HubIdentity> {
  const key = await newKey(transport);
  const secret = await client
    .create('Secret', secretWith(HUB_KEY_SECRET, { key }))
    .catch((error: unknown) => {
      if (!isAlreadyExists(error)) throw error;
      return client.get('Secret', HUB_KEY_SECRET);
    });
  const identity = recordIn<HubIdentity>(secret, isIdentity);
  if (identity === undefined) throw new SkeinError('data-damaged', DAMAGED_KEY);
  return identity;
}

/** True from a restore until the hub has acted on it. */
export const isMarkedRestored = (client: Client): boolean =>
  client.informer('Secret').get(HUB_KEY_SECRET)?.metadata.annotations?.[HUB_RESTORED] !== undefined;

/** Stands for a Site, or the Secret of a token, and tells other sites nothing about it. */
export const revocationOf = ({ metadata }: Pick<KubeObject, 'metadata'>): string =>
  digestOf(metadata.uid ?? '');

/** The change that records revocations. */
export const withRevoked =
  (more: readonly string[]) =>
  (identity: HubIdentity): HubIdentity => ({
    ...identity,
    revoked: [...new Set([...(identity.revoked ?? []), ...more])].slice(-REVOKED_MAX),
  });

/** Changes the record and, in the same write, the mark of a restore. Default: the mark stays. */
export async function changeIdentity(
  client: Client,
  change: (identity: HubIdentity) => HubIdentity | Promise<HubIdentity>,
  { isRestored }: { readonly isRestored?: boolean } = {},
): Promise<void> {
  for (let conflicts = 0; ; conflicts++) {
    const secret = await client.get('Secret', HUB_KEY_SECRET);
    const identity = recordIn<HubIdentity>(secret, isIdentity);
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
