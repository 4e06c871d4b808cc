/** A summary of a committed log by its terms, and the comparison of two. Pure; see README.md. */

import type { Entry, Epoch, NodeId, SnapshotMeta } from '../../../raft/types.ts';

/** The epochs of a log, oldest first. The last one reaches at least up to index `through`. */
export type Lineage = { readonly epochs: readonly Epoch[]; readonly through: number };

/** What a member tells its peers. `soleVoter`: the only voter of its configuration, if it has one. */
export type LineageReport = Lineage & { readonly soleVoter?: NodeId | undefined };

/** Most epochs in a lineage. Each takes about ten bytes, in every report and snapshot. */
export const EPOCHS_MAX = 128;
export const NONCE_BYTES = 4;

/** Returns the lineage of the log that a snapshot stands for. */
export function lineageOf(snapshot: Omit<SnapshotMeta, 'confState'>): Lineage {
  const { index, term, epochs = index === 0 ? [] : [[index, term, 0]] } = snapshot;
  return { epochs, through: index };
}

/** Returns `lineage` with the next entry. `epochs` stays the same array within a term. */
export function extend(lineage: Lineage, entry: Entry): Lineage {
  const { epochs, through } = lineage;
  const { index, term, kind } = entry;
  if (index <= through) return lineage;
  if (epochs.at(-1)?.[1] === term) return { epochs, through: index };
  const hasNonce = kind === 'empty' && entry.data.length === NONCE_BYTES;
  const epoch: Epoch = [index, term, hasNonce ? Buffer.from(entry.data).readUInt32LE() : 0];
  return { epochs: [...epochs, epoch].slice(-EPOCHS_MAX), through: index };
}

/**
 * Returns the first index at which two logs are known to differ; undefined if they may belong to
 * the same history.
 */
export function findFork(one: Lineage, other: Lineage): number | undefined {
  const forks = [...contradictions(one, other), ...contradictions(other, one)];
  return forks.length === 0 ? undefined : Math.min(...forks);
}

/** Returns the beginnings of those epochs of `one` that cannot be part of `other`. */
function contradictions(one: Lineage, other: Lineage): number[] {
  const contradicts = ([index, term, nonce]: Epoch): boolean => {
    const there = other.epochs.findLast(([from]) => from <= index);
    if (there === undefined) return false;
    const [, otherTerm, otherNonce] = there;
    if (term === otherTerm) return nonce !== otherNonce && nonce !== 0 && otherNonce !== 0;
    // The terms differ. That is a contradiction if `other` reaches this index. Beyond its known
    // end, `other` may continue in any later term, but not in an earlier one.
    return index <= other.through || term < otherTerm;
  };
  return one.epochs.filter(contradicts).map(([index]) => index);
}
