/**
 * Linearizable reads on any node (ReadIndex): request a read index from the leader, which confirms
 * its leadership with a quorum, then wait until that index is applied here. One round is in flight
 * at a time; later readers share the next, since an index is valid only for reads that began before
 * it was requested.
 */

import type { LogIndex, ReadState } from '../../raft/types.ts';
import type { Clock } from '../lib/clock.ts';
import { SkeinError } from '../lib/errors.ts';
import { afterThisEvent } from '../lib/event-loop/turn-end.ts';
import type { Random } from '../lib/random.ts';

type Waiter = {
  readonly endMs: number;
  /** True if the reader only needs the read index, and waits elsewhere for it to be applied. */
  readonly positionOnly: boolean;
  readonly resolve: (position: LogIndex) => void;
  readonly reject: (error: SkeinError) => void;
};
type Round = {
  /** This request and all later ones were made after the round's reads began. */
  readonly firstRequestId: number;
  askedMs: number;
  index: LogIndex | undefined;
  waiters: Waiter[];
};

export type ReadBarrierComponents = {
  readonly clock: Clock;
  readonly random: Random;
  /** Requests a read index from the core; false if that is impossible now. */
  readonly request: (requestId: number) => boolean;
  readonly applied: () => LogIndex;
  /** Returns why no entries are applied here at the moment. */
  readonly diskSilence: () => SkeinError | undefined;
};

/** A round without an answer is retried after this long: the request or its answer was lost. */
const RETRY_MS = 300;
/** Highest initial request id of a process. As many safe integers remain above it. */
const FIRST_REQUEST_MAX = 2 ** 52;
/** Most concurrent readers. */
const WAITERS_MAX = 100_000;

/** Once a disk write has been pending this long, readers get an error and no longer wait. */
const SILENT_MS = 2_000;

/** The read barriers of one node. */
export class ReadBarrier {
  readonly #components: ReadBarrierComponents;
  #lastRequestId: number;
  #round: Round | undefined;
  #next: Waiter[] = [];

  constructor(components: ReadBarrierComponents) {
    this.#components = components;
    // Random, so that a late answer to this member's previous process does not match.
    this.#lastRequestId = components.random.int(1, FIRST_REQUEST_MAX);
  }

  /** Resolves when this member has applied every write acknowledged before the call. */
  async wait(deadlineMs: number): Promise<void> {
    await this.#join(deadlineMs, false);
  }

  /**
   * Resolves with the index that a state must have applied to contain every write acknowledged
   * before the call.
   */
  position(deadlineMs: number): Promise<LogIndex> {
    return this.#join(deadlineMs, true);
  }

  #join(deadlineMs: number, positionOnly: boolean): Promise<LogIndex> {
    if (this.#next.length >= WAITERS_MAX) {
      const text = `${WAITERS_MAX} reads are waiting for the leader`;
      return Promise.reject(new SkeinError('no-leader', text, { retryable: true }));
    }
    const endMs = this.#components.clock.monotonicMs() + deadlineMs;
    return new Promise((resolve, reject) => {
      this.#next.push({ endMs, positionOnly, resolve, reject });
      // Readers of the same turn share the round.
      if (this.#next.length === 1) afterThisEvent(() => this.#begin());
    });
  }

  /**
   * Handles the core's ReadState. The answer to any request of the round counts: on a link whose
   * round trip exceeds RETRY_MS, each answer arrives after the next request has left.
   */
  confirmed(state: ReadState): void {
    const round = this.#round;
    if (round === undefined || round.index !== undefined) return;
    if (state.requestId < round.firstRequestId || state.requestId > this.#lastRequestId) return;
    round.index = state.index;
    for (const { positionOnly, resolve } of round.waiters) if (positionOnly) resolve(state.index);
    round.waiters = round.waiters.filter(({ positionOnly }) => !positionOnly);
    this.applied();
  }

  /** The applied index advanced, or cannot advance any more. */
  applied(): void {
    const round = this.#round;
    const index = round?.index;
    if (round === undefined || index === undefined) return;
    const behind = round.waiters.length > 0 && index > this.#components.applied();
    const silence = behind ? this.#components.diskSilence() : undefined;
    if (behind && silence === undefined) return;
    this.#round = undefined;
    for (const { resolve, reject } of round.waiters) silence ? reject(silence) : resolve(index);
    this.#begin();
  }

  /** True while a reader waits. */
  get busy(): boolean {
    return this.#round !== undefined || this.#next.length > 0;
  }

  /** Ends readers past their deadline and retries rounds. Called at every tick. */
  sweep(): void {
    const nowMs = this.#components.clock.monotonicMs();
    this.#next = expire(this.#next, nowMs);
    this.applied();
    const round = this.#round;
    if (round !== undefined) {
      round.waiters = expire(round.waiters, nowMs);
      if (round.waiters.length === 0) this.#round = undefined;
      else if (round.index === undefined && nowMs - round.askedMs >= RETRY_MS) this.#ask(round);
    }
    this.#begin();
  }

  /** The leader changed: the old one will not answer any more. */
  leaderChanged(): void {
    if (this.#round !== undefined && this.#round.index === undefined) this.#ask(this.#round);
    this.#begin();
  }

  stop(): void {
    const error = new SkeinError('aborted', 'the node is stopping');
    for (const waiter of [...this.#next.splice(0), ...(this.#round?.waiters ?? [])]) {
      waiter.reject(error);
    }
    this.#round = undefined;
  }

  #begin(): void {
    if (this.#round !== undefined || this.#next.length === 0) return;
    const waiters = this.#next;
    this.#next = [];
    this.#round = {
      firstRequestId: this.#lastRequestId + 1,
      askedMs: 0,
      index: undefined,
      waiters,
    };
    this.#ask(this.#round);
  }

  /** If a request is impossible now, a later sweep makes it. */
  #ask(round: Round): void {
    round.askedMs = this.#components.clock.monotonicMs();
    if (!this.#components.request(++this.#lastRequestId)) round.askedMs = Number.NEGATIVE_INFINITY;
  }
}

function expire(waiters: readonly Waiter[], nowMs: number): Waiter[] {
  const kept: Waiter[] = [];
  for (const waiter of waiters) {
    if (waiter.endMs > nowMs) kept.push(waiter);
    else {
      const text =
        'no leader confirmed the read before its deadline: a quorum of voters is out of reach';
      waiter.reject(new SkeinError('no-leader', text, { retryable: true }));
    }
  }
  return kept;
}

/**
 * Detects a disk that does not answer. Such a member can apply nothing, since only durable entries
 * are applied, while the cluster continues. Readers of its state get an error, long before the
 * stall makes the member give up leadership. Returns why the local state does not advance, or
 * undefined. `writeAgeMs`: how long the oldest write has been pending.
 */
export function diskSilence(writeAgeMs: number): SkeinError | undefined {
  if (writeAgeMs < SILENT_MS) return undefined;
  const seconds = (writeAgeMs / 1000).toFixed(1);
  const text = `the disk of this node has not answered for ${seconds} s, so that it cannot show the newest state; ask another node, and look after this one's disk`;
  return new SkeinError('disk-silent', text, { retryable: true });
}
