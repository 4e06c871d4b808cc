/**
 * Whether this member should lead. It is stalled by its own observation (stall-watch.ts), and
 * impaired if the driver's user says so (`MembershipOptions.unfit`).
 *
 * A member that has given up leadership counts as impaired for a while longer, which doubles each
 * time. Some problems show only in a leader, such as too little processor time for a leader's work.
 * Without that probation, two such members would pass leadership back and forth for ever.
 */

import type { Fitness, RaftStatus } from '../../raft/types.ts';
import { backoffMs } from '../lib/backoff.ts';
import type { Stall } from './stall-watch.ts';

/** Why a member should not lead. */
export type Unfitness = Stall['of'] | 'impaired';

const PROBATION = { initialMs: 30_000, maxMs: 1_800_000 };

export class OwnFitness {
  #problem: Unfitness | undefined;
  #fitness: Fitness = 'fit';
  #ledWithProblem = false;
  #probations = 0;
  #probationEndMs = Number.NEGATIVE_INFINITY;

  /** The present problem; undefined during a mere probation. */
  get problem(): Unfitness | undefined {
    return this.#problem;
  }

  get fitness(): Fitness {
    return this.#fitness;
  }

  /** Must be called at every tick. */
  observe(problem: Unfitness | undefined, role: RaftStatus['role'], nowMs: number): void {
    if (this.#ledWithProblem && role !== 'leader') {
      if (nowMs > this.#probationEndMs + PROBATION.maxMs) this.#probations = 0;
      this.#probationEndMs = nowMs + backoffMs(this.#probations++, PROBATION);
    }
    this.#ledWithProblem = role === 'leader' && problem !== undefined;
    this.#problem = problem;
    if (problem !== undefined) this.#fitness = problem === 'impaired' ? 'impaired' : 'stalled';
    else this.#fitness = nowMs < this.#probationEndMs ? 'impaired' : 'fit';
  }
}
