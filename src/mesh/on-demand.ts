/**
 * Peers that are connected only while there is something to do: the workers of a replica, and the
 * replicas of a worker. They take no part in gossip, and are not among `peers()`.
 */

import type { PeerId } from './types.ts';

export type OnDemandPeer = {
  /** A worker may use only the methods and protocols for which `isOpenToWorkers` holds. */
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

const MESH_NAMES = ['mesh.echo', 'mesh.relay-offer', '/libp2p/circuit/relay/0.2.0/hop'];

/**
 * True for the methods `worker.*`, the protocols `/skein/worker/*`, the echo, and requests for a
 * relay. Whatever else a node serves is closed to workers, so that a new method cannot be open by
 * oversight.
 */
export function isOpenToWorkers(name: string): boolean {
  return (
    MESH_NAMES.includes(name) || name.startsWith('worker.') || name.startsWith('/skein/worker/')
  );
}
