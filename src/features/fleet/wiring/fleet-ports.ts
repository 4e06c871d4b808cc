/** Connects the fleet's controllers with the rest of the node. */

import type { Ordering } from '../../../actors/orders/sender.ts';
import { FLEET_ROTATION_LEVEL, IMAGE_VARIANTS_LEVEL } from '../../../consensus/versions.ts';
import type { ReplicaHost } from '../../../extension/host.ts';
import type { FleetPort } from '../../../mesh/fleet/fleet-port.ts';
import { createFleetTransport } from '../../../mesh/fleet/transport.ts';
import type { FleetPorts } from '../cluster/ports.ts';
import { objectNamesOf } from '../submission/bundle-preview.ts';
import { artifactPorts } from './artifact-ports.ts';
import { bundlePorts } from './bundle-ports.ts';
import { servicePorts } from './service-ports.ts';
import { summaryPorts } from './summary-ports.ts';

export type FleetComponents = {
  readonly port: FleetPort;
  readonly access: FleetPorts['access'];
  readonly leader: Ordering;
};

/** Builds the ports, for a hub or a site. */
export function fleetPorts(node: ReplicaHost, components: FleetComponents): FleetPorts {
  const certificate = () => node.companyCertificate?.current();
  const shared = { ...node.shared, logger: node.shared.log, certificate };
  return {
    transport: createFleetTransport(shared, components.port),
    artifacts: artifactPorts(node, node.images, components.leader),
    access: components.access,
    clusterId: node.core.cluster.clusterId,
    canRotate: () => node.core.consensus.levels().level >= FLEET_ROTATION_LEVEL,
    canUseVariants: () => node.core.consensus.levels().level >= IMAGE_VARIANTS_LEVEL,
    summary: {
      ...summaryPorts({ ...node, kinds: node.objects.kinds, findings: node.diagnostics.findings }),
      instruments: node.shared.metrics.own,
    },
    services: servicePorts(node.config),
    bundles: bundlePorts({ ...node.objects, authorizer: node.authorizer }),
    rollout: { objectNamesOf },
  };
}
