/**
 * Former members after a recovery. A survivor that continued alone as a new cluster keeps their
 * ids, so that a returning one gets the reason of its refusal: it is not a member there, and must
 * not continue the old cluster with other former members.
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
 * Decides what a member does when a recovered cluster reports it as superseded. A returning one stops,
 * before it can form a majority with other former members. One that has been working under a leader
 * does not: then the majority was never lost, only the recovered node, which must not stop a working
 * cluster. But the sole voter of two machines is always its own leader: the operator has chosen the
 * other one, and with an offer it follows that choice.
 */
export function decideSuperseded(facts: {
  readonly hasLeader: boolean;
  readonly upMs: number;
  /** The number of members that this one knows, with itself and with witnesses. */
  readonly members: number;
  /** True if it is offered to return from the cluster that it is in. */
  readonly isOffered: boolean;
}): 'return' | 'stop' | 'ignore' {
  const isWorking = facts.hasLeader && facts.upMs >= RETURNING_AFTER_START_MS;
  if (facts.isOffered && (!isWorking || facts.members <= 2)) return 'return';
  return isWorking ? 'ignore' : 'stop';
}

/**
 * Distributes the reports of recovered survivors to listeners; earlier ones are kept for the first.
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
