/**
 * Names a witness that is half broken. A witness has no Node that could carry a verdict, and only
 * the leader sees whether it stores what it is sent. So the leader keeps its findings in the store,
 * where every replica reads them. The leader sends the witness nothing for this.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Consensus, ConsensusStatus } from '../consensus/types.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { Mesh } from '../mesh/types.ts';
import { internalKey } from '../store/keys.ts';
import type { Store, StoreReader } from '../store/types.ts';
import { followMembers, putRecord } from './members.ts';
import { readWitnesses } from './witness-records.ts';

export type WitnessFaultsComponents = {
  readonly mesh: Pick<Mesh, 'peers'>;
  readonly consensus: Pick<Consensus, 'status' | 'onLeadership'>;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
};

/** By the peer id of a witness, a predicate for the operator, such as "stores no new entries". */
type Faults = Readonly<Record<string, string>>;

/** The findings of the leader of `term`. They are void under another leader. */
type FaultsRecord = { readonly term: number; readonly faults: Faults };

/** Since when a witness has been without a link, and since when it has lagged at `match`. */
type Watched = { cutMs?: number | undefined; standing?: { match: number; sinceMs: number } };

const KEY = internalKey('witness-faults', 'all');
const CHECK_MS = 2_000;
/** How long a fault must last. A snapshot shows no progress until it ends, so it gets longer. */
const FAULT_MS = { usual: 10_000, snapshot: 120_000 };
const CUT = 'has no link to the leader';
const STANDING = 'stores no new entries: its disk hangs, or its link loses large packets';

/** Returns what the leader of `term` has found wrong with the witnesses. */
export function readWitnessFaults(store: Pick<StoreReader, 'get'>, term: number): Faults {
  const record = store.get(KEY)?.object as FaultsRecord | undefined;
  return record?.term === term ? record.faults : {};
}

/** Watches the witnesses while this node leads, until the returned function is called. */
export function watchWitnessFaults(components: WitnessFaultsComponents): () => void {
  const { mesh, consensus, store, clock, log } = components;
  const watched = new Map<string, Watched>();
  let leads = false;
  let timer: Timer | undefined;
  let isWriting = false;
  function plan(): void {
    if (leads && readWitnesses(store).length > 0) timer ??= clock.after(CHECK_MS, check);
  }
  function check(): void {
    timer = undefined;
    const status = consensus.status();
    const faults: Record<string, string> = {};
    for (const { peer, connected, witness } of mesh.peers()) {
      if (!witness) continue;
      const state = watched.get(peer) ?? {};
      watched.set(peer, state);
      const fault = observe(state, { peer, connected, status, nowMs: clock.monotonicMs() });
      if (fault !== undefined) faults[peer] = fault;
    }
    if (!isWriting && !isDeepStrictEqual(faults, readWitnessFaults(store, status.term))) {
      void write({ term: status.term, faults });
    }
    plan();
  }
  async function write(record: FaultsRecord): Promise<void> {
    isWriting = true;
    await store.transact({ checks: [], operations: [putRecord(KEY, record)] }).catch((error) => {
      log.debug({ error: messageOf(error) }, 'the faults of witnesses were not recorded');
    });
    isWriting = false;
  }
  function follow(isLeader: boolean): void {
    leads = isLeader;
    watched.clear();
    timer?.cancel();
    timer = undefined;
    plan();
  }
  const unfollow = followMembers(store, plan);
  const unlisten = consensus.onLeadership(({ kind }) => follow(kind === 'gained'));
  return () => {
    unfollow();
    unlisten();
    follow(false);
  };
}

type Observation = {
  readonly peer: string;
  readonly connected: boolean;
  readonly status: ConsensusStatus;
  readonly nowMs: number;
};

/** Updates `state`, and returns the fault of the witness, if it has one. */
function observe(state: Watched, observation: Observation): string | undefined {
  const { peer, connected, status, nowMs } = observation;
  const progress = status.progress.find(({ node }) => node === peer);
  state.cutMs = connected ? undefined : (state.cutMs ?? nowMs);
  if (progress === undefined) return undefined;
  const { match } = progress;
  if (match >= status.commit || state.standing?.match !== match) {
    state.standing = { match, sinceMs: nowMs };
  }
  if (nowMs - (state.cutMs ?? nowMs) >= FAULT_MS.usual) return CUT;
  const limitMs = progress.state === 'snapshot' ? FAULT_MS.snapshot : FAULT_MS.usual;
  return nowMs - state.standing.sinceMs >= limitMs ? STANDING : undefined;
}
