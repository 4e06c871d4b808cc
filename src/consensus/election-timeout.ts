/**
 * The election timeout, adapted to measured delays: too short a timeout causes needless elections,
 * too long a one prolongs an outage. On idle machines the minimum is right; where messages are
 * late, the event loop stalls, or the disk is slow, it has to be longer, or a loaded cluster would
 * hold elections endlessly.
 *
 * The worst delay of each second is recorded, and the third highest of the last minute sets the
 * timeout. A single stall is thus ignored, and costs one needless election at most. After three
 * stalls within a minute, such delays count as normal until they are a minute old. A delay longer
 * than the maximum timeout is an outage, not lateness, and does not count.
 */

import type { Message, NodeId } from '../../raft/types.ts';

export type ElectionTimeoutOptions = {
  readonly tickMs: number;
  /** Interval of a leader's heartbeats. */
  readonly heartbeatMs: number;
  /** The minimum election timeout in ticks; see ConsensusOptions.electionTicks. */
  readonly electionTicks: number;
};

/** Heartbeats added to the longest silence of a live leader. */
const SPARE_HEARTBEATS = 2;
/** An election takes two round trips and two writes in sequence; the timeout is twice that. */
const ROUND_TRIPS = 4;
const WRITES = 4;
/** The maximum timeout for late messages and slow disks, in multiples of the minimum. */
const LONGEST = 5;
const LONGEST_OF_DISKS = 10;
/** Seconds of measurements that are kept. */
const MEMORY = 60;
/** Of the kept seconds, sorted from the worst, the one at this rank sets the timeout. */
const RANK = 3;
/**
 * Timeout after a start, in multiples of the minimum, and its duration: there are no measurements
 * yet.
 */
const AT_START = 1.5;
const START_MS = 10_000;

/** The election timeout of one node. */
export class ElectionTimeout {
  readonly #options: ElectionTimeoutOptions;
  readonly #shortestMs: number;
  #heard: { readonly leader: NodeId; readonly atMs: number } | undefined;
  /** Send time of the oldest unanswered request to each peer. */
  readonly #asked = new Map<NodeId, number>();
  /** The longest timeout that each of the last seconds required, the current one first. */
  readonly #needsMs: number[] = [0];
  #secondEndMs: number;
  readonly #startEndMs: number;
  #waitMs: number;

  constructor(options: ElectionTimeoutOptions, nowMs: number) {
    this.#options = options;
    this.#shortestMs = options.electionTicks * options.tickMs;
    this.#waitMs = this.#shortestMs * AT_START;
    this.#secondEndMs = nowMs + 1_000;
    this.#startEndMs = nowMs + START_MS;
  }

  /** Returns the minimum election timeout in ticks. Call it at every tick. */
  ticks(nowMs: number): number {
    if (nowMs >= this.#secondEndMs) {
      const passed = 1 + Math.floor((nowMs - this.#secondEndMs) / 1_000);
      this.#secondEndMs += passed * 1_000;
      for (let left = Math.min(passed, MEMORY); left > 0; left--) this.#needsMs.unshift(0);
      this.#needsMs.length = Math.min(this.#needsMs.length, MEMORY);
      this.#adjust(nowMs);
    }
    return Math.ceil(this.#waitMs / this.#options.tickMs);
  }

  /** Measures a received message: contact with the leader, or the response to a request. */
  received({ type, from }: Message, nowMs: number): void {
    switch (type) {
      case 'append':
      case 'heartbeat':
        if (this.#heard?.leader === from) this.#silent(nowMs - this.#heard.atMs);
        this.#heard = { leader: from, atMs: nowMs };
        return;
      case 'pre-vote-response':
      case 'heartbeat-response': {
        const askedMs = this.#asked.get(from);
        this.#asked.delete(from);
        if (askedMs !== undefined) this.#need((nowMs - askedMs) * ROUND_TRIPS);
        return;
      }
      default:
    }
  }

  /** Records a sent message, if it is a request that is answered at once. */
  sent({ type, to }: Message, nowMs: number): void {
    if (type !== 'heartbeat' && type !== 'pre-vote') return;
    if (!this.#asked.has(to)) this.#asked.set(to, nowMs);
  }

  /** A peer disconnected: its pending responses will not arrive. */
  forget(peer: NodeId): void {
    this.#asked.delete(peer);
    if (this.#heard?.leader === peer) this.#heard = undefined;
  }

  /** Records a late timer of ours: heartbeats would be as late. */
  late(lateMs: number): void {
    this.#silent(this.#options.heartbeatMs + lateMs);
  }

  /**
   * Records a write that took this long, or has been pending for as long. A slow disk tends to stay
   * slow, so a very long write is capped at the maximum, not ignored as an outage.
   */
  wrote(ms: number): void {
    this.#note(Math.min(ms * WRITES, this.#shortestMs * LONGEST_OF_DISKS));
  }

  #silent(ms: number): void {
    this.#need(ms + SPARE_HEARTBEATS * this.#options.heartbeatMs);
  }

  #need(ms: number): void {
    if (ms <= this.#shortestMs * LONGEST) this.#note(ms);
  }

  #note(ms: number): void {
    this.#needsMs[0] = Math.max(this.#needsMs[0] ?? 0, ms);
  }

  #adjust(nowMs: number): void {
    const ranked = [...this.#needsMs].sort((a, b) => b - a);
    const leastMs = this.#shortestMs * (nowMs < this.#startEndMs ? AT_START : 1);
    this.#waitMs = Math.max(leastMs, ranked[RANK - 1] ?? 0);
  }
}
