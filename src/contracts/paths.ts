/** How nodes reach each other: the answer of `GET /skein/v1/paths`. */

import type { PodPath } from './pod-paths.ts';

export type MeshPath = {
  /** `none`: there is no link now. */
  readonly transport: 'direct' | 'relayed' | 'none';
  /** The name of the node or witness that relays. */
  readonly via?: string;
  /** Where a direct link leads: the other end's address, as this end sees it. */
  readonly endpoint?: string;
  /** The address that the other end sees instead of this end's own, if NAT translates it. */
  readonly seenAs?: string;
  /** Why the link is relayed. */
  readonly reason?: string;
  readonly roundTripMs?: number;
};

/** The path between two nodes, as `from` reports it. */
export type NodePath = {
  readonly from: string;
  /** A node or a witness. */
  readonly to: string;
  /** Absent where no link is needed: a worker keeps a link with only one replica. */
  readonly mesh?: MeshPath;
  /** Absent for a witness, and where a CNI plugin carries the pods' traffic. */
  readonly pods?: Omit<PodPath, 'node'>;
};

export type PathsReport = {
  /** Sorted by `from`, then by `to`. */
  readonly paths: readonly NodePath[];
  /** The nodes whose paths are missing, and why. */
  readonly warnings: readonly string[];
};
