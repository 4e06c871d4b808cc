/** Remembers how the last leader was lost, to say why this member gained or lost leadership. */

import type { Message, NodeId, RaftStatus, Term } from '../../raft/types.ts';
import type { Clock } from '../lib/clock.ts';
import type { Election, LeadershipEvent, StepDown } from './types.ts';

/** This class only observes: no decision of consensus depends on it. */
export class ElectionCauses {
  readonly #clock: Clock;
  /** The last leader that this member knew. */
  #previous: NodeId | undefined;
  #vacantSinceMs: number | undefined;
  #isDisconnected = false;
  /** The term of the leader that asked this member to campaign. */
  #transferTerm: Term | undefined;
  #election: Election | undefined;
  /** Whether `#election` has led to a `gained`: a rival may depose the winner before that. */
  #isGained = false;
  #stepDown: StepDown | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Must be called for every received message. */
  received(message: Message): void {
    if (message.type === 'timeout-now') this.#transferTerm = message.term;
  }

  leaderDisconnected(): void {
    this.#isDisconnected = true;
  }

  /**
   * Must be called for every status, before leadership events. `problem`: why this member
   * should not lead, if there is a reason.
   */
  observe(was: RaftStatus, status: RaftStatus, problem: StepDown | undefined): void {
    if (was.leader === status.leader && was.term === status.term) return;
    const nowMs = this.#clock.monotonicMs();
    if (was.role === 'leader') {
      // A leader that is neither deposed by a later term nor removed has failed its quorum check.
      const isAlone = status.term === was.term && status.confState.voters.includes(status.id);
      this.#stepDown = problem ?? (isAlone ? 'no-quorum' : undefined);
    }
    this.#vacantSinceMs ??= nowMs;
    if (status.leader === undefined) return;
    if (status.role === 'leader') {
      this.#election = this.#won(status, nowMs - this.#vacantSinceMs);
      this.#isGained = false;
    }
    this.#previous = status.leader;
    this.#vacantSinceMs = undefined;
    this.#isDisconnected = false;
  }

  /** The event with its cause, if that is known. */
  annotate(event: LeadershipEvent): LeadershipEvent {
    if (event.kind === 'gained') {
      this.#isGained = true;
      return this.#election ? { ...event, election: this.#election } : event;
    }
    return this.#stepDown ? { ...event, stepDown: this.#stepDown } : event;
  }

  #won({ id, term }: RaftStatus, vacantMs: number): Election {
    const previous = this.#previous;
    this.#stepDown = undefined;
    if (previous === undefined) return { cause: 'start' };
    if (previous === id && !this.#isGained && this.#election) return this.#election;
    if (previous === id) return { cause: 'return', previous, vacantMs };
    if (this.#transferTerm === term - 1) return { cause: 'transfer', previous, vacantMs };
    return { cause: this.#isDisconnected ? 'connection' : 'silence', previous, vacantMs };
  }
}
