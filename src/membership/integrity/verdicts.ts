/** What the cluster has found wrong with a member's data: records in the store, and their texts. */

import type { WitnessRecord } from '../../data-directory/data-dir.ts';
import { internalKey, listNewest } from '../../store/keys.ts';
import type { Store, StoreReader } from '../../store/types.ts';
import { memberOfPeer, putRecord } from '../members.ts';
import { witnessOfPeer } from '../witness-records.ts';

export type Verdict = { readonly peer: string } & (
  | {
      readonly reason: 'OlderCopy' | 'LogDiverged';
      /**
       * The member's recorded start number when the verdict was made. A later recorded start means
       * that the member has been admitted again.
       */
      readonly start: number;
    }
  | {
      readonly reason: 'StateDiffers';
      readonly revision: number;
      /** The nodes from whose state this member's state differs. */
      readonly others: readonly string[];
      /** True if `others` are a majority of the members. Otherwise either side may be wrong. */
      readonly isOutvoted: boolean;
    }
);

export const VERDICTS_PREFIX = internalKey('verdicts', '');

/** Returns the record of a replica or a witness. */
export const recordOfPeer = (store: StoreReader, peer: string): WitnessRecord | undefined =>
  memberOfPeer(store, peer) ?? witnessOfPeer(store, peer);

/** Returns the verdicts that are in force. */
export function readVerdicts(store: StoreReader): Verdict[] {
  return storedVerdicts(store).filter((verdict) => isInForce(store, verdict));
}

/** False once the member has been replaced, or has been admitted again. */
export function isInForce(store: StoreReader, verdict: Verdict): boolean {
  const record = recordOfPeer(store, verdict.peer);
  if (record === undefined) return false;
  return verdict.reason === 'StateDiffers' || verdict.start === (record.start ?? 0);
}

/**
 * Stores the verdicts in `found` that are not yet known. Deletes the verdicts on the peers in
 * `cleared`, and all that are no longer in force. Writes nothing without a change. Rejects without
 * a quorum.
 */
export async function saveVerdicts(
  store: Store,
  found: readonly Verdict[],
  cleared: readonly string[] = [],
): Promise<void> {
  const known = readVerdicts(store);
  const news = found.filter(
    ({ peer, reason }) => !known.some((one) => one.peer === peer && one.reason === reason),
  );
  const lapsed = storedVerdicts(store)
    .filter((one) => cleared.includes(one.peer) || !isInForce(store, one))
    .filter((one) => !news.some(({ peer }) => peer === one.peer));
  const operations = [
    ...lapsed.map(({ peer }) => ({ op: 'delete', key: `${VERDICTS_PREFIX}${peer}` }) as const),
    ...news.map((verdict) => putRecord(`${VERDICTS_PREFIX}${verdict.peer}`, verdict)),
  ];
  if (operations.length > 0) await store.transact({ checks: [], operations });
}

/** Returns `problem; remedy`. */
export function describeVerdict(store: StoreReader, verdict: Verdict): string {
  const node = recordOfPeer(store, verdict.peer)?.node ?? verdict.peer;
  const isWitness = witnessOfPeer(store, verdict.peer) !== undefined;
  const rejoin = isWitness
    ? `run skein remove ${node}, then on ${node}: skein join --witness with a token of skein token create --role witness`
    : `on ${node} run systemctl stop skein, skein reset --yes --keep-pods (its volumes stay), and skein join with a token of skein token create`;
  if (verdict.reason === 'StateDiffers') {
    const { revision, others, isOutvoted } = verdict;
    const doubt = isOutvoted ? '' : ', and no majority tells which is right';
    const choice = isOutvoted
      ? ''
      : `save both sides with skein backup create, and to give up the state of ${node}, `;
    return `the state of ${node} at revision ${revision} differs from that of ${others.join(', ')}${doubt}; ${choice}${rejoin}`;
  }
  if (verdict.reason === 'OlderCopy') {
    return `${node} is refused because it was started from an older copy of its disk; ${rejoin}`;
  }
  const lost = isWitness ? '' : ', then skein lost-writes';
  return `the log of ${node} has diverged: a voter was started from an older copy of its disk, and ${node} has writes that this node lacks; ${rejoin}${lost}`;
}

/** Returns the cause for the Ready condition of a node that is refused; undefined for any other. */
export function refusalOfNode(
  store: StoreReader,
  node: string,
): { readonly reason: string; readonly message: string } | undefined {
  const verdict = readVerdicts(store).find(
    ({ peer, reason }) => reason !== 'StateDiffers' && memberOfPeer(store, peer)?.node === node,
  );
  return verdict && { reason: verdict.reason, message: describeVerdict(store, verdict) };
}

function storedVerdicts(store: StoreReader): Verdict[] {
  return listNewest(store, VERDICTS_PREFIX).map(({ object }) => object as Verdict);
}
