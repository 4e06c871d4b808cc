/** A replica's side of its witnesses: their records, and the list of members that they are told. */

import { isDeepStrictEqual } from 'node:util';
import type { Inbox } from '../actors/messages/inbox.ts';
import { askPeer } from '../actors/messages/message.ts';
import type { WitnessRecord } from '../data-directory/data-dir.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { Mesh } from '../mesh/types.ts';
import { checkUnchanged } from '../store/keys.ts';
import type { Store } from '../store/types.ts';
import {
  CONFLICTS_MAX,
  followMembers,
  type MemberList,
  putRecord,
  readMemberList,
  tooManyConflicts,
} from './members.ts';
import {
  type ListedPeer,
  type PeerList,
  WITNESS_LEAVE,
  WITNESS_PEERS,
  WITNESS_START,
} from './witness-protocol.ts';
import { witnessAddresses, witnessKey, witnessOfPeer } from './witness-records.ts';

export type WitnessesComponents = {
  readonly mesh: Pick<Mesh, 'request' | 'peers' | 'onPeer'>;
  readonly inbox: Inbox;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
  /** Removes a witness like `skein remove`. */
  readonly remove: (witness: WitnessRecord) => Promise<unknown>;
};

const TELL_AGAIN_MS = 1000;

/** Serves the witnesses, and keeps them informed until the returned function is called. */
export function serveWitnesses(components: WitnessesComponents): () => void {
  const { inbox, store, remove } = components;
  inbox.serve(WITNESS_START, async (announced, from) => {
    await store.readBarrier();
    // Keep the record unless the announced start is newer: the announcement of an earlier start may
    // arrive late.
    await changeWitness(store, from, (record) =>
      announced.start > (record.start ?? 0) ? { ...record, ...announced } : record,
    );
    return {};
  });
  inbox.serve(WITNESS_LEAVE, async (_body, from) => {
    await store.readBarrier();
    const witness = witnessOfPeer(store, from);
    if (witness !== undefined) await remove(witness);
    return {};
  });
  return keepInformed(components);
}

/** Replaces the record of witness `peer`; undefined deletes it. Does nothing without a record. */
export async function changeWitness(
  store: Store,
  peer: string,
  change: (record: WitnessRecord) => WitnessRecord | undefined,
): Promise<void> {
  for (let attempt = 0; attempt < CONFLICTS_MAX; attempt++) {
    const record = witnessOfPeer(store, peer);
    if (record === undefined) return;
    const changed = change(record);
    if (isDeepStrictEqual(changed, record)) return;
    const key = witnessKey(record.node);
    const result = await store.transact({
      checks: [checkUnchanged(key, store.get(key))],
      operations: [changed === undefined ? { op: 'delete', key } : putRecord(key, changed)],
    });
    if (result.kind === 'committed') return;
  }
  throw tooManyConflicts(peer, 'written');
}

/** Returns what a witness learns of `list`. */
export function peerListOf({ members, witnesses = [], membersRevision }: MemberList): PeerList {
  const listed = ({ peer, addresses, start, incarnation }: WitnessRecord): ListedPeer => ({
    peer,
    addresses,
    ...(start !== undefined && incarnation !== undefined && { start, incarnation }),
  });
  const others = witnesses.map(
    (one): ListedPeer => ({ ...listed(one), addresses: witnessAddresses(one), witness: true }),
  );
  return { peers: [...members.map(listed), ...others], revision: membersRevision };
}

/**
 * Sends the list of members to each witness when it connects and when the list changes. Every
 * replica does this, so that a witness admits a new replica even if the leader dies right after the
 * join.
 */
function keepInformed({ mesh, store, clock, log }: WitnessesComponents): () => void {
  const stopping = new AbortController();
  let again: Timer | undefined;
  function tell(peer: string): void {
    const body = peerListOf(readMemberList(store));
    askPeer(mesh, WITNESS_PEERS, { peer, body, signal: stopping.signal }).catch(
      (error: unknown) => {
        if (stopping.signal.aborted) return;
        log.debug({ peer, error: messageOf(error) }, 'a witness was not told the members');
        again ??= clock.after(TELL_AGAIN_MS, tellAll);
      },
    );
  }
  function tellAll(): void {
    again?.cancel();
    again = undefined;
    for (const { peer, connected, witness } of mesh.peers()) if (connected && witness) tell(peer);
  }
  const unfollow = followMembers(store, tellAll);
  const unlisten = mesh.onPeer(({ kind, peer }) => {
    if (kind === 'connected' && witnessOfPeer(store, peer)) tell(peer);
  });
  return () => {
    stopping.abort();
    again?.cancel();
    unfollow();
    unlisten();
  };
}
