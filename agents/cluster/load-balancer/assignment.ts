/** The inputs and the result of a decision, and the claims by which Services exclude each other. Pure. */

import { isIP } from 'node:net';
import type { ClusterAddresses } from '../../../src/contracts/cluster-addresses.ts';
import { canonicalIp, familyOf, type IpFamily } from '../../../src/lib/ip.ts';
import { ADDRESSES_ANNOTATION, type AddressPool, routerSlot } from '../../common/address-pools.ts';
import type {
  EndpointSlice,
  LoadBalancerIngress,
  Namespace,
  Node,
  Pod,
  Service,
} from '../../common/kinds.ts';
import {
  balancerCondition,
  ingressIps,
  isManaged,
  poolAddressesOf,
  portKey,
} from '../../common/load-balancers.ts';
import { sharingKeyOf } from './aliases.ts';

export type Port = { readonly protocol: string; readonly port: number };

/** The cluster, as seen for one Service. */
export type View = {
  readonly nodes: readonly Node[];
  readonly pools: readonly AddressPool[];
  readonly slices: readonly EndpointSlice[];
  readonly cluster: ClusterAddresses;
  /** True if another Service has this claim. */
  isClaimed(claim: string): boolean;
  /** The other Services that have this claim. */
  claimantsOf(claim: string): readonly Service[];
  namespace(name: string): Namespace | undefined;
  /** The scheduled, unfinished pods with this host port (`portKey`). */
  podsWithHostPort(port: string): readonly Pod[];
};

export type Assignment = {
  /** The condition's reason. */
  readonly reason:
    | 'NodeAddresses'
    | 'PoolAddresses'
    | 'SharedAddresses'
    | 'WaitingForNodes'
    | 'PortConflict'
    | 'AllocationFailed';
  readonly ingress: readonly LoadBalancerIngress[];
  /** Why the Service has fewer addresses than it could, and the remedy. */
  readonly problem?: string | undefined;
};

/** The kinds of claims; `port` is a `portKey`. */
export const CLAIM = {
  address: (ip: string) => `address ${ip}`,
  router: (ip: string) => `router ${familyOf(ip)} ${routerSlot(ip)}`,
  /** Not exclusive: a Service uses this claim to find the addresses that it may share. */
  sharingKey: (key: string) => `sharing ${key}`,
  externalPort: (ip: string, port: string) => `external ${ip} ${port}`,
  nodePort: (port: string) => `node-port ${port}`,
  /** A port at the nodes' addresses. It is claimed on all nodes, also on those that are down. */
  balancerPort: (port: string) => `balancer ${port}`,
} as const;

/**
 * Caches `claimsOf`. The index calls it for the holder of a claim at each look-up, and a decision
 * makes one look-up per port.
 */
const knownClaims = new WeakMap<Service, readonly string[]>();

/** The claims of a Service of any type. */
export function claimsOf(service: Service): readonly string[] {
  const claims = knownClaims.get(service) ?? listClaims(service);
  knownClaims.set(service, claims);
  return claims;
}

function listClaims(service: Service): string[] {
  const { ports = [], externalIPs = [] } = service.spec;
  const foreign = isManaged(service) ? [] : ingressIps(service);
  const external = [...externalIPs, ...foreign].map(canonicalIp);
  const isWaiting = isManaged(service) && balancerCondition(service)?.reason === 'WaitingForNodes';
  const fromPools = poolAddressesOf(service);
  const sharingKey = fromPools.length > 0 ? sharingKeyOf(service) : undefined;
  return [
    ...fromPools.flatMap((ip) => [CLAIM.address(ip), CLAIM.router(ip)]),
    ...(sharingKey === undefined ? [] : [CLAIM.sharingKey(sharingKey)]),
    ...external.map(CLAIM.address),
    ...external.flatMap((ip) => ports.map((port) => CLAIM.externalPort(ip, portKey(port)))),
    ...ports.flatMap(({ protocol, nodePort }) =>
      nodePort ? [CLAIM.nodePort(portKey({ protocol, port: nodePort }))] : [],
    ),
    ...(isWaiting ? ports.map(portKey) : [...heldPorts(service)]).map(CLAIM.balancerPort),
  ];
}

/**
 * The ports that the Service was granted at the node address `address`; without `address`, at any
 * node address.
 */
export function heldPorts(service: Service, address?: string): ReadonlySet<string> {
  const isAtNodes = isManaged(service) && poolAddressesOf(service).length === 0;
  const ingress = isAtNodes ? (service.status?.loadBalancer?.ingress ?? []) : [];
  const entries = ingress.filter(({ ip }) => address === undefined || ip === address);
  return new Set(entries.flatMap(({ ports = [] }) => ports.map(portKey)));
}

/** `spec.ports`, as a status lists them. */
export function portsOf({ spec }: Service): Port[] {
  return (spec.ports ?? []).map(({ protocol = 'TCP', port }) => ({ protocol, port }));
}

/** `spec.ipFamilies`. */
export function familiesOf({ spec }: Service): readonly IpFamily[] {
  return (spec.ipFamilies ?? ['IPv4']) as IpFamily[];
}

/** The addresses that the Service asks for; undefined if they are malformed or not of its families. */
export function wantedAddresses(service: Service): readonly string[] | undefined {
  const text = service.metadata.annotations?.[ADDRESSES_ANNOTATION] ?? service.spec.loadBalancerIP;
  if (!text) return [];
  const wanted = text.split(',').map((part) => part.trim());
  const fits = (ip: string) => isIP(ip) !== 0 && familiesOf(service).includes(familyOf(ip));
  const isValid = wanted.every(fits) && new Set(wanted.map(familyOf)).size === wanted.length;
  return isValid ? wanted.map(canonicalIp) : undefined;
}
