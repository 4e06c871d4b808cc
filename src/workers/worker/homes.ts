/** The order in which a worker tries the replicas. Pure. */

import { createHash } from 'node:crypto';
import type { PeerId } from '../../mesh/types.ts';

export type Candidate = { readonly peer: PeerId; readonly zone: string | undefined };

/**
 * Replicas in the worker's zone come first. Within each group the order is by a hash of both peer
 * ids (rendezvous hashing). So workers spread evenly, and the workers of a lost replica spread over
 * all the other replicas.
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
