/**
 * Tells the peers that somebody waits for from those whose entries can wait for a later packet. A
 * commit needs only the fastest majority, and a packet costs its receiver a write and a sync,
 * whether it has one entry or ten. If a peer of that majority stalls, the next commit is made with
 * another one, which then takes its place.
 */

import { isWitness } from '../../raft/quorum.ts';
import type { NodeId, RaftStatus } from '../../raft/types.ts';
import type { Clock } from '../lib/clock.ts';

/** How long a peer counts as serving clients after it has forwarded a write or a read. */
const SERVING_MS = 1000;

export class AwaitedPeers {
  readonly #clock: Clock;
  /** The voters that had the entries when they were committed; undefined if all are awaited. */
  #quorum: readonly NodeId[] | undefined;
  readonly #servingUntilMs = new Map<NodeId, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Must be called after each turn of the engine. */
  observe(was: RaftStatus, { role, term, commit, progress, confState }: RaftStatus): void {
    if (role !== 'leader' || term !== was.term) {
      this.#quorum = undefined;
      this.#servingUntilMs.clear();
    } else if (commit > was.commit) {
      const holders = progress.filter(({ learner, match }) => !learner && match >= commit);
      const quorum = holders.map(({ node }) => node);
      // A replica that survives the leader with a shorter log than a witness cannot be elected.
      this.#quorum = quorum.some((node) => isWitness(confState, node)) ? undefined : quorum;
    }
  }

  /** A client of `peer` waits until it has applied the log. */
  serves(peer: NodeId): void {
    this.#servingUntilMs.set(peer, this.#clock.monotonicMs() + SERVING_MS);
  }

  has(peer: NodeId): boolean {
    if (this.#quorum === undefined || this.#quorum.includes(peer)) return true;
    return this.#clock.monotonicMs() < (this.#servingUntilMs.get(peer) ?? 0);
  }
}
