/**
 * Free space on the disks of the voters. Every write ends up on all of them: when those with free
 * space are no quorum, all nodes refuse new objects. Members tell each other of a shortage when
 * it changes (below feature level 4: with their heartbeats); the check uses the last known values,
 * before a write is proposed.
 */

import type { Inbox } from '../actors/messages/inbox.ts';
import { askPeer, declareMessage, UNCHECKED } from '../actors/messages/message.ts';
import type { ConsensusStatus } from '../consensus/types.ts';
import type { DiskShortage } from '../data-directory/free-space.ts';
import { SkeinError } from '../lib/errors.ts';
import { bytes } from '../lib/schema.ts';
import type { Mesh, PeerId } from '../mesh/types.ts';
import type { StoreReader } from '../store/types.ts';
import type { Growth, WriteGate } from '../store/write-gate.ts';
import { memberOfPeer } from './members.ts';

export type VotersFreeSpaceComponents = {
  readonly mesh: Pick<Mesh, 'self' | 'peers' | 'onPeer' | 'request'>;
  readonly inbox: Inbox;
  readonly consensus: { status(): Pick<ConsensusStatus, 'confState'> };
  readonly store: StoreReader;
  readonly freeSpace: { shortage(): DiskShortage | undefined };
};

/** The known state of one voter's disk. */
export type VoterFreeSpace = {
  readonly peer: PeerId;
  readonly present: boolean;
  readonly shortage: DiskShortage | undefined;
};

/** First byte of a heartbeat; earlier releases ignore the rest. */
const BEAT = 1;

/** Carries the heartbeat's payload when heartbeats are no longer sent. */
export const FREE_SPACE = declareMessage({
  method: 'members.free-space',
  senders: ['replica'],
  body: bytes,
  answer: UNCHECKED,
  deadlineMs: 5_000,
});

/** The disks of the other members, as known to one node. */
export class VotersFreeSpace implements WriteGate {
  readonly #components: VotersFreeSpaceComponents;
  readonly #shortages = new Map<PeerId, DiskShortage>();
  /** The payload that each peer has got on its present connection, or is being sent. */
  readonly #told = new Map<PeerId, Buffer>();

  constructor(components: VotersFreeSpaceComponents) {
    this.#components = components;
    components.mesh.onPeer(({ peer }) => this.#told.delete(peer));
    components.inbox.serve(FREE_SPACE, (beat, from) => this.recordBeat(beat, from));
  }

  /** Sends this node's state to the peers that lack it. Call it regularly: that also retries. */
  tellPeers(): void {
    const { mesh } = this.#components;
    const beat = Buffer.from(this.beat());
    for (const { peer, connected, witness } of mesh.peers()) {
      if (!connected || witness || this.#told.get(peer)?.equals(beat)) continue;
      this.#told.set(peer, beat);
      askPeer(mesh, FREE_SPACE, { peer, body: beat }).catch(() => this.#told.delete(peer));
    }
  }

  /** Returns the payload of this node's heartbeat. */
  beat(): Uint8Array {
    const shortage = this.#components.freeSpace.shortage();
    if (shortage === undefined) return Uint8Array.of(BEAT);
    const beat = Buffer.alloc(9, BEAT);
    beat.writeUInt32BE(shortage.freeMib, 1);
    beat.writeUInt32BE(shortage.reserveMib, 5);
    return beat;
  }

  /** Handles a heartbeat of another member. */
  recordBeat(beat: Uint8Array, from: PeerId): void {
    if (beat.length < 9) {
      this.#shortages.delete(from);
      return;
    }
    const numbers = Buffer.from(beat);
    this.#shortages.set(from, {
      freeMib: numbers.readUInt32BE(1),
      reserveMib: numbers.readUInt32BE(5),
    });
  }

  /** Returns why new objects are refused, or undefined while the voters have enough room. */
  problem(): string | undefined {
    const { mesh, consensus, store, freeSpace } = this.#components;
    // This runs for every write, so return early when no other member is short of space. FreeSpace
    // reports a shortage on this node's own disk.
    if (this.#shortages.size === 0) return undefined;
    const peers = mesh.peers();
    const short = neededForQuorum(
      consensus.status().confState.voters.map((peer) => ({
        peer,
        present: peer === mesh.self || peers.some((one) => one.peer === peer && one.connected),
        shortage: peer === mesh.self ? freeSpace.shortage() : this.#shortages.get(peer),
      })),
    );
    if (short.length === 0) return undefined;
    const disks = short.map(({ peer, shortage }) => {
      const name = memberOfPeer(store, peer)?.node ?? peer;
      return `${name} has ${shortage.freeMib} MiB left of ${shortage.reserveMib} in reserve`;
    });
    return `the cluster cannot go on without nodes whose disks are nearly full: ${disks.join(', ')} (setting diskReserveMib); free some room there: until then only deletions and updates that do not grow are accepted`;
  }

  refuse({ bytes, need }: Pick<Growth, 'bytes' | 'need'>): SkeinError | undefined {
    if (bytes <= 0 || need !== 'ordinary') return undefined;
    const problem = this.problem();
    if (problem === undefined) return undefined;
    return new SkeinError('store-full', problem, { retryable: true });
  }
}

/**
 * Returns the present voters that are short of space, if the other present voters are no majority
 * without them. Empty if the present voters are no majority anyway. Pure.
 */
export function neededForQuorum(
  voters: readonly VoterFreeSpace[],
): readonly (VoterFreeSpace & { readonly shortage: DiskShortage })[] {
  const majority = Math.floor(voters.length / 2) + 1;
  const present = voters.filter((voter) => voter.present);
  const short = present.flatMap((voter) =>
    voter.shortage === undefined ? [] : [{ ...voter, shortage: voter.shortage }],
  );
  const canGoOn = present.length >= majority;
  return canGoOn && present.length - short.length < majority ? short : [];
}
