/** The hub's records of the tokens that it has issued, each in a Secret. */

import { hash, randomBytes } from 'node:crypto';
import * as v from 'valibot';
import type { Client } from '../../../../../client/types.ts';
import { isoSeconds } from '../../../../../lib/iso-seconds.ts';
import { amount, type Infer, recordOf } from '../../../../../lib/schema.ts';
import { formatLabels } from '../../../../../resources/common/labels.ts';
import { recordIn, secretWith } from '../secret-record.ts';
import { digestOf, type JoinRequest, type Refusal, refusal } from '../wire/protocol.ts';

export type TokenRecord = Infer<typeof RECORD>;
export type TokenTerms = Pick<TokenRecord, 'expiresMs' | 'usesMax' | 'site' | 'labels'>;

const NAMESPACE = 'kube-system';
const PREFIX = 'skein-fleet-token-';
const RECENT_MAX = 32;
const REMEDY = 'get a new one with "skein fleet token" at the hub.';

const RECORD = v.object({
  id: v.string(),
  secretHash: v.string(),
  expiresMs: amount,
  usesMax: amount,
  uses: amount,
  /**
   * The name and the labels that the token fixes. If one is absent, the joining site chooses it.
   */
  site: v.optional(v.string()),
  labels: v.optional(recordOf(v.string())),
  /**
   * Digests of the latest pairs of name and key that used the token, so that repeating an
   * interrupted join does not count as a second use.
   */
  recent: v.array(v.string()),
  /** Digests of the names and of the keys of the sites that were revoked since it was issued. */
  barred: v.array(v.string()),
  /** Set after a restore of the hub: the token may have been used or withdrawn since the backup. */
  isVoid: v.optional(v.boolean()),
});

export const tokenSecret = (id: string) => ({ namespace: NAMESPACE, name: PREFIX + id });
const useOf = (site: string, key: string): string => digestOf(`${site} ${key}`);

/** Stores a new token, and returns its secret, which the hub does not keep. */
export async function issueToken(
  client: Client,
  terms: TokenTerms,
): Promise<Pick<JoinRequest, 'id' | 'secret'>> {
  const id = randomBytes(5).toString('hex');
  const secret = randomBytes(24).toString('base64url');
  const record: TokenRecord = {
    ...terms,
    id,
    secretHash: hash('sha256', secret),
    uses: 0,
    recent: [],
    barred: [],
  };
  await client.create('Secret', secretWith(tokenSecret(id), record));
  return { id, secret };
}

export function tokenIds(client: Client): string[] {
  const keys = [...client.informer('Secret').keys(NAMESPACE)];
  return keys
    .filter(({ name }) => name.startsWith(PREFIX))
    .map(({ name }) => name.slice(PREFIX.length));
}

export const findToken = (client: Client, id: string): TokenRecord | undefined =>
  recordIn(client.informer('Secret').get(tokenSecret(id)), RECORD);

/**
 * Replaces a token's record. Call this in the same turn of the event loop as `findToken`, so that
 * the update carries the resourceVersion of the record that was read.
 */
export async function saveToken(client: Client, record: TokenRecord): Promise<void> {
  const key = tokenSecret(record.id);
  const metadata = client.informer('Secret').get(key)?.metadata ?? key;
  await client.update('Secret', secretWith(metadata, record));
}

export const hasSecret = (record: TokenRecord | undefined, secret: string): boolean =>
  record?.secretHash === hash('sha256', secret);

/** Returns the record with the use by `key`, or why the token does not admit it. Pure. */
export function decideUse(
  record: TokenRecord | undefined,
  { site, labels, secret, key }: JoinRequest & { readonly key: string },
  nowMs: number,
): Refusal | { readonly kind: 'admitted'; readonly record: TokenRecord } {
  const refuse = (why: string) => refusal('TokenRefused', `The token ${why}; ${REMEDY}`);
  if (record === undefined || !hasSecret(record, secret))
    return refuse('is unknown to the hub, or was withdrawn');
  if ([site, key].some((one) => record.barred.includes(digestOf(one)))) {
    return refuse('was issued before this site was revoked');
  }
  if (record.isVoid) return refuse('was issued before the hub was restored');
  if (nowMs >= record.expiresMs) return refuse(`expired at ${isoSeconds(record.expiresMs)}`);
  if ((record.site ?? site) !== site) return refuse(`is only for the name ${record.site}`);
  const fixed = record.labels;
  if (fixed && Object.entries(labels).some(([name, value]) => fixed[name] !== value)) {
    return refusal(
      'LabelsRefused',
      `The token fixes the labels ${formatLabels(fixed)}; leave out the labels that differ from these.`,
    );
  }
  const use = useOf(site, key);
  if (record.recent.includes(use)) return { kind: 'admitted', record };
  if (record.uses >= record.usesMax) return refuse('is used up');
  const recent = [...record.recent, use].slice(-RECENT_MAX);
  return { kind: 'admitted', record: { ...record, uses: record.uses + 1, recent } };
}

/**
 * Returns the record with the site's name and key barred. Returns undefined if no change is needed:
 * both are barred already, or the token is used up or is for another name. Pure.
 */
export function withBarred(
  record: TokenRecord,
  site: string,
  key: string,
): TokenRecord | undefined {
  const isSpent = record.uses >= record.usesMax && !record.recent.includes(useOf(site, key));
  const missing = [site, key].map(digestOf).filter((one) => !record.barred.includes(one));
  if (isSpent || missing.length === 0 || (record.site ?? site) !== site) return undefined;
  return { ...record, barred: [...record.barred, ...missing] };
}
