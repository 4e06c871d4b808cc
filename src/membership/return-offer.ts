/**
 * In a cluster of two machines, the offer that lets the second machine return after `skein recover`
 * was run on the survivor. The offer is a join token for one node name, so anything that revokes
 * all tokens withdraws it: a key rotation, `skein remove --compromised`, a restore. The survivor
 * sends the offer when it refuses the former member's hello message, on a connection that proves
 * the former member's identity.
 */

import { randomBytes } from 'node:crypto';
import type { MemberRecord } from '../data-directory/data-dir.ts';
import { internalKey, listNewest } from '../store/keys.ts';
import type { Operation, StoreReader } from '../store/types.ts';
import { memberOfNode, putRecord } from './members.ts';

/** The end of the survivor's log at the recovery: from here on the two histories differ. */
export type Fork = {
  /** The cluster that both were members of. */
  readonly clusterId: string;
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  /** A revision up to which the survivor knew its log to be committed. */
  readonly committedRevision: number;
};

/** The stored token. To release 0.3.0 it is a join token like any other. */
export type ReturnToken = {
  readonly id: string;
  /** Base64url. */
  readonly secret: string;
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
  readonly former: Pick<MemberRecord, 'peer' | 'node' | 'addresses'>;
  readonly fork: Fork;
  /** The cluster that the former member was recovered as, once that is known. */
  readonly rival?: string;
};

/** What the former member is sent. */
export type ReturnOffer = { readonly token: string; readonly fork: Fork };

/** The store area of all join tokens; must match joining/join-tokens.ts. */
const AREA = 'join-tokens';
const ID_PREFIX = 'return-';
const SECRET_BYTES = 32;
/**
 * A return token never expires, just as a member that was merely offline may return at any time.
 */
const NEVER_MS = Date.UTC(9999, 11, 31);

export const returnTokenId = (node: string): string => `${ID_PREFIX}${node}`;
export const isReturnToken = (id: string): boolean => id.startsWith(ID_PREFIX);
export const returnTokenKey = (node: string): string => internalKey(AREA, returnTokenId(node));

/** Returns the operation that lets `former` return. */
export function offerReturn({ peer, node, addresses }: MemberRecord, fork: Fork): Operation {
  const token: ReturnToken = {
    id: returnTokenId(node),
    secret: randomBytes(SECRET_BYTES).toString('base64url'),
    createdAtMs: 0,
    expiresAtMs: NEVER_MS,
    former: { peer, node, addresses },
    fork,
  };
  return putRecord(returnTokenKey(node), token);
}

/** Returns the operation that withdraws the offer to `node`. */
export const withdrawOffer = (node: string): Operation => ({
  op: 'delete',
  key: returnTokenKey(node),
});

/** Returns all return tokens, also those whose machine has just used them. */
export function readReturnTokens(store: StoreReader): ReturnToken[] {
  const tokens = listNewest(store, internalKey(AREA, ''));
  return tokens.map(({ object }) => object as ReturnToken).filter(({ id }) => isReturnToken(id));
}

/** Returns the tokens of the machines that are still away, and whose names nobody has taken. */
export function awaitedReturns(store: StoreReader): ReturnToken[] {
  return readReturnTokens(store).filter(({ former }) => !memberOfNode(store, former.node));
}

/** Parses an offer from JSON; undefined if the text is missing or malformed. */
export function parseOffer(text: string | undefined): ReturnOffer | undefined {
  try {
    const { token, fork } = JSON.parse(text ?? '') as ReturnOffer;
    const numbers = [fork.index, fork.term, fork.revision, fork.committedRevision];
    const isWhole = typeof token === 'string' && typeof fork.clusterId === 'string';
    return isWhole && numbers.every(Number.isSafeInteger) ? { token, fork } : undefined;
  } catch {
    return undefined;
  }
}
