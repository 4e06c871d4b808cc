/**
 * Peers that are connected only while there is something to do: the workers of a replica, and the
 * replicas of a worker. They take no part in gossip, and are not among `peers()`.
 */

import type { PeerId } from './types.ts';

export type OnDemandPeer = {
  /** A worker may use only the methods whose rules name it, and protocols that `isOpenToWorkers`. */
  readonly role: 'replica' | 'worker';
  /** Addresses to try; any of them may be wrong. */
  readonly addresses: readonly string[];
};

export interface OnDemandMesh {
  /**
   * Admits `peer`, or with undefined revokes it and closes its connections. It is dialled by the
   * first request or stream. A peer that is also in the set of `admit` counts as a member.
   */
  admitOnDemand(peer: PeerId, admitted: OnDemandPeer | undefined): void;
  /**
   * Calls `listener` when an on-demand peer has been silent for too long, before its streams break.
   */
  onSilence(listener: (peer: PeerId, silentMs: number) => void): () => void;
}

/**
 * True for the protocols `/skein/worker/*`, and for requests for a relayed circuit. Whatever else a
 * node handles is closed to workers, so that a new protocol cannot be open by oversight.
 */
export function isOpenToWorkers(protocol: string): boolean {
  return protocol.startsWith('/skein/worker/') || protocol === '/libp2p/circuit/relay/0.2.0/hop';
}
