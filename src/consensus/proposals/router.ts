/**
 * Takes a proposal to the leader: this node, another one, or the next one elected. A proposal is
 * tried again only if its last attempt certainly had no effect.
 */

import type { NodeId } from '../../../raft/types.ts';
import type { Clock } from '../../lib/clock.ts';
import { afterThisEvent } from '../../lib/event-loop/turn-end.ts';
import type { Leadership } from '../leadership.ts';
import { PROPOSE_DEADLINE_MS, type ProposeResult, type SubmitOptions } from '../types.ts';
import type { Attempt, Outcome } from './attempt.ts';

export type Router = {
  readonly clock: Clock;
  readonly leadership: Pick<Leadership, 'leader' | 'onNextLeader'>;
  readonly isStopped: () => boolean;
  /** Makes one attempt with `leader`, which may be this node. */
  readonly send: (leader: NodeId, attempt: Attempt) => void;
};

/** Delay before a refused proposal is retried, unless the leader changes earlier. */
const REFUSED_PAUSE_MS = 25;

const NO_LEADER: ProposeResult = {
  kind: 'dropped',
  reason: 'no leader was found in time',
  code: 'no-leader',
};

/** One proposal through all of its attempts, of which at most one is under way. */
export class RoutedProposal implements Attempt {
  readonly data: Uint8Array;
  readonly endMs: number;
  readonly #router: Router;
  readonly #leaderWaitMs: number;
  /** Undefined once the result is given. */
  #onResult: ((result: ProposeResult) => void) | undefined;
  /** Why the present leader has refused the proposal. */
  #refusal: string | undefined;
  /** When the present time without a leader exceeds `leaderWaitMs`. */
  #leaderlessEndMs: number | undefined;
  /** Set between two attempts. */
  #cancelPause: (() => void) | undefined;

  constructor(router: Router, data: Uint8Array, options: SubmitOptions) {
    const { deadlineMs = PROPOSE_DEADLINE_MS, leaderWaitMs = deadlineMs, onResult } = options;
    this.data = data;
    this.endMs = router.clock.monotonicMs() + deadlineMs;
    this.#router = router;
    this.#leaderWaitMs = leaderWaitMs;
    this.#onResult = onResult;
  }

  /** Makes the next attempt, or waits for a leader. */
  route(): void {
    const { clock, leadership, isStopped, send } = this.#router;
    if (isStopped()) {
      this.#finish({ kind: 'dropped', reason: 'the node is stopping' });
      return;
    }
    const nowMs = clock.monotonicMs();
    if (nowMs >= this.endMs) {
      this.#giveUp();
      return;
    }
    const { leader } = leadership;
    if (leader !== undefined) {
      this.#leaderlessEndMs = undefined;
      send(leader, this);
      return;
    }
    this.#refusal = undefined;
    this.#leaderlessEndMs ??= nowMs + this.#leaderWaitMs;
    if (nowMs >= this.#leaderlessEndMs) this.#giveUp();
    else this.#pause(this.#leaderlessEndMs - nowMs);
  }

  settle(outcome: Outcome): void {
    if (outcome.kind !== 'refused') {
      this.#finish(outcome);
      return;
    }
    this.#refusal = outcome.reason;
    if (this.#onResult !== undefined) this.#pause(REFUSED_PAUSE_MS);
  }

  /** Gives the result now. A proposal that is in flight may still take effect. */
  withdraw(): void {
    const isSent = this.#cancelPause === undefined;
    this.#cancelPause?.();
    this.#finish(
      isSent
        ? { kind: 'unknown', reason: 'withdrawn while in flight' }
        : { kind: 'dropped', reason: 'withdrawn before it was sent' },
    );
  }

  /** Routes again when the leader changes, after `delayMs`, or at the deadline. */
  #pause(delayMs: number): void {
    const { clock, leadership } = this.#router;
    const resume = () => {
      if (this.#cancelPause !== cancel) return;
      cancel();
      this.route();
    };
    const cancel = () => {
      this.#cancelPause = undefined;
      timer.cancel();
      forget();
    };
    const leftMs = Math.max(0, this.endMs - clock.monotonicMs());
    const timer = clock.after(Math.min(delayMs, leftMs), resume);
    // Not at once, because the member still has to end the attempts with the former leader.
    const forget = leadership.onNextLeader(() => afterThisEvent(resume));
    this.#cancelPause = cancel;
  }

  #giveUp(): void {
    const reason = this.#refusal;
    this.#finish(reason === undefined ? NO_LEADER : { kind: 'dropped', reason });
  }

  #finish(result: ProposeResult): void {
    const onResult = this.#onResult;
    this.#onResult = undefined;
    onResult?.(result);
  }
}
