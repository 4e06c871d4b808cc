/**
 * Decides which peers need new entries at once ("awaited" peers), and which can get them with a
 * later packet. A peer is awaited if it was in the quorum of the last commit, or serves clients.
 *
 * A commit needs only the fastest majority, and each packet costs its receiver a write and a sync,
 * whether it carries one entry or ten. If a peer of that majority stalls, another peer completes
 * the next commit and takes its place.
 */

import { isWitness, majorityOf } from '../../raft/quorum.ts';
import type { NodeId, RaftStatus } from '../../raft/types.ts';
import type { Clock } from '../lib/clock.ts';

/** How long a peer counts as serving clients after it has forwarded a write or a read. */
const SERVING_MS = 1000;
/** While the leader's own write takes this long, the peers must make a majority without it. */
const OWN_DISK_SLOW_MS = 10;

export class AwaitedPeers {
  readonly #clock: Clock;
  /** Enough of the voters that had the last committed entry; undefined if all are awaited. */
  #quorum: readonly NodeId[] | undefined;
  readonly #servingUntilMs = new Map<NodeId, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Must be called after each turn of the engine. `writeAgeMs`: how long this member's oldest write
   * has been pending.
   */
  observe(was: RaftStatus, status: RaftStatus, writeAgeMs: number): void {
    if (status.role !== 'leader' || status.term !== was.term) {
      this.#quorum = undefined;
      this.#servingUntilMs.clear();
    } else if (status.commit > was.commit) {
      this.#quorum = this.#choose(status, writeAgeMs);
    }
  }

  /** Notes that `peer` serves a client, which waits until `peer` has applied the log. */
  serves(peer: NodeId): void {
    this.#servingUntilMs.set(peer, this.#clock.monotonicMs() + SERVING_MS);
  }

  has(peer: NodeId): boolean {
    if (this.#quorum === undefined || this.#quorum.includes(peer)) return true;
    return this.#isServing(peer);
  }

  #isServing(peer: NodeId): boolean {
    return this.#clock.monotonicMs() < (this.#servingUntilMs.get(peer) ?? 0);
  }

  /** Returns the peers with which the next commit is to be made. */
  #choose({ commit, progress, confState }: RaftStatus, writeAgeMs: number): NodeId[] | undefined {
    const holders: NodeId[] = [];
    for (const { node, learner, match } of progress) {
      if (learner || match < commit) continue;
      // If a witness was in the quorum, send to all peers at once. Otherwise a replica could stay
      // behind the witness, and could not be elected if the leader died.
      if (isWitness(confState, node)) return undefined;
      holders.push(node);
    }
    const needed = majorityOf(confState.voters.length) - 1;
    const needsAll = writeAgeMs >= OWN_DISK_SLOW_MS || confState.votersOutgoing.length > 0;
    if (holders.length <= needed || needsAll) return holders;
    // More peers have answered at once than a majority needs. Peers with clients come first, since
    // they get the entries at once in any case.
    const serving = holders.filter((node) => this.#isServing(node));
    return [...new Set([...serving, ...holders])].slice(0, needed);
  }
}
