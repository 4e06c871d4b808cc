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

/**
 * Decides whether a member stops when a recovered cluster reports it as superseded. A returning one
 * does, before it can form a majority with other former members. One that has been working under a
 * leader does not: then the majority was never lost, only the recovered node, which must not stop a
 * working cluster.
 */
export function acceptsSuperseded(facts: {
  readonly hasLeader: boolean;
  readonly upMs: number;
}): boolean {
  return !facts.hasLeader || facts.upMs < RETURNING_AFTER_START_MS;
}

/**
 * Distributes the reports of recovered survivors to listeners; earlier ones are kept for the first.
 */
export class Supersession {
  #successor: string | undefined;
  #listener: ((clusterId: string) => void) | undefined;

  /** A survivor continued as cluster `clusterId`, without this node. */
  recordSuccessor(clusterId: string): void {
    this.#successor = clusterId;
    this.#listener?.(clusterId);
  }

  follow(listener: (clusterId: string) => void): void {
    this.#listener = listener;
    if (this.#successor !== undefined) listener(this.#successor);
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
