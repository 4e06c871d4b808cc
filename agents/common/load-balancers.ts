/**
 * The contract between the load balancer controller and the announcers: a condition on Services
 * and an annotation on Nodes.
 */

import { keyOf } from '../../src/client/keys.ts';
import type { Client } from '../../src/client/types.ts';
import type { IpFamily } from '../../src/lib/ip.ts';
import { findCondition } from '../../src/resources/common/conditions.ts';
import { SERVICELB_LABELS } from '../../src/resources/foreign/balancer-settings.ts';
import type { EndpointSlice, Node, Service } from './kinds.ts';

/** By `portKey`: true if no program of the host uses the port; absent if it was not checked yet. */
export type FreePorts = Readonly<Record<string, boolean>>;

/** The condition of Services that the built-in load balancer manages. */
export const BALANCER_CONDITION = 'skein.io/LoadBalancer';
/** A Node's `FreePorts`, as JSON. Nodes without it take no part in load balancing. */
export const PORTS_ANNOTATION = 'skein.io/load-balancer-ports';
/**
 * On a Service that uses node addresses. With the value `true`, a node serves those ports of the
 * Service that are free on it, even if other ports of the Service are taken.
 */
export const INDEPENDENT_PORTS_ANNOTATION = 'skein.io/load-balancer-independent-ports';
/**
 * On an EndpointSlice: the weight of each endpoint. Weighted endpoints get traffic from every node,
 * whatever the traffic policy. A slice without endpoints counts as one endpoint of this weight, and
 * its share of the traffic is dropped.
 */
export const WEIGHT_ANNOTATION = 'skein.io/endpoint-weight';
/** The prefilter of informers for Services that are, or were, of type LoadBalancer. */
export const BALANCER_TEXTS = ['LoadBalancer', BALANCER_CONDITION];

/** If any node has this label with the value `true`, only such nodes' addresses are used. */
const SELECT_LABEL = 'skein.io/load-balancer';
/** The standard Kubernetes label that excludes a node from load balancers. */
export const EXCLUDE_LABEL = 'node.kubernetes.io/exclude-from-external-load-balancers';
/** The labels by which nodes are chosen, beside those that pools name. */
export const BALANCER_NODE_LABELS = [
  SELECT_LABEL,
  EXCLUDE_LABEL,
  ...Object.values(SERVICELB_LABELS),
];

const MANAGED = 'load-balancer-managed';
const SLICES = 'load-balancer-service';

/** Formats a port with its protocol, such as `TCP/80`. */
export function portKey(port: { protocol?: string | undefined; port: number }): string {
  return `${port.protocol ?? 'TCP'}/${port.port}`;
}

/** The addresses in a Service's status; an empty text for an entry with only a hostname. */
export function ingressIps({ status }: Service): string[] {
  return (status?.loadBalancer?.ingress ?? []).map(({ ip = '' }) => ip);
}

/** The Service's condition of type BALANCER_CONDITION. */
export function balancerCondition(service: Service) {
  return findCondition(service, BALANCER_CONDITION);
}

/**
 * Returns the first sentence of the message of BALANCER_CONDITION. The sentence records which
 * addresses the built-in controller wrote. The condition alone does not prove that, since other
 * controllers keep unknown conditions when they replace the addresses. Nor does managedFields,
 * since users may clear it.
 */
export function describeAddresses(ips: readonly string[]): string {
  return `Assigned [${ips.join(', ')}].`;
}

/** True for a LoadBalancer Service without a class, unless another controller gave it addresses. */
export function isManaged(service: Service): boolean {
  const { type, loadBalancerClass } = service.spec;
  if (type !== 'LoadBalancer' || loadBalancerClass !== undefined) return false;
  const ips = ingressIps(service);
  const message = balancerCondition(service)?.message ?? '';
  return ips.length === 0 || message.startsWith(describeAddresses(ips));
}

/** The addresses that a Service has from pools, alone or shared. */
export function poolAddressesOf(service: Service): readonly string[] {
  const reason = balancerCondition(service)?.reason;
  const isFromPool = reason === 'PoolAddresses' || reason === 'SharedAddresses';
  return isFromPool && isManaged(service) ? ingressIps(service) : [];
}

/** True if the node has upstream's label that keeps it out of load balancers. */
export function isExcluded({ metadata }: Node): boolean {
  return (metadata.labels?.[EXCLUDE_LABEL] ?? 'false') !== 'false';
}

/** True for a slice with WEIGHT_ANNOTATION. */
export const isWeighted = ({ metadata }: EndpointSlice): boolean =>
  metadata.annotations?.[WEIGHT_ANNOTATION] !== undefined;

/**
 * The nodes with an endpoint of this family. A `serving` endpoint is ready, or terminates and still
 * serves.
 */
export function nodesWithEndpoints(
  slices: readonly EndpointSlice[],
  family: IpFamily,
  state: 'serving' | 'ready' = 'serving',
): ReadonlySet<string | undefined> {
  const found = slices
    .filter((slice) => !isWeighted(slice))
    .flatMap(({ addressType, endpoints }) => (addressType === family ? (endpoints ?? []) : []))
    .filter(
      ({ conditions }) =>
        (conditions?.ready ?? true) || (state === 'serving' && conditions?.serving),
    );
  return new Set(found.map(({ nodeName }) => nodeName));
}

/** The key of the slice's Service, if it has one. */
export function serviceKeysOf({ metadata }: EndpointSlice): string[] {
  const name = metadata.labels?.['kubernetes.io/service-name'];
  return name === undefined ? [] : [`${metadata.namespace}/${name}`];
}

const managedValues = (service: Service): string[] => (isManaged(service) ? [MANAGED] : []);

/** Registers the indexes of `managedServices` and `slicesOf`. */
export function addBalancerIndexes(client: Client): void {
  client.informer('Service').addIndex(MANAGED, managedValues, BALANCER_TEXTS);
  client.informer('EndpointSlice').addIndex(SLICES, serviceKeysOf);
}

/** The Services for which `isManaged` holds. */
export function managedServices(client: Client): readonly Service[] {
  return client.informer('Service').byIndex(MANAGED, MANAGED);
}

/** The EndpointSlices of a Service. */
export function slicesOf(client: Client, service: Service): readonly EndpointSlice[] {
  return client.informer('EndpointSlice').byIndex(SLICES, keyOf(service));
}

/**
 * Resolves once a Service needs the load balancer, or the signal fires. Callers load the load
 * balancer's code only then.
 */
export async function untilBalancerNeeded(client: Client, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return;
  const { promise, resolve } = Promise.withResolvers<unknown>();
  const unsubscribe = client.informer('Service').subscribe(({ object }) => {
    if (isManaged(object) || balancerCondition(object) !== undefined) resolve(undefined);
  }, BALANCER_TEXTS);
  signal.addEventListener('abort', resolve);
  await promise;
  signal.removeEventListener('abort', resolve);
  unsubscribe();
}

/** The value of the node's SELECT_LABEL, or else of ServiceLB's label of that meaning. */
export function selectionOf({ metadata }: Pick<Node, 'metadata'>): string | undefined {
  return metadata.labels?.[SELECT_LABEL] ?? metadata.labels?.[SERVICELB_LABELS.select];
}
