/** The order in which a worker tries the replicas. Pure. */

import { createHash } from 'node:crypto';
import type { PeerId } from '../../mesh/types.ts';

export type Candidate = { readonly peer: PeerId; readonly zone: string | undefined };

/**
 * Replicas of the worker's zone come first. Otherwise the order is a hash of both ids (rendezvous
 * hashing), so that workers spread evenly, and those of a lost replica over all the others.
 */
export function orderHomes(self: Candidate, replicas: readonly Candidate[]): PeerId[] {
  const rank = ({ peer, zone }: Candidate): string =>
    (zone === self.zone ? '0' : '1') +
    createHash('sha256').update(`${self.peer} ${peer}`).digest('hex');
  return replicas
    .filter(({ peer }) => peer !== self.peer)
    .map((replica) => ({ peer: replica.peer, rank: rank(replica) }))
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .map(({ peer }) => peer);
}
