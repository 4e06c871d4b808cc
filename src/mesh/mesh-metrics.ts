/**
 * The mesh's Prometheus metrics. Computed on scrape, so that sending frames and requests costs
 * nothing extra.
 */

import { counter, gauge, type Metric } from '../lib/instruments.ts';
import type { Registry } from '../lib/metrics.ts';

export type MeshFacts = {
  readonly members: number;
  readonly connected: number;
  readonly relayed: number;
  readonly circuits: number;
  readonly connections: number;
  readonly nonMembers: number;
  readonly requestsOutstanding: number;
};

export type MeshMetrics = { readonly dialFailed: () => void; readonly peerLost: () => void };

const GAUGES: readonly (readonly [Metric, keyof MeshFacts])[] = [
  [gauge('skein_mesh_members', 'Other members of the cluster that this node knows.'), 'members'],
  [gauge('skein_mesh_peers_connected', 'Members with a working connection.'), 'connected'],
  [gauge('skein_mesh_peers_relayed', 'Peers whose link another member relays.'), 'relayed'],
  [gauge('skein_mesh_circuits', 'Links of other nodes that this node relays.'), 'circuits'],
  [gauge('skein_mesh_connections', 'Open connections of all kinds.'), 'connections'],
  [gauge('skein_mesh_strangers', 'Connections of peers that want to join.'), 'nonMembers'],
  [
    gauge('skein_mesh_requests_outstanding', 'Requests of this node that wait for an answer.'),
    'requestsOutstanding',
  ],
];
const DIAL_FAILURES = counter(
  'skein_mesh_dial_failures_total',
  'Dials to members that did not end in a working connection.',
);
const PEER_LOSSES = counter(
  'skein_mesh_peer_losses_total',
  'Times a member went from connected to disconnected.',
);

/**
 * Registers the mesh's metrics; `facts` is called at every scrape. Does nothing without a registry.
 */
export function registerMeshMetrics(
  registry: Registry | undefined,
  facts: () => MeshFacts,
): MeshMetrics {
  if (registry === undefined) return { dialFailed() {}, peerLost() {} };
  const { own } = registry;
  for (const [metric, fact] of GAUGES) own.collect(metric, () => facts()[fact]);
  const [dials, losses] = [own.of(DIAL_FAILURES), own.of(PEER_LOSSES)];
  return { dialFailed: () => dials.add(), peerLost: () => losses.add() };
}
