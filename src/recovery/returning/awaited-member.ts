/**
 * Runs in the recovered cluster while a former member has a token with which to rejoin (a return
 * token). Deletes the token once a member has that node name again. Until then it checks whether
 * the former member was recovered too, because in that case neither side would ever dial the other.
 */

import type { Logger } from '../../lib/logger.ts';
import { revokeToken } from '../../membership/joining/join-tokens.ts';
import { memberOfNode, memberOfPeer, putRecord } from '../../membership/members.ts';
import {
  type ReturnToken,
  readReturnTokens,
  returnTokenKey,
} from '../../membership/return-offer.ts';
import type { Refusal } from '../../mesh/introduction.ts';
import { checkUnchanged } from '../../store/keys.ts';
import type { Store } from '../../store/types.ts';
import { describeRival } from './findings.ts';
import type { KeepComponents } from './keep-lost-writes.ts';

export type AwaitComponents = Pick<KeepComponents, 'event'> & {
  readonly store: Store;
  /** Returns why the former member refuses this node; undefined if it does not, or is away. */
  readonly askRefusal: (former: ReturnToken['former']) => Promise<Refusal | undefined>;
  readonly log: Logger;
};

/**
 * Checks each return token once. Resolves with true while tokens remain. Rejects without a quorum.
 */
export async function checkAwaited(components: AwaitComponents): Promise<boolean> {
  const { store } = components;
  await store.readBarrier();
  for (const token of readReturnTokens(store)) {
    const holder = memberOfNode(store, token.former.node);
    if (holder === undefined) await maybeRecordRival(components, token);
    // Keep the token while the new replica has not announced a start: it may have crashed before it
    // saved its join grant, and would need the token again.
    else if (holder.start !== undefined || !memberOfPeer(store, holder.peer)) {
      await revokeToken(store, token.id);
    }
  }
  return readReturnTokens(store).length > 0;
}

async function maybeRecordRival(
  { store, askRefusal, event, log }: AwaitComponents,
  token: ReturnToken,
): Promise<void> {
  const key = returnTokenKey(token.former.node);
  const stored = store.get(key);
  if (stored === undefined || token.rival !== undefined) return;
  const refusal = await askRefusal(token.former);
  if (refusal?.kind !== 'superseded') return;
  const known: ReturnToken = { ...token, rival: refusal.detail };
  // A token that was revoked meanwhile must not be written again.
  const checks = [checkUnchanged(key, stored)];
  const { kind } = await store.transact({ checks, operations: [putRecord(key, known)] });
  if (kind !== 'committed') return;
  log.error({ cluster: known.rival }, describeRival(known));
  await event('Warning', 'RecoveredTwice', describeRival(known));
}
