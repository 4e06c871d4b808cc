/** What the controllers would write about this node, if they knew what it observes. Pure. */

import { isDeepStrictEqual } from 'node:util';
import {
  CONTROLLER,
  MANAGED_BY_LABEL,
} from '../../../agents/cluster/endpoint-slices/decide-endpoint-slices.ts';
import { isIngressSlice } from '../../../agents/cluster/ingress/decide-slices.ts';
import type { View } from '../../../agents/cluster/load-balancer/assignment.ts';
import {
  decideAssignment,
  statusWith,
} from '../../../agents/cluster/load-balancer/decide-load-balancer.ts';
import type { Endpoint, EndpointSlice, Service } from '../../../agents/common/kinds.ts';
import {
  balancerCondition,
  ingressIps,
  isWeighted,
} from '../../../agents/common/load-balancers.ts';
import { addressesOfNode } from '../../../agents/common/node-addresses.ts';
import type { ProxyReport } from '../../../agents/common/routing/ingress-services.ts';
import type { PodObservation } from '../../../agents/node/pods/state/protocol.ts';
import { type IpFamily, ofFamily } from '../../lib/ip.ts';

/**
 * What this node has observed. Anything missing here has not been observed yet, and stays as
 * stored.
 */
export type Observed = {
  readonly nodeName: string;
  /** By uid. */
  readonly pods: ReadonlyMap<string, PodObservation>;
  readonly proxy: ProxyReport | undefined;
};

const READY = [{ type: 'Ready', status: 'True' }];

/**
 * Returns the slice with the endpoints of this node's pods, or of its ingress proxy, as observed.
 * `service` is the Service that owns the slice.
 */
export function correctSlice(
  slice: EndpointSlice,
  service: Service | undefined,
  observed: Observed,
): EndpointSlice {
  const isOfPods = slice.metadata.labels?.[MANAGED_BY_LABEL] === CONTROLLER;
  if (!isOfPods && !isIngressSlice(slice)) return slice;
  const endpoints = isOfPods
    ? withOwnPods(slice, service, observed)
    : withOwnProxy(slice, observed);
  return isDeepStrictEqual(endpoints, slice.endpoints ?? []) ? slice : { ...slice, endpoints };
}

/**
 * Returns the Service with this node's addresses added to its load balancer status, if the load
 * balancer controller would assign them to a Ready node.
 */
export function correctService(service: Service, nodeName: string, viewOf: () => View): Service {
  const reason = balancerCondition(service)?.reason;
  if (reason !== 'NodeAddresses' && reason !== 'WaitingForNodes') return service;
  const view = viewOf();
  const own = view.nodes.find(({ metadata }) => metadata.name === nodeName);
  if (own === undefined) return service;
  const nodes = view.nodes.map((node) =>
    node === own ? { ...own, status: { ...own.status, conditions: READY } } : node,
  );
  const missing = addressesOfNode(own).filter((ip) => !ingressIps(service).includes(ip));
  const assigned = decideAssignment(service, { ...view, nodes })?.ingress ?? [];
  const added = assigned.filter(({ ip = '' }) => missing.includes(ip));
  if (added.length === 0) return service;
  const ingress = [...(service.status?.loadBalancer?.ingress ?? []), ...added];
  return { ...service, status: statusWith(service, { reason: 'NodeAddresses', ingress }, 0) };
}

function withOwnPods(
  { endpoints, addressType }: EndpointSlice,
  service: Service | undefined,
  { pods }: Observed,
): Endpoint[] {
  return (endpoints ?? []).flatMap((endpoint) => {
    const pod = pods.get(endpoint.targetRef?.uid ?? '');
    if (pod === undefined) return endpoint;
    const ip = ofFamily(pod.ips, addressType as IpFamily);
    // Drop the endpoint of a pod without an address. Its former address may belong to another pod
    // now.
    if (ip === undefined) return [];
    const ready =
      service?.spec.publishNotReadyAddresses === true ||
      (pod.isReady && !endpoint.conditions?.terminating);
    return {
      ...endpoint,
      addresses: [ip],
      conditions: { ...endpoint.conditions, ready, serving: pod.isReady },
    };
  });
}

function withOwnProxy(slice: EndpointSlice, { nodeName, proxy }: Observed): Endpoint[] {
  const endpoints = [...(slice.endpoints ?? [])];
  const port = slice.ports?.[0]?.port;
  if (proxy === undefined || port === undefined || isWeighted(slice)) return endpoints;
  const others = endpoints.filter((endpoint) => endpoint.nodeName !== nodeName);
  const ip = ofFamily(proxy.addresses, slice.addressType as IpFamily);
  if (ip === undefined || !proxy.ports.includes(port)) return others;
  if (others.length < endpoints.length) return endpoints;
  return [...others, { addresses: [ip], conditions: { ready: true }, nodeName }];
}
