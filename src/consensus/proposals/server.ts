/**
 * The leader's end of a follower's stream of proposals. The leader answers each proposal at once
 * with its index, and the follower takes the result from its own apply of that index.
 *
 * A follower applies only entries that are on its disk. So if the leader has applied an entry that
 * the follower has not acknowledged by the next tick, the leader sends its own result. In this way
 * a follower still answers its clients while its disk hangs, or while it catches up.
 */

import type { LogIndex, NodeId } from '../../../raft/types.ts';
import type { Clock } from '../../lib/clock.ts';
import { afterThisEvent } from '../../lib/event-loop/turn-end.ts';
import type { MeshStream } from '../../mesh/types.ts';
import type { Attempt, Outcome, Placement } from './attempt.ts';
import { type Answer, decodeGroup, encodeAnswers } from './wire.ts';

/** The member that receives forwarded proposals. */
export type Host = {
  readonly clock: Clock;
  /** Appends to the log, or settles the attempt at once and returns undefined. */
  readonly append: (attempt: Attempt) => Placement | undefined;
  /** Adds the result to an outcome, if the state machine has kept the result for itself. */
  readonly withResult: (outcome: Outcome) => Promise<Outcome>;
  /** Called when `peer` forwards proposals. */
  readonly onServing: (peer: NodeId) => void;
  /** Sends `peer` the commit index now, because a client waits there. */
  readonly hurry: (peer: NodeId) => void;
};

type Applied = Extract<Outcome, { readonly kind: 'applied' }>;

export class ProposalServer {
  readonly #host: Host;
  readonly #stream: MeshStream;
  /** The answers for the next frame. */
  #answers: Answer[] = [];
  /** The proposals that were applied here since the last tick. */
  #applied: { readonly number: number; readonly outcome: Applied }[] = [];

  constructor(host: Host, stream: MeshStream) {
    this.#host = host;
    this.#stream = stream;
  }

  get peer(): NodeId {
    return this.#stream.peer;
  }

  /** Resolves when the stream has ended. Rejects if it was lost, or had a malformed frame. */
  async serve(): Promise<void> {
    try {
      await this.#stream.receive((frame) => this.#take(frame));
    } finally {
      this.stop();
    }
  }

  /** Must be called at every tick. `match`: the last index that is on the follower's disk. */
  sendMissingResults(match: LogIndex | 0): void {
    for (const { number, outcome } of this.#applied.splice(0)) {
      if (outcome.index <= match) continue;
      void this.#host.withResult(outcome).then((whole) => this.#answer({ number, outcome: whole }));
    }
  }

  stop(): void {
    this.#stream.abort();
  }

  #take(frame: Uint8Array): void {
    const { firstNumber, deadlineMs, items } = decodeGroup(frame);
    const endMs = this.#host.clock.monotonicMs() + deadlineMs;
    this.#host.onServing(this.peer);
    for (const [at, data] of items.entries()) {
      const number = firstNumber + at;
      const settle = (outcome: Outcome) => this.#settle(number, outcome);
      const placement = this.#host.append({ data, endMs, settle });
      if (placement !== undefined) this.#answers.push({ number, placement });
    }
    // Now, so that the indexes leave ahead of the entries.
    this.#flush();
  }

  #settle(number: number, outcome: Outcome): void {
    if (outcome.kind !== 'applied') {
      this.#answer({ number, outcome });
      return;
    }
    this.#applied.push({ number, outcome });
    this.#host.hurry(this.peer);
  }

  #answer(answer: Answer): void {
    this.#answers.push(answer);
    if (this.#answers.length === 1) afterThisEvent(() => this.#flush());
  }

  #flush(): void {
    if (this.#answers.length === 0) return;
    const frame = encodeAnswers(this.#answers);
    this.#answers = [];
    try {
      // Answers are small. If the follower never reads them, the mesh resets the stream.
      this.#stream.write(frame);
    } catch {
      // The follower sees the end of the stream, and takes its proposals for `unknown`.
      this.stop();
    }
  }
}
