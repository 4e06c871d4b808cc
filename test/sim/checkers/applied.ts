/**
 * Laws of applied entries: the same on every member, in order, once; overlapping quorums of
 * consecutive configurations; correct snapshots; equal states, byte for byte, at the same index.
 */

import type { ConfState, Entry, NodeId, SnapshotMeta } from '../../../raft/types.ts';
import type { CommittedEntry } from '../../../src/consensus/types.ts';
import type { CommandResult } from '../../../src/store/commands.ts';
import type { Fail } from './failing.ts';
import { describeConfig, describeResult, type History, type Readable } from './history.ts';
import type { Observed } from './observed.ts';
import { disjointQuorums } from './quorums.ts';

/** One command that a store has applied. `applied`: the index that the store's state had before. */
export type AppliedStep = {
  readonly entry: CommittedEntry;
  readonly applied: number;
  readonly result: CommandResult | undefined;
};

export class AppliedCheckers {
  readonly #fail: Fail;
  readonly #history: History;
  /** Checksums of whole states, by index, with the first member that had it. */
  readonly #digests = new Map<number, { readonly digest: string; readonly member: NodeId }>();

  constructor(fail: Fail, history: History) {
    this.#fail = fail;
    this.#history = history;
  }

  /** Consensus counts `entry` as applied, after `applied`. The store gets a command later. */
  delivers({ id }: Observed, entry: Entry, applied: number): void {
    if (entry.index !== applied + 1) {
      const facts = { member: id, index: entry.index, applied };
      this.#fail('applied alike', 'entries are applied without gaps', facts);
    }
    this.#requireCommitted(id, entry);
  }

  applies({ id }: Observed, { entry, applied, result }: AppliedStep): void {
    const { index } = entry;
    let next = applied + 1;
    while (next < index && this.#history.outcomeAt(next) === undefined) next++;
    if (index !== next) {
      const facts = { member: id, index, applied };
      this.#fail('applied alike', 'a store gets every command once, in order', facts);
    }
    this.#requireCommitted(id, entry);
    const expected = describeResult(this.#history.outcomeAt(index)?.result);
    const found = describeResult(result);
    if (found === expected) return;
    const facts = { member: id, index, found, expected };
    this.#fail('applied once', 'a write takes effect once, and everywhere alike', facts);
  }

  #requireCommitted(id: NodeId, { index, term, data }: CommittedEntry): void {
    const committed = this.#history.entryAt(index);
    if (committed?.term === term && Buffer.compare(committed.data, data) === 0) return;
    const facts = { member: id, index, term, committedTerm: committed?.term };
    this.#fail('applied alike', 'every member applies the same entries', facts);
  }

  /** Records the checksum of the whole state of `member` at `index`. */
  digest(member: NodeId, index: number, digest: string): void {
    const known = this.#digests.get(index);
    if (known === undefined) this.#digests.set(index, { digest, member });
    else if (known.digest !== digest) {
      const facts = { index, first: known.member, second: member };
      this.#fail('applied alike', 'states are equal byte for byte at the same index', facts);
    }
  }

  reconfigured(process: Observed, index: number, before: ConfState, after: ConfState): void {
    const text = describeConfig(after);
    const facts = { member: process.id, index, before: describeConfig(before), after: text };
    const last = this.#history.lastConfig;
    if (index <= last.index) {
      const known = this.#history.configAt(index);
      if (known === text) return;
      this.#fail('configuration', 'a configuration is the same everywhere', { ...facts, known });
      return;
    }
    if (last.what !== facts.before) {
      const more = { ...facts, known: last.what };
      this.#fail('configuration', 'a change starts from what was in force', more);
    }
    this.#history.addConfig(index, text);
    const disjoint = disjointQuorums(before, after);
    if (disjoint === undefined) return;
    const more = { ...facts, disjoint: disjoint.join() };
    this.#fail('configuration', 'quorums before and after a change overlap', more);
  }

  /** A leader is about to append a membership change. */
  proposesConfig(process: Observed, entry: Entry): void {
    for (let index = process.applied + 1; index < entry.index; index++) {
      if (process.log.entryAt(index)?.kind !== 'config') continue;
      const facts = { leader: process.id, first: index, second: entry.index };
      this.#fail('configuration', 'one membership change is in flight at a time', facts);
    }
  }

  /**
   * Checks a snapshot, taken or received, with metadata `meta`; `state` is its content, if
   * available.
   */
  snapshot(id: NodeId, meta: SnapshotMeta, state: Readable | undefined): void {
    const { index, term } = meta;
    const committed = this.#history.entryAt(index);
    const config = describeConfig(meta.confState);
    const known = this.#history.configAt(index);
    const facts = { member: id, index, term, config, committedTerm: committed?.term, known };
    if (index > this.#history.lastIndex || (committed !== undefined && committed.term !== term)) {
      this.#fail('snapshot', 'a snapshot is of what is committed', facts);
    }
    if (config !== known) {
      this.#fail('snapshot', 'a snapshot carries the configuration in force at its index', facts);
    }
    const difference = state === undefined ? undefined : this.#history.difference(state, index);
    if (difference === undefined) return;
    this.#fail('snapshot', 'a snapshot holds the state at its index', { ...facts, difference });
  }
}
