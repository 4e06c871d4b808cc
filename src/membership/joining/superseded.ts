/**
 * Former members after a recovery. A survivor that continued alone as a new cluster keeps the ids
 * of the former members. When one of them returns, the survivor can tell it why it is refused: it
 * is no member of the new cluster, and must not continue the old cluster with other former members.
 */

import { SkeinError } from '../../lib/errors.ts';
import { internalKey } from '../../store/keys.ts';

const AREA = 'superseded';
export const SUPERSEDED_PREFIX = `/skein/${AREA}/`;

/** The stored record of a former member. */
export type SupersededRecord = {
  readonly peer: string;
  readonly node: string;
  /** The cluster it was a member of. */
  readonly clusterId: string;
  /** The cluster that replaced it. */
  readonly supersededBy: string;
};

export const supersededKey = (peer: string): string => internalKey(AREA, peer);

/** How long after its start a member counts as returning, not as working in a cluster. */
const RETURNING_AFTER_START_MS = 15_000;

/** A survivor's report that it continued as cluster `clusterId`, without this node. */
export type Succession = { readonly clusterId: string; readonly offer?: string | undefined };

/**
 * Decides what a member does when a recovered cluster reports it as superseded.
 *
 * A member that has just started or has no leader stops, before it can form a majority with other
 * former members. If it has an offer to return, it joins the recovered cluster instead.
 *
 * A member that has been working under a leader ignores the report. Its cluster never lost the
 * majority, only the recovered node, which must not be able to stop a working cluster.
 *
 * The exception is a cluster of two machines, whose sole voter is always its own leader. The
 * operator has chosen the other machine, so a member with an offer follows that choice and returns.
 */
export function decideSuperseded(facts: {
  readonly hasLeader: boolean;
  readonly upMs: number;
  /** The number of members that this node knows, including itself and witnesses. */
  readonly members: number;
  /** True if the report includes a return offer for the cluster that this node is in. */
  readonly isOffered: boolean;
}): 'return' | 'stop' | 'ignore' {
  const isWorking = facts.hasLeader && facts.upMs >= RETURNING_AFTER_START_MS;
  if (facts.isOffered && (!isWorking || facts.members <= 2)) return 'return';
  return isWorking ? 'ignore' : 'stop';
}

/**
 * Passes the reports of recovered survivors to one listener. The latest report is kept for a
 * listener that subscribes later.
 */
export class Supersession {
  #succession: Succession | undefined;
  #listener: ((succession: Succession) => void) | undefined;

  /** A survivor continued as cluster `clusterId`, without this node. */
  recordSuccessor(clusterId: string, offer?: string): void {
    this.#succession = { clusterId, offer };
    this.#listener?.(this.#succession);
  }

  follow(listener: (succession: Succession) => void): void {
    this.#listener = listener;
    if (this.#succession !== undefined) listener(this.#succession);
  }
}

/** Returns the error of a superseded member, with the remedy. */
export function supersededError(by: string, root: string): SkeinError {
  return new SkeinError(
    'not-admitted',
    `this node was left behind when its cluster was recovered elsewhere, as cluster ${by}, and may not return under its old identity; ` +
      `to make it a new node there: skein reset --yes --keep-pods --data-dir ${root} (its containers go on; without --keep-pods they end), ` +
      'then skein join with a token of the recovered cluster',
  );
}
