/** Connects the fleet's controllers with the rest of the node. */

import { FLEET_ROTATION_LEVEL } from '../../../consensus/versions.ts';
import type { FleetPort } from '../../../mesh/fleet/fleet-port.ts';
import { createFleetTransport } from '../../../mesh/fleet/transport.ts';
import type { ClusterImages } from '../../../node/agents/cluster-images.ts';
import type { NodeContext } from '../../../node/context.ts';
import type { FleetPorts } from '../cluster/ports.ts';
import { artifactPorts } from './artifact-ports.ts';
import { type BundleComponents, bundlePorts } from './bundle-ports.ts';
import { objectNamesOf } from './bundle-preview.ts';
import { servicePorts } from './service-ports.ts';
import { type SummaryComponents, summaryPorts } from './summary-ports.ts';

export type FleetComponents = {
  readonly port: FleetPort;
  readonly images: ClusterImages;
  readonly access: FleetPorts['access'];
  readonly summary: SummaryComponents;
  readonly bundles: BundleComponents;
};

/** Builds the ports, for a hub or a site. */
export function fleetPorts(node: NodeContext, components: FleetComponents): FleetPorts {
  return {
    transport: createFleetTransport({ ...node.shared, logger: node.shared.log }, components.port),
    artifacts: artifactPorts(node, components.images),
    access: components.access,
    clusterId: node.core.cluster.clusterId,
    canRotate: () => node.core.consensus.levels().level >= FLEET_ROTATION_LEVEL,
    summary: { ...summaryPorts(components.summary), instruments: node.shared.metrics.own },
    services: servicePorts(node.config),
    bundles: bundlePorts(components.bundles),
    rollout: { objectNamesOf },
  };
}
