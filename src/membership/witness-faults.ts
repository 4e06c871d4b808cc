/**
 * Names a witness that is half broken. A witness has no Node that could carry a verdict. Only the
 * leader sees whether it stores what it is sent, and only the two ends know of a link that is cut.
 * So each replica keeps its findings in the store, where the others read them. The witness is sent
 * nothing for this, and a replica without findings has no record.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Inbox } from '../actors/messages/inbox.ts';
import type { Consensus, ConsensusStatus } from '../consensus/types.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { JoinableMesh } from '../mesh/mesh.ts';
import type { PeerInfo } from '../mesh/types.ts';
import { internalKey } from '../store/keys.ts';
import type { Store, StoreReader } from '../store/types.ts';
import { followMembers, putRecord, readMembers } from './members.ts';
import { DESCRIPTORS_PERIOD_MS, WITNESS_DESCRIPTORS } from './witness-protocol.ts';

export type WitnessFaultsComponents = {
  readonly mesh: Pick<JoinableMesh, 'self' | 'incarnation' | 'peers'>;
  readonly inbox: Inbox;
  readonly consensus: Pick<Consensus, 'status'>;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
};

/** `standing`: the witness lags, and acknowledges no further entry. */
type Fault = 'cut' | 'relayed' | 'standing' | 'descriptors';

/** The findings of one process of a replica, by the peer id of the witness. */
type FaultsRecord = {
  readonly incarnation: string;
  readonly faults: Readonly<Record<string, Fault>>;
};

/** What has been seen of one witness without a change, and since when. */
type Watched = {
  link?: { readonly fault: Fault | undefined; readonly sinceMs: number };
  progress?: { readonly match: number | undefined; readonly sinceMs: number };
  /** When the witness last reported that it has no free file descriptor. */
  exhaustedMs?: number | undefined;
};

const CHECK_MS = 2_000;
/** How long a fault must last. A snapshot shows no progress until it ends, so it gets longer. */
const FAULT_MS = { usual: 10_000, snapshot: 120_000 };
/** A witness that restarts does not withdraw its report, so the report expires. */
const EXHAUSTED_MS = 2.5 * DESCRIPTORS_PERIOD_MS;
const PREDICATES: Readonly<Record<Fault, (replica: string) => string>> = {
  cut: (replica) => `has no link to ${replica}`,
  relayed: (replica) => `reaches ${replica} only through another node`,
  standing: () => 'stores no new entries: its disk hangs, or its link loses large packets',
  descriptors: () => 'can open no file or connection; raise its limit of open files',
};

const keyOf = (replica: string): string => internalKey('witness-faults', replica);

/**
 * Returns a predicate for the operator, such as "has no link to node2", by the peer id of each
 * witness with a fault. Only the running processes of `connected` replicas count, since no other
 * replica can withdraw its findings.
 */
export function readWitnessFaults(
  store: StoreReader,
  connected: ReadonlySet<string>,
): ReadonlyMap<string, string> {
  const predicates = new Map<string, string>();
  for (const { peer, node, incarnation } of readMembers(store)) {
    const record = store.get(keyOf(peer))?.object as FaultsRecord | undefined;
    if (record === undefined || !connected.has(peer) || record.incarnation !== incarnation)
      continue;
    for (const [witness, fault] of Object.entries(record.faults)) {
      // A later release may record faults that this one does not know.
      if (fault in PREDICATES) predicates.set(witness, PREDICATES[fault](node));
    }
  }
  return predicates;
}

/** Watches the witnesses until the returned function is called. */
export function watchWitnessFaults(components: WitnessFaultsComponents): () => void {
  const { mesh, inbox, consensus, store, clock, log } = components;
  const key = keyOf(mesh.self);
  const watched = new Map<string, Watched>();
  let hasWitnesses = false;
  let timer: Timer | undefined;
  let isWriting = false;
  function check(): void {
    timer = hasWitnesses ? clock.after(CHECK_MS, check) : undefined;
    const status = consensus.status();
    const faults: Record<string, Fault> = {};
    for (const link of mesh.peers().filter(({ witness }) => witness)) {
      const state = watched.get(link.peer) ?? {};
      watched.set(link.peer, state);
      const fault = observe(state, { link, status, nowMs: clock.monotonicMs() });
      if (fault !== undefined) faults[link.peer] = fault;
    }
    const { incarnation } = mesh;
    const record = Object.keys(faults).length > 0 ? { incarnation, faults } : undefined;
    const isDue = !isDeepStrictEqual(record, store.get(key)?.object);
    if (isDue && !isWriting && status.leader !== undefined) void write(record);
  }
  async function write(record: FaultsRecord | undefined): Promise<void> {
    isWriting = true;
    const operation = record ? putRecord(key, record) : ({ op: 'delete', key } as const);
    await store.transact({ checks: [], operations: [operation] }).catch((error: unknown) => {
      log.debug({ error: messageOf(error) }, 'the faults of witnesses were not recorded');
    });
    isWriting = false;
  }
  inbox.serve(WITNESS_DESCRIPTORS, ({ isExhausted }, from) => {
    const state = watched.get(from);
    if (state !== undefined) state.exhaustedMs = isExhausted ? clock.monotonicMs() : undefined;
    return {};
  });
  const unfollow = followMembers(store, ({ witnesses }) => {
    hasWitnesses = witnesses !== undefined;
    if (hasWitnesses) timer ??= clock.after(CHECK_MS, check);
  });
  return () => {
    unfollow();
    timer?.cancel();
  };
}

type Observation = {
  readonly link: PeerInfo;
  readonly status: ConsensusStatus;
  readonly nowMs: number;
};

/** Updates `state`, and returns the fault of the witness, if one has lasted long enough. */
function observe(state: Watched, { link, status, nowMs }: Observation): Fault | undefined {
  const fault = linkFault(link, status);
  if (state.link === undefined || state.link.fault !== fault)
    state.link = { fault, sinceMs: nowMs };
  const progress = status.progress.find(({ node }) => node === link.peer);
  const match = progress && progress.match < status.commit ? progress.match : undefined;
  if (match === undefined || state.progress?.match !== match) {
    state.progress = { match, sinceMs: nowMs };
  }
  if (nowMs - (state.exhaustedMs ?? -Infinity) < EXHAUSTED_MS) return 'descriptors';
  if (fault !== undefined && nowMs - state.link.sinceMs >= FAULT_MS.usual) return fault;
  const limitMs = progress?.state === 'snapshot' ? FAULT_MS.snapshot : FAULT_MS.usual;
  return nowMs - state.progress.sinceMs >= limitMs ? 'standing' : undefined;
}

/**
 * Only the links between voters matter. A relayed link counts, because the witness exists for the
 * loss of a replica, and that replica may be the relay.
 */
function linkFault(link: PeerInfo, { nodeId, confState }: ConsensusStatus): Fault | undefined {
  if (![nodeId, link.peer].every((peer) => confState.voters.includes(peer))) return undefined;
  if (!link.connected) return 'cut';
  return link.via === undefined ? undefined : 'relayed';
}
