/**
 * Laws of witnesses: they read nothing of the store, add nothing to the log but the empty entry of
 * a term, are never asked to lead, and lead only until a replica can.
 */

import type { Entry, Message, NodeId, RaftStatus } from '../../../raft/types.ts';
import type { World } from '../world/world.ts';
import type { Fail } from './failing.ts';
import { isCommand } from './history.ts';

/** The beginning of every key of the clients. */
const CLIENT_KEY = Buffer.from('/sim/');
/** The longest hand-over without faults: many round trips and election timeouts. */
const HAND_OVER_MS = 5_000;

export type WitnessCheckersComponents = {
  readonly world: World;
  readonly fail: Fail;
  /** Returns the data that was first written at the position of `entry`. */
  readonly writtenAt: (entry: Entry) => Uint8Array | undefined;
};

export class WitnessCheckers {
  /** The machines that run as witnesses, whatever a configuration says. */
  readonly ids = new Set<NodeId>();
  readonly #components: WitnessCheckersComponents;
  /** By term: since when its leader, a witness, has had a successor. */
  readonly #relievedMs = new Map<number, number>();

  constructor(components: WitnessCheckersComponents) {
    this.#components = components;
  }

  /** Checks an entry of a witness' log, and returns it as the replicas have it. */
  original(member: NodeId, entry: Entry): Entry {
    if (entry.kind === 'empty') return entry;
    const { fail, writtenAt } = this.#components;
    const { index, term, kind } = entry;
    const facts = { member, index, term, kind };
    const data = writtenAt(entry);
    if (data === undefined) fail('witness', 'a witness takes no proposal', facts);
    const original = { index, term, kind, data: data ?? entry.data };
    if (isCommand(original) && contains(entry.data, original.data)) {
      fail('witness', 'a witness has no command in plaintext', facts);
    }
    return original;
  }

  /** A witness reads a frame of any stream. */
  receives(member: NodeId, protocol: string, frame: Uint8Array): void {
    if (!contains(frame, CLIENT_KEY)) return;
    this.#components.fail('witness', 'a witness is sent no key of the store', { member, protocol });
  }

  sends({ type, from, to, term }: Message): void {
    if (type !== 'timeout-now' || !this.ids.has(to)) return;
    this.#components.fail('witness', 'nobody hands over to a witness', { from, to, term });
  }

  /** A turn of any member ended. */
  observed(status: RaftStatus): void {
    if (this.ids.size === 0 || status.role !== 'leader') return;
    const { id, term, confState } = status;
    if (
      confState.voters.filter((node) => this.ids.has(node)).length * 2 >
      confState.voters.length
    ) {
      const facts = { leader: id, term, voters: confState.voters.join() };
      this.#components.fail('witness', 'witnesses are no majority of the voters', facts);
    }
    if (this.ids.has(id)) this.#checkHandOver(status);
  }

  #checkHandOver({ id, term, confState, progress, lastIndex }: RaftStatus): void {
    const { world, fail } = this.#components;
    const successor = progress.find(
      ({ node, match, state }) =>
        !this.ids.has(node) &&
        !world.halfBroken.has(node) &&
        confState.voters.includes(node) &&
        state === 'replicate' &&
        match === lastIndex,
    );
    if (!world.calm || world.halfBroken.has(id) || successor === undefined) {
      this.#relievedMs.delete(term);
      return;
    }
    const sinceMs = this.#relievedMs.get(term) ?? world.nowMs;
    this.#relievedMs.set(term, sinceMs);
    if (world.nowMs - sinceMs <= HAND_OVER_MS) return;
    const facts = { leader: id, term, successor: successor.node, sinceMs };
    fail('witness', 'a witness hands over to a replica that is up to date', facts);
  }
}

function contains(whole: Uint8Array, part: Uint8Array): boolean {
  return Buffer.from(whole.buffer, whole.byteOffset, whole.length).includes(Buffer.from(part));
}
