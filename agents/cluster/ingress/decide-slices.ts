/**
 * Decides the EndpointSlices of an ingress Service. Each port has its own, so that a node which
 * does not listen on a new port yet goes on serving the others. Pure.
 */

import { type IpFamily, nthAddress, ofFamily } from '../../../src/lib/ip.ts';
import type { Endpoint, EndpointSlice, Service } from '../../common/kinds.ts';
import { WEIGHT_ANNOTATION } from '../../common/load-balancers.ts';
import { controllerReference } from '../../common/owners.ts';
import type { ProxyNode } from '../common/proxies.ts';
import { type Plan, type PlannedPort, portNameOf } from './plan.ts';
import { type BackendView, weighEndpoints } from './udp-endpoints.ts';

/** Endpoints that differ only in their address and node. */
type Group = {
  readonly name: string;
  readonly ports: NonNullable<EndpointSlice['ports']>;
  readonly endpoints: readonly { readonly ip: string; readonly nodeName?: string | undefined }[];
  readonly weight?: number;
};

export type SlicesView = BackendView & {
  /** The nodes that `selectNodes` returned. */
  readonly nodes: readonly ProxyNode[];
};

const MANAGED_BY_LABEL = 'endpointslice.kubernetes.io/managed-by';
const MANAGER = 'ingress-controller.skein.io';
/** The API's limit. */
const SLICE_ENDPOINTS_MAX = 1000;

/** True for a slice of this controller. */
export const isIngressSlice = ({ metadata }: EndpointSlice): boolean =>
  metadata.labels?.[MANAGED_BY_LABEL] === MANAGER;

/** The slices of the plan's stored Service. */
export function decideSlices(plan: Plan, service: Service, view: SlicesView): EndpointSlice[] {
  const families = (service.spec.ipFamilies ?? ['IPv4']) as IpFamily[];
  return families.flatMap((family) => {
    const groups = plan.ports.flatMap((port) => groupsOf(port, family, view));
    if (plan.ports.every(({ protocol }) => protocol === 'UDP')) groups.push(routers(family, view));
    return groups.flatMap((group) => slicesOfGroup(service, family, group));
  });
}

function groupsOf(port: PlannedPort, family: IpFamily, view: SlicesView): Group[] {
  const name = portNameOf(port);
  const portsAt = (number: number) => [{ name, protocol: port.protocol, port: number }];
  if (port.protocol === 'UDP') {
    return weighEndpoints(port.targets, family, view).map((share) => ({
      name: `${name}-${share.id}`,
      ports: portsAt(share.port ?? port.port),
      endpoints: share.endpoints,
      weight: share.weight,
    }));
  }
  const endpoints = view.nodes.flatMap(({ name: nodeName, addresses, ports }) => {
    const ip = ofFamily(addresses, family);
    return ip !== undefined && ports.includes(port.proxyPort) ? [{ ip, nodeName }] : [];
  });
  return [{ name, ports: portsAt(port.proxyPort), endpoints }];
}

/**
 * A Service with only UDP ports has no proxies as endpoints. This group, without ports, lists the
 * nodes instead, so that they can get the Service's load balancer address.
 */
function routers(family: IpFamily, { nodes }: SlicesView): Group {
  const endpoints = nodes.flatMap(({ name: nodeName, podCidrs }) => {
    const cidr = ofFamily(podCidrs, family);
    return cidr === undefined ? [] : [{ ip: nthAddress(cidr, 0), nodeName }];
  });
  return { name: 'nodes', ports: [], endpoints };
}

function slicesOfGroup(service: Service, family: IpFamily, group: Group): EndpointSlice[] {
  const { namespace = '', name } = service.metadata;
  const { ports, weight } = group;
  const endpoints = group.endpoints.map(
    ({ ip, nodeName }): Endpoint => ({
      addresses: [ip],
      conditions: { ready: true },
      ...(nodeName !== undefined && { nodeName }),
    }),
  );
  const count = Math.max(1, Math.ceil(endpoints.length / SLICE_ENDPOINTS_MAX));
  return Array.from({ length: count }, (_, index) => ({
    metadata: {
      namespace,
      name: `${name}.${group.name}.${family.toLowerCase()}${index === 0 ? '' : `-${index}`}`,
      labels: { 'kubernetes.io/service-name': name, [MANAGED_BY_LABEL]: MANAGER },
      ...(weight !== undefined && { annotations: { [WEIGHT_ANNOTATION]: String(weight) } }),
      ownerReferences: [controllerReference(service, 'v1', 'Service')],
    },
    addressType: family,
    ports,
    endpoints: endpoints.slice(index * SLICE_ENDPOINTS_MAX, (index + 1) * SLICE_ENDPOINTS_MAX),
  }));
}
