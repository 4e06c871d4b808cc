/**
 * Join tokens in the replicated state: any member can issue and verify them. The state contains the
 * secret itself, because both sides prove knowledge of it by HMAC; it is deleted when it expires.
 */

import { randomBytes, randomUUID } from 'node:crypto';
import type { Clock } from '../../lib/clock.ts';
import { isClockSet } from '../../lib/unset-clock.ts';
import { internalKey, listNewest } from '../../store/keys.ts';
import type { Check, Operation, Store, StoreReader } from '../../store/types.ts';

const AREA = 'join-tokens';
export const JOIN_TOKENS_PREFIX = `/skein/${AREA}/`;
/** Written by every join, so that a transaction can check that no node has joined. */
export const NEWEST_JOIN_KEY = internalKey('joins', 'newest');
/**
 * The key that every join of this worker writes, so that two concurrent joins of one identity
 * conflict. Peers whose ids end in the same character share a key. A single key for all workers
 * would serialize hundreds of joins, and a key per worker would have to be deleted again.
 */
export const workerJoinKey = (peer: string): string => internalKey('joins', peer.slice(-1));
const SECRET_BYTES = 32;
/** The largest clock difference expected between members that have no time service. */
const CLOCK_SKEW_MS_MAX = 30 * 86_400_000;
/** Default lifetime of a token. */
export const TOKEN_TTL_SECONDS = 24 * 3600;

type TokenRecord = {
  readonly id: string;
  /** Base64url. */
  readonly secret: string;
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
  /** The token admits only untrusted workers, or only witnesses. From feature level 4 on. */
  readonly role?: 'worker' | 'witness';
};

export type TokenInfo = Pick<TokenRecord, 'id' | 'expiresAtMs' | 'role'>;

/** Issues a token that expires after `ttlSeconds`; deletes expired ones. */
export async function issueToken(
  store: Store,
  clock: Clock,
  ttlSeconds: number,
  role?: TokenRecord['role'],
): Promise<{ readonly id: string; readonly secret: Uint8Array }> {
  const id = randomUUID();
  const secret = randomBytes(SECRET_BYTES);
  const nowMs = clock.nowMs();
  const record: TokenRecord = {
    id,
    secret: secret.toString('base64url'),
    createdAtMs: nowMs,
    expiresAtMs: nowMs + ttlSeconds * 1000,
    ...(role && { role }),
  };
  const value = Buffer.from(JSON.stringify(record));
  const ended = readTokens(store).filter((token) => !isValid(token, nowMs));
  await store.transact({
    checks: [],
    operations: [
      { op: 'put', key: internalKey(AREA, id), value, revisionOffset: -1 },
      ...ended.map((token) => ({ op: 'delete', key: internalKey(AREA, token.id) }) as const),
    ],
  });
  return { id, secret };
}

/**
 * True if the token has not expired. A token created far in the future is invalid too: if the
 * issuer's clock was years ahead, the token would otherwise stay valid for years.
 */
function isValid({ createdAtMs, expiresAtMs }: TokenRecord, nowMs: number): boolean {
  const isFromFuture = isClockSet(nowMs) && createdAtMs > nowMs + CLOCK_SKEW_MS_MAX;
  return nowMs < expiresAtMs && !isFromFuture;
}

function readTokens(store: StoreReader): TokenRecord[] {
  return listNewest(store, JOIN_TOKENS_PREFIX).map((item) => item.object as TokenRecord);
}

/** Returns the secret of a valid token, or undefined. */
export function tokenSecret(store: StoreReader, clock: Clock, id: string): Uint8Array | undefined {
  const record = store.get(internalKey(AREA, id))?.object as TokenRecord | undefined;
  if (!record || !isValid(record, clock.nowMs())) return undefined;
  return Buffer.from(record.secret, 'base64url');
}

/** Returns the valid tokens, without their secrets. */
export function listTokens(store: StoreReader, clock: Clock): readonly TokenInfo[] {
  return readTokens(store)
    .filter((token) => isValid(token, clock.nowMs()))
    .map(({ id, expiresAtMs, role }) => ({ id, expiresAtMs, ...(role && { role }) }));
}

/** Returns a token without its secret, valid or not; undefined once it is deleted. */
export function findToken(store: StoreReader, id: string): TokenInfo | undefined {
  return store.get(internalKey(AREA, id))?.object as TokenRecord | undefined;
}

/** Returns the check that fails if a token has been revoked meanwhile. */
export const checkToken = (id: string): Check => ({ key: internalKey(AREA, id), is: 'present' });

/** Returns the write of NEWEST_JOIN_KEY, which every transaction that adds a member includes. */
export function recordJoin(peer: string): Operation {
  const value = Buffer.from(JSON.stringify({ peer }));
  return { op: 'put', key: NEWEST_JOIN_KEY, value, revisionOffset: -1 };
}

/** Returns the operations that revoke all tokens. */
export function tokenDeletions(store: StoreReader): Operation[] {
  return readTokens(store).map(({ id }) => ({ op: 'delete', key: internalKey(AREA, id) }));
}

/** Revokes a token. Returns false when there is none with that id. */
export async function revokeToken(store: Store, id: string): Promise<boolean> {
  const key = internalKey(AREA, id);
  const result = await store.transact({
    checks: [{ key, is: 'present' }],
    operations: [{ op: 'delete', key }],
  });
  return result.kind === 'committed';
}
