/** How this node reaches each peer: directly or through a relay, and what it knows about NAT. */

import type { PeerId } from './types.ts';

/** The link in use with a member or a peer on demand. Addresses are IP addresses without a port. */
export type PeerPath = {
  readonly peer: PeerId;
  /** The relay; absent for a direct link. */
  readonly via?: PeerId;
  /** For a relayed link: why our last direct dial failed. Absent until one has. */
  readonly reason?: string;
  readonly dialledBy: 'self' | 'peer';
  /** For a direct link: the peer's address as we see it. */
  readonly address?: string;
  /** For a direct link: our address as the peer sees it. Absent if the peer runs release 0.3.0. */
  readonly seenAs?: string;
  /** True if our address is translated on the way, including by 1:1 NAT. */
  readonly behindNat: boolean;
  readonly peerBehindNat: boolean;
  /**
   * Whether the peer can dial us. Absent if the peer has not tried; it dials back when it sees that
   * our address is translated.
   */
  readonly canDialUs?: boolean;
  /** Absent until it has been measured, and with release 0.3.0. */
  readonly roundTripMs?: number;
};

/** `path` is undefined when no link with the peer is left. */
export type PathListener = (peer: PeerId, path: PeerPath | undefined) => void;

export interface PathMesh {
  /** The paths of all links in use. Sends nothing. */
  paths(): readonly PeerPath[];
  /**
   * Like `paths`, but measures each round trip now. `roundTripMs` is absent for a peer that does
   * not answer in time.
   */
  measurePaths(): Promise<readonly PeerPath[]>;
  /** Calls `listener` with every change of `paths()`. Returns the function that stops it. */
  onPath(listener: PathListener): () => void;
}
