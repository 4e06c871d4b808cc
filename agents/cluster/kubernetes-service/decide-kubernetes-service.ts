/**
 * The Service `kubernetes`: the API's address for pods, with the nodes that serve it as endpoints.
 * Pure.
 */

import { type IpFamily, ofFamily } from '../../../src/lib/ip.ts';
import { apiReplicas } from '../../common/api-replicas.ts';
import type { EndpointSlice, Endpoints, Node, Service } from '../../common/kinds.ts';
import { addressesOfNode } from '../../common/node-addresses.ts';
import { addressesInPodNetwork, isUndialable } from '../../common/undialable.ts';

const NAME = 'kubernetes';
const NAMESPACE = 'default';
const PORT_NAME = 'https';

export type ApiAddresses = {
  /** The cluster's primary family: the Service has no other, as upstream. */
  readonly family: IpFamily;
  /** Addresses of the nodes that serve the API. */
  readonly addresses: readonly string[];
  readonly port: number;
};

/**
 * The addresses of the replicas that get clients, in a stable order. A replica behind NAT is listed
 * by its address in the pod network.
 */
export function apiAddresses(nodes: readonly Node[], port: number, family: IpFamily): ApiAddresses {
  const addresses = apiReplicas(nodes).flatMap(
    (node) =>
      ofFamily(isUndialable(node) ? addressesInPodNetwork(node) : addressesOfNode(node), family) ??
      [],
  );
  return { family, addresses: [...new Set(addresses)].sort(), port };
}

/**
 * The Service; `clusterIP` is the first of the Service range, which serving certificates contain.
 */
export function kubernetesService(clusterIP: string, port: number): Service {
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: {
      name: NAME,
      namespace: NAMESPACE,
      labels: { component: 'apiserver', provider: NAME },
    },
    spec: {
      type: 'ClusterIP',
      clusterIP,
      clusterIPs: [clusterIP],
      ports: [{ name: PORT_NAME, port: 443, protocol: 'TCP', targetPort: port }],
    },
  };
}

/** The Endpoints of the Service `kubernetes`. */
export function kubernetesEndpoints({ addresses, port }: ApiAddresses): Endpoints {
  const subset = {
    addresses: addresses.map((ip) => ({ ip })),
    ports: [{ name: PORT_NAME, port, protocol: 'TCP' }],
  };
  return {
    apiVersion: 'v1',
    kind: 'Endpoints',
    metadata: {
      name: NAME,
      namespace: NAMESPACE,
      labels: { 'endpointslice.kubernetes.io/skip-mirror': 'true' },
    },
    ...(addresses.length === 0 ? {} : { subsets: [subset] }),
  };
}

/** The EndpointSlice of the Service `kubernetes`. */
export function kubernetesSlice({ family, addresses, port }: ApiAddresses): EndpointSlice {
  return {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: {
      name: NAME,
      namespace: NAMESPACE,
      labels: { 'kubernetes.io/service-name': NAME },
    },
    addressType: family,
    endpoints: addresses.map((ip) => ({ addresses: [ip], conditions: { ready: true } })),
    ports: [{ name: PORT_NAME, port, protocol: 'TCP' }],
  };
}
