/**
 * The boundary between replicas and witnesses: every entry and snapshot that crosses it is
 * encrypted or signed by a replica. A witness passes them on as they are, and accepts no plaintext
 * ones.
 */

import { isVoter, isWitness } from '../../../raft/quorum.ts';
import type { ConfState, Entry, Message, NodeId, RaftStatus } from '../../../raft/types.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { NONCE_BYTES } from '../lineage/lineage.ts';
import type { MembershipOptions } from '../membership.ts';
import { malformed, type SnapshotHeader, type SnapshotProtection } from '../snapshot/wire.ts';
import type { SnapshotReader } from '../storage.ts';
import { unwrapEntry, WitnessKeyring, type WitnessKeys, wrapEntry } from './cipher.ts';
import { decodeWrapped } from './entry-format.ts';
import { decryptingWriter, encryptSnapshot } from './snapshot-cipher.ts';

export type BoundaryComponents = Pick<MembershipOptions, 'directory'> & {
  readonly self: NodeId;
  /** True if this member is a witness. */
  readonly witnessing: boolean;
  readonly keys: WitnessKeys | undefined;
  readonly logger: Logger;
};

/** The boundary, as one member sees it. */
export class WitnessBoundary implements SnapshotProtection {
  readonly #components: BoundaryComponents;
  readonly #keyring: WitnessKeyring;
  #confState: ConfState;
  /** The id of the key of the last entry sent. */
  #usedKey: string | undefined;
  #lastWarning = '';

  constructor(components: BoundaryComponents, confState: ConfState) {
    this.#components = components;
    this.#keyring = new WitnessKeyring(components.keys);
    this.#confState = confState;
  }

  /** Must be called with a new configuration before any message is sent under it. */
  follow(confState: ConfState): void {
    this.#confState = confState;
  }

  /** True if `peer` is a witness, by the configuration or, if that lags, by the cluster's records. */
  isWitness(peer: NodeId): boolean {
    if (isWitness(this.#confState, peer)) return true;
    if (isVoter(this.#confState, peer)) return false;
    return this.#components.directory?.().get(peer)?.witness === true;
  }

  /** True if a witness is at either end of the link to the member `peer`. */
  separates(peer: NodeId): boolean {
    return this.#components.witnessing || isWitness(this.#confState, peer);
  }

  /**
   * For a voting replica, the voting witnesses; for a voting witness, the voting replicas. An
   * election may need them at any moment. Empty if this member does not vote.
   */
  votersBeyond(): readonly NodeId[] {
    const { self, witnessing } = this.#components;
    const { voters, witnesses } = this.#confState;
    if (witnesses === undefined || !voters.includes(self)) return [];
    return voters.filter((voter) => witnesses.includes(voter) !== witnessing);
  }

  /** Returns true, once, when the current key differs from the key of the last entry sent. */
  takeKeyChange(): boolean {
    if (this.#usedKey === undefined || this.#usedKey === this.#keyring.current?.id) return false;
    this.#usedKey = undefined;
    return true;
  }

  /** Returns `message` as it may be sent; undefined if it needs a key that is not here yet. */
  outgoing(message: Message): Message | undefined {
    if (message.type !== 'append' || message.entries.length === 0) return message;
    if (this.#components.witnessing || !isWitness(this.#confState, message.to)) return message;
    const key = this.#keyring.current;
    if (key === undefined) return this.#drop(message.to, 'this member has no key for witnesses');
    this.#usedKey = key.id;
    return { ...message, entries: message.entries.map((entry) => wrapEntry(entry, key)) };
  }

  /** Returns `message` as the core may step it; undefined if one of its entries is refused. */
  incoming(message: Message): Message | undefined {
    if (message.type !== 'append' || message.entries.length === 0) return message;
    const mustBeWrapped = this.#components.witnessing || this.isWitness(message.from);
    // A lagging replica may not know yet that the sender is a witness, so wrapped entries are
    // unwrapped whoever sends them.
    if (!mustBeWrapped && !message.entries.some(({ data }) => decodeWrapped(data))) return message;
    const entries: Entry[] = [];
    for (const entry of message.entries) {
      const accepted = this.#accept(entry);
      if (typeof accepted === 'string') return this.#drop(message.from, accepted);
      entries.push(accepted);
    }
    return { ...message, entries };
  }

  /**
   * True if `message` comes from a witness and contradicts this member's state. From a replica,
   * such a message means a bug or lost data, and ends the process. From a witness it is dropped,
   * because a witness must not be able to stop a replica.
   */
  refuses(message: Message, status: () => RaftStatus): boolean {
    const { type, from } = message;
    // Only heartbeats are also checked against the cluster's records (`isWitness`). Doing that for
    // every response of a learner would cost too much.
    if (!(type === 'heartbeat' ? this.isWitness(from) : isWitness(this.#confState, from))) {
      return false;
    }
    const reason = contradiction(message, status());
    if (reason !== undefined) this.#drop(from, reason);
    return reason !== undefined;
  }

  async protect(peer: NodeId, stored: SnapshotReader): Promise<SnapshotReader | undefined> {
    if (this.#components.witnessing) return stored;
    if (!isWitness(this.#confState, peer)) return undefined;
    const key = this.#keyring.current;
    if (key === undefined) throw new SkeinError('key-missing', 'there is no key for witnesses');
    return encryptSnapshot(stored, key);
  }

  decrypter(
    peer: NodeId,
    { meta, encrypted }: SnapshotHeader,
  ): ReturnType<SnapshotProtection['decrypter']> {
    const { witnessing } = this.#components;
    if (!encrypted && (witnessing || this.isWitness(peer))) {
      throw malformed('a snapshot to or from a witness must be encrypted');
    }
    if (!encrypted || witnessing) return undefined;
    return (plain) => decryptingWriter(plain, meta, this.#keyring);
  }

  /** Returns the entry for this member's log, or why it is refused. */
  #accept(entry: Entry): Entry | string {
    if (entry.kind === 'empty' && entry.data.length <= NONCE_BYTES) return entry;
    const wrapped = decodeWrapped(entry.data);
    if (wrapped === undefined) return 'an entry is neither encrypted nor signed';
    if (this.#components.witnessing) return entry;
    const key = this.#keyring.find(wrapped.keyId);
    if (key === undefined) return `an entry needs the unknown key ${wrapped.keyId}`;
    return unwrapEntry(entry, wrapped, key) ?? 'an entry is not the one that a replica made';
  }

  /** Raft sends the message again and again, so each reason is logged once. */
  #drop(peer: NodeId, reason: string): undefined {
    if (reason !== this.#lastWarning) {
      this.#components.logger.warn({ peer, reason }, 'dropped a message to or from a witness');
    }
    this.#lastWarning = reason;
    return undefined;
  }
}

/** Returns why no correct member could have sent `message` to one in `status`, or undefined. */
function contradiction(message: Message, status: RaftStatus): string | undefined {
  const { role, term, lastIndex } = status;
  if (message.type === 'heartbeat' && message.commit > lastIndex) {
    return 'its commit index is after the end of this log';
  }
  if (role !== 'leader' || message.term !== term) return undefined;
  switch (message.type) {
    case 'append':
    case 'heartbeat':
    case 'snapshot':
      return 'it claims to lead the term of this leader';
    case 'append-response':
      return Math.max(message.index, message.hintIndex) > lastIndex
        ? 'it answers for entries that it was not sent'
        : undefined;
    default:
      return undefined;
  }
}
