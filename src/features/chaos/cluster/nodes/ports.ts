/** What NodeChaos needs to know of the cluster beyond the API's objects. */

import type { Voters } from '../../../../extension/disruption/observe-voters.ts';

/** A node or witness, as the mesh knows it. */
export type MeshMember = {
  readonly name: string;
  /** IP addresses. */
  readonly addresses: readonly string[];
};

export type NodeChaosPorts = {
  /** Asks every voter for its state, and resolves within seconds. Only the leader may call it. */
  observeVoters(): Promise<Voters>;
  members(): readonly MeshMember[];
  /** `host:port` of each replica's API. */
  apiServers(): readonly string[];
  authorityPem(): string;
};
