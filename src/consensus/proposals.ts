/**
 * Local proposals on the leader: batched per turn of the event loop, appended to the log together,
 * and kept by index until that index is applied.
 */

import type { Entry, LogIndex, ProposeOutcome, Term } from '../../raft/types.ts';
import type { Clock } from '../lib/clock.ts';
import { SkeinError } from '../lib/errors.ts';
import { InFlightMap } from '../lib/in-flight-map.ts';
import type { ProposeResult } from './types.ts';

export type ProposalsOptions = {
  /** Longest proposal; must fit a frame of the mesh. Default 2 MiB. */
  readonly proposalBytesMax?: number;
  /** Most proposals queued or not committed yet. Default 65 536. */
  readonly pendingMax?: number;
};

/** The outcome of one local proposal. `refused`: it may be sent to another leader. */
export type LocalOutcome = ProposeResult | { readonly kind: 'refused'; readonly reason: string };

type Waiting = {
  readonly data: Uint8Array;
  readonly endMs: number;
  readonly resolve: (outcome: LocalOutcome) => void;
};
type Placed = {
  readonly term: Term;
  readonly endMs: number;
  readonly resolve: (outcome: LocalOutcome) => void;
};

/** Most entries per append to the log, to limit the work of a turn. */
const APPEND_ITEMS_MAX = 1024;

/** The pending proposals of one node. */
export class Proposals {
  readonly #append: (data: readonly Uint8Array[]) => ProposeOutcome;
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #pendingMax: number;
  #waiting: Waiting[] = [];
  readonly #placed = new InFlightMap<LogIndex, Placed>();
  #scheduled = false;

  /** @param append appends entries to the core's log and schedules the next batch. */
  constructor(
    append: (data: readonly Uint8Array[]) => ProposeOutcome,
    clock: Clock,
    options: ProposalsOptions = {},
  ) {
    this.#append = append;
    this.#clock = clock;
    this.#bytesMax = options.proposalBytesMax ?? 2 * 1024 * 1024;
    this.#pendingMax = options.pendingMax ?? 65_536;
  }

  get pending(): number {
    return this.#waiting.length + this.#placed.size;
  }

  /** Throws frame-too-large for a proposal above the limit, which no leader would accept. */
  requireFit(data: Uint8Array): void {
    if (data.length <= this.#bytesMax) return;
    const text = `a proposal of ${data.length} bytes exceeds the limit of ${this.#bytesMax}`;
    throw new SkeinError('frame-too-large', text);
  }

  /**
   * Resolves when applied, refused, or lost; unknown at the deadline. Rejects with frame-too-large.
   */
  async propose(data: Uint8Array, deadlineMs: number): Promise<LocalOutcome> {
    this.requireFit(data);
    if (this.pending >= this.#pendingMax) {
      const reason = `${this.#pendingMax} proposals are waiting`;
      return { kind: 'refused', reason };
    }
    const endMs = this.#clock.monotonicMs() + deadlineMs;
    return new Promise((resolve) => {
      this.#waiting.push({ data, endMs, resolve });
      if (this.#scheduled) return;
      this.#scheduled = true;
      this.#clock.soon(() => this.#flush());
    });
  }

  /** An entry is applied: resolves the proposal at its index if the term matches. */
  applied(entry: Entry, result: unknown): void {
    const placed = this.#placed.get(entry.index);
    if (placed === undefined) return;
    this.#placed.delete(entry.index);
    if (placed.term === entry.term) {
      placed.resolve({ kind: 'applied', index: entry.index, result });
    } else {
      // Another leader's entry is committed at this index, so this one never can be.
      placed.resolve({ kind: 'refused', reason: 'overwritten by a later leader' });
    }
  }

  /** Leadership is lost: appended entries may still be committed by the next leader, or not. */
  leadershipLost(): void {
    for (const placed of this.#placed.values()) {
      placed.resolve({ kind: 'unknown', reason: 'leadership was lost' });
    }
    this.#placed.clear();
  }

  /** Ends proposals whose deadline has passed. Called at every tick. */
  sweep(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [index, placed] of this.#placed) {
      if (placed.endMs > nowMs) continue;
      this.#placed.delete(index);
      placed.resolve({ kind: 'unknown', reason: 'not committed before the deadline' });
    }
  }

  stop(): void {
    for (const waiting of this.#waiting.splice(0)) {
      waiting.resolve({ kind: 'dropped', reason: 'the node is stopping' });
    }
    for (const placed of this.#placed.values()) {
      placed.resolve({ kind: 'unknown', reason: 'the node is stopping' });
    }
    this.#placed.clear();
  }

  #flush(): void {
    this.#scheduled = false;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (let from = 0; from < waiting.length; from += APPEND_ITEMS_MAX) {
      this.#place(waiting.slice(from, from + APPEND_ITEMS_MAX));
    }
  }

  #place(group: readonly Waiting[]): void {
    const outcome = this.#append(group.map((waiting) => waiting.data));
    if (outcome.kind !== 'accepted') {
      const reason = outcome.kind === 'dropped' ? outcome.reason : 'this node does not lead';
      for (const waiting of group) waiting.resolve({ kind: 'refused', reason });
      return;
    }
    const first = firstIndexOf(outcome, group.length);
    for (const [at, { endMs, resolve }] of group.entries()) {
      this.#placed.set((first + at) as LogIndex, { term: outcome.term, endMs, resolve });
    }
  }
}

/** Returns the index of the first appended entry; the outcome has that of the last. */
function firstIndexOf(outcome: { readonly index: LogIndex }, items: number): number {
  return outcome.index - items + 1;
}
