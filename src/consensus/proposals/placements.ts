/**
 * Proposals that are in a leader's log, kept by index until this member applies that index. A
 * leader keeps the proposals that it has appended, and a follower those that it has forwarded.
 */

import type { Entry, LogIndex, Term } from '../../../raft/types.ts';
import { InFlightMap } from '../../lib/in-flight-map.ts';
import { type Attempt, type Placement, refused, unknown } from './attempt.ts';

type Waiter = Pick<Attempt, 'endMs' | 'settle'>;

export class Placements {
  readonly #placed = new InFlightMap<LogIndex, { readonly term: Term; readonly waiter: Waiter }>();
  #applied: LogIndex;

  constructor(applied: LogIndex) {
    this.#applied = applied;
  }

  get size(): number {
    return this.#placed.size;
  }

  add({ index, term }: Placement, waiter: Waiter): void {
    // A follower can learn the index after it has applied the entry, since the two arrive on
    // different streams. The result is gone by then.
    if (index <= this.#applied) {
      waiter.settle(unknown('applied before its index was known'));
      return;
    }
    const former = this.#placed.get(index);
    this.#placed.set(index, { term, waiter });
    // The entry of the earlier term may still win, if the present leader falls before it commits.
    former?.waiter.settle(unknown('a later leader has given its index to another proposal'));
  }

  /** An entry is applied: settles the proposal at its index. */
  applied({ index, term }: Entry, result: unknown): void {
    this.#applied = index;
    const placed = this.#placed.get(index);
    if (placed === undefined) return;
    this.#placed.delete(index);
    // If an entry of another term is committed at this index, the proposal never can be.
    const isOwn = placed.term === term;
    placed.waiter.settle(
      isOwn ? { kind: 'applied', index, result } : refused('overwritten by a later leader'),
    );
  }

  /** A snapshot has replaced the entries up to `index`, so they are never applied here. */
  installed(index: LogIndex): void {
    this.#applied = index;
    this.#end('a snapshot has replaced its entry', (at) => at <= index);
  }

  /** Ends the proposals whose deadline has passed. */
  sweep(nowMs: number): void {
    this.#end('not committed before the deadline', (_, { endMs }) => endMs <= nowMs);
  }

  /** Stops waiting for all proposals. The next leader may still commit them, or not. */
  abandon(reason: string): void {
    this.#end(reason, () => true);
  }

  #end(reason: string, isOver: (index: LogIndex, waiter: Waiter) => boolean): void {
    for (const [index, { waiter }] of this.#placed) {
      if (!isOver(index, waiter)) continue;
      this.#placed.delete(index);
      waiter.settle(unknown(reason));
    }
  }
}
