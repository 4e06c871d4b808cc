/**
 * Decides which peers need new entries at once ("awaited" peers), and which can get them with a
 * later packet. A peer is awaited if it was in the quorum of the last commit, or serves clients.
 *
 * A commit needs only the fastest majority, and each packet costs its receiver a write and a sync,
 * whether it carries one entry or ten. If a peer of that majority stalls, another peer completes
 * the next commit and takes its place.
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
      // If a witness was in the quorum, send to all peers at once. Otherwise a replica could stay
      // behind the witness, and could not be elected if the leader died.
      this.#quorum = quorum.some((node) => isWitness(confState, node)) ? undefined : quorum;
    }
  }

  /** Notes that `peer` serves a client, which waits until `peer` has applied the log. */
  serves(peer: NodeId): void {
    this.#servingUntilMs.set(peer, this.#clock.monotonicMs() + SERVING_MS);
  }

  has(peer: NodeId): boolean {
    if (this.#quorum === undefined || this.#quorum.includes(peer)) return true;
    return this.#clock.monotonicMs() < (this.#servingUntilMs.get(peer) ?? 0);
  }
}
