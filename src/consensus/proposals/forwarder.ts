/**
 * A follower's way to one leader. Proposals leave on a stream of their own, so that large ones do
 * not delay the follower's answers to heartbeats. When that stream ends, every proposal that was
 * sent on it is `unknown`: the proposal may have arrived.
 */

import type { NodeId } from '../../../raft/types.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import { afterThisEvent } from '../../lib/event-loop/turn-end.ts';
import { InFlightMap } from '../../lib/in-flight-map.ts';
import type { Mesh, MeshStream } from '../../mesh/types.ts';
import { type Attempt, type Outcome, refused, remainingMs, takeGroup, unknown } from './attempt.ts';
import { forwardByRequest } from './by-request.ts';
import type { Placements } from './placements.ts';
import { decodeAnswers, encodeGroup, PROPOSALS_PROTOCOL } from './wire.ts';

export type ForwarderComponents = {
  readonly mesh: Pick<Mesh, 'openStream' | 'request'>;
  readonly clock: Clock;
  readonly placements: Pick<Placements, 'add'>;
};

type Way =
  | { readonly kind: 'closed' | 'opening' }
  /** `isFull`: the stream takes no frame until it has drained. */
  | { readonly kind: 'stream'; readonly stream: MeshStream; nextNumber: number; isFull: boolean }
  /** The leader is of a release without the stream. */
  | { readonly kind: 'requests' };

const OPEN_DEADLINE_MS = 2_000;
/** Interval at which deadlines are checked while any proposal is pending. */
const SWEEP_MS = 100;

export class Forwarder {
  readonly leader: NodeId;
  readonly #components: ForwarderComponents;
  readonly #shutdown = new AbortController();
  #way: Way = { kind: 'closed' };
  #waiting: Attempt[] = [];
  /** The attempts that were sent on the present stream, by their number. */
  #sent = new InFlightMap<number, Attempt>();
  #sweep: Timer | undefined;

  constructor(components: ForwarderComponents, leader: NodeId) {
    this.#components = components;
    this.leader = leader;
  }

  get pending(): number {
    return this.#waiting.length + this.#sent.size;
  }

  /** Sends the attempt together with the others of this moment. */
  forward(attempt: Attempt): void {
    this.#waiting.push(attempt);
    this.#sweep ??= this.#components.clock.after(SWEEP_MS, () => this.#endOverdue());
    if (this.#waiting.length === 1) afterThisEvent(() => this.#flush());
  }

  /** Settles every attempt: the leader has changed, or this member stops. */
  stop(reason: string): void {
    this.#shutdown.abort();
    this.#sweep?.cancel();
    this.#refuseWaiting(reason);
    this.#close(reason);
  }

  #flush(): void {
    const { mesh, clock } = this.#components;
    while (this.#waiting.length > 0) {
      const way = this.#way;
      if (way.kind === 'closed') return void this.#open();
      if (way.kind === 'opening' || (way.kind === 'stream' && way.isFull)) return;
      const group = takeGroup(this.#waiting);
      const deadlineMs = remainingMs(group, clock.monotonicMs());
      if (way.kind === 'stream') this.#write(way, group, deadlineMs);
      else {
        const to = { leader: this.leader, deadlineMs, signal: this.#shutdown.signal };
        void forwardByRequest(mesh, group, to);
      }
    }
  }

  #write(way: Way & { kind: 'stream' }, group: readonly Attempt[], deadlineMs: number): void {
    const firstNumber = way.nextNumber;
    for (const attempt of group) this.#sent.set(way.nextNumber++, attempt);
    const lose = (error: unknown) => this.#lose(way.stream, messageOf(error));
    try {
      const frame = encodeGroup({ firstNumber, deadlineMs, items: group.map(dataOf) });
      way.isFull = !way.stream.write(frame);
    } catch (error) {
      lose(error);
      return;
    }
    if (!way.isFull) return;
    way.stream.drained().then(() => {
      way.isFull = false;
      this.#flush();
    }, lose);
  }

  async #open(): Promise<void> {
    const { signal } = this.#shutdown;
    this.#way = { kind: 'opening' };
    try {
      const options = { deadlineMs: OPEN_DEADLINE_MS, signal, reopens: true };
      const stream = await this.#components.mesh.openStream(
        this.leader,
        PROPOSALS_PROTOCOL,
        options,
      );
      if (signal.aborted) return stream.abort();
      this.#way = { kind: 'stream', stream, nextNumber: 0, isFull: false };
      stream
        .receive((frame) => this.#take(stream, frame))
        .then(() => 'the leader has closed the stream', messageOf)
        .then((reason) => this.#lose(stream, reason));
    } catch (error) {
      const isUnserved = hasCode(error, 'remote-failed');
      this.#way = { kind: isUnserved ? 'requests' : 'closed' };
      if (!isUnserved) this.#refuseWaiting(messageOf(error));
    }
    this.#flush();
  }

  #take(stream: MeshStream, frame: Uint8Array): void {
    if (!this.#isPresent(stream)) return;
    // The next stream has a new table, so that no number of this stream can match there.
    const sent = this.#sent;
    for (const answer of decodeAnswers(frame)) {
      const { number } = answer;
      const endMs = sent.get(number)?.endMs;
      if (endMs === undefined) continue;
      const settle = (outcome: Outcome) => settleOnce(sent, number, outcome);
      if ('outcome' in answer) settle(answer.outcome);
      else this.#components.placements.add(answer.placement, { endMs, settle });
    }
  }

  #isPresent(stream: MeshStream): boolean {
    return this.#way.kind === 'stream' && this.#way.stream === stream;
  }

  #lose(stream: MeshStream, reason: string): void {
    if (!this.#isPresent(stream)) return;
    // Refused, and not sent on a new stream at once: the pause before the next attempt keeps a
    // leader that ends every stream from causing a busy loop.
    this.#refuseWaiting(reason);
    this.#close(reason);
  }

  #close(reason: string): void {
    const way = this.#way;
    const sent = this.#sent;
    this.#way = { kind: 'closed' };
    this.#sent = new InFlightMap();
    if (way.kind === 'stream') way.stream.abort();
    for (const number of sent.keys()) settleOnce(sent, number, unknown(reason));
  }

  #refuseWaiting(reason: string): void {
    for (const attempt of this.#waiting.splice(0)) attempt.settle(refused(reason));
  }

  #endOverdue(): void {
    const { clock } = this.#components;
    const nowMs = clock.monotonicMs();
    const overdue = this.#waiting.filter(({ endMs }) => endMs <= nowMs);
    this.#waiting = this.#waiting.filter(({ endMs }) => endMs > nowMs);
    for (const attempt of overdue) attempt.settle(refused('the leader takes no proposals'));
    const late = unknown('not committed before the deadline');
    for (const [number, { endMs }] of this.#sent) {
      if (endMs <= nowMs) settleOnce(this.#sent, number, late);
    }
    this.#sweep = this.pending > 0 ? clock.after(SWEEP_MS, () => this.#endOverdue()) : undefined;
  }
}

const dataOf = ({ data }: Attempt): Uint8Array => data;

/** The local apply and the leader can both have an outcome for an attempt. The first one counts. */
function settleOnce(sent: InFlightMap<number, Attempt>, number: number, outcome: Outcome): void {
  const attempt = sent.get(number);
  sent.delete(number);
  attempt?.settle(outcome);
}
