/** Decides for which pool addresses this node is a candidate, and on which device. Pure. */

import { crc32 } from 'node:zlib';
import { canonicalIp, cidrContains, familyOf, hostCidr, ofFamily } from '../../../src/lib/ip.ts';
import type { EndpointSlice, Node, Service } from '../../../src/resources/generated/kinds.ts';
import { type AddressPool, poolContains, poolSelects } from '../../common/address-pools.ts';
import { isNodeReady, lacksPodNetwork } from '../../common/host-state.ts';
import {
  isExcluded,
  nodesWithEndpoints,
  PORTS_ANNOTATION,
  poolAddressesOf,
  portKey,
} from '../../common/load-balancers.ts';
import { isLastResort } from '../../common/node-role.ts';
import type { HostAddress } from '../common/host-addresses.ts';

/** An address that this node may own. */
export type Announcement = {
  readonly address: string;
  /** The ports of its Services; all others are closed at the address. */
  readonly ports: readonly { readonly protocol: string; readonly port: number }[];
  /** VRRP priority: the highest takes over an address without an owner. */
  readonly priority: number;
  /** The API's address: the host itself serves it, and gives it up when its API fails. */
  readonly isApi?: true;
  /** Another node that this one cannot hear may have announced it to the same clients. */
  readonly isContested?: true;
};

export type VirtualRouter = Announcement & { readonly device: string };

export type PlanView = {
  readonly node: Node;
  /**
   * All nodes. This node leaves an address to any node that may own it and has a lower `penaltyOf`,
   * or the same penalty and ready pods where this node has only terminating ones.
   */
  readonly nodes: readonly Node[];
  /** True if this node is out of service, which an outdated `node` does not show. Default false. */
  readonly isOutOfService?: boolean;
  readonly pools: readonly AddressPool[];
  slicesOf(service: Service): readonly EndpointSlice[];
};

/** Priority 255 is avoided: with it, a VRRP router takes the address from the current owner. */
const PRIORITY_MAX = 254;
export const PRIORITY_MIN = 1;
const API_PRIORITIES = 61;
/** Device names that need no quoting in keepalived's configuration or in names of chains. */
const PLAIN_NAME = /^[\w.-]+$/;

/** The Services' addresses that this node may own. An address outside all pools is never announced. */
export function announcementsOf(services: readonly Service[], view: PlanView): Announcement[] {
  const { name } = view.node.metadata;
  const penalty = view.isOutOfService ? Infinity : penaltyOf(view.node);
  const rivals = view.nodes.filter(
    (node) => node.metadata.name !== name && announces(node) && isNodeReady(node),
  );
  const better = rivals.filter((node) => penaltyOf(node) < penalty);
  const equal = rivals.filter((node) => penaltyOf(node) === penalty);
  const uses = services.flatMap((service) =>
    poolAddressesOf(service).map((ip) => ({ ip, service })),
  );
  return [...Map.groupBy(uses, ({ ip }) => canonicalIp(ip))].flatMap(([address, group]) => {
    const sharers = group.map(({ service }) => service);
    if (!mayOwn(sharers, address, view)) return [];
    const mayOwnToo = (node: Node) => mayOwn(sharers, address, { ...view, node });
    if (better.some(mayOwnToo)) return [];
    // Only among equals: two nodes must never leave an address to each other.
    const lacking = countWithoutReadyPod(sharers, address, view);
    const own = lacking(view.node);
    if (own > 0 && equal.some((node) => lacking(node) < own && mayOwnToo(node))) return [];
    const ports = sharers.flatMap(({ spec }) =>
      (spec.ports ?? []).map(({ protocol = 'TCP', port }) => ({ protocol, port })),
    );
    return {
      address,
      ports: [...new Map(ports.map((port) => [portKey(port), port])).values()],
      // A worker knows few labels of other nodes, so it may wrongly conclude that the pool's
      // selector matches no better node. A last-resort node therefore also gets the lowest
      // priority.
      priority: isLastResort(view.node)
        ? PRIORITY_MIN
        : PRIORITY_MIN + (crc32(`${name} ${address}`) % PRIORITY_MAX),
    };
  });
}

/** How unfit a node is to own addresses; 0 if no other can be fitter. */
export function penaltyOf(node: Node): number {
  return 2 * Number(isLastResort(node)) + Number(lacksPodNetwork(node));
}

const announces = ({ metadata }: Node): boolean =>
  metadata.annotations?.[PORTS_ANNOTATION] !== undefined;

function mayOwn(sharers: readonly Service[], address: string, view: PlanView): boolean {
  return (
    !isExcluded(view.node) &&
    view.pools.some((pool) => poolContains(pool, address) && poolSelects(pool, view.node)) &&
    canServe(sharers, address, view)
  );
}

/**
 * True if the node has an endpoint of each Service that uses the address with
 * `externalTrafficPolicy: Local`. A Service without an endpoint on any node is ignored, so that it
 * does not take the address away from the other Services that share it.
 */
function canServe(sharers: readonly Service[], address: string, view: PlanView): boolean {
  const local = sharers.filter(({ spec }) => spec.externalTrafficPolicy === 'Local');
  const serving = local
    .map((service) => nodesWithEndpoints(view.slicesOf(service), familyOf(address)))
    .filter((nodes) => nodes.size > 0);
  if (serving.length === 0) return local.length < sharers.length;
  return serving.every((nodes) => nodes.has(view.node.metadata.name));
}

/**
 * Returns a function that counts, for a node, the Services with `externalTrafficPolicy: Local` that
 * have no ready endpoint there.
 */
function countWithoutReadyPod(
  sharers: readonly Service[],
  address: string,
  view: PlanView,
): (node: Node) => number {
  const ready = sharers
    .filter(({ spec }) => spec.externalTrafficPolicy === 'Local')
    .map((service) => nodesWithEndpoints(view.slicesOf(service), familyOf(address), 'ready'));
  return ({ metadata }) => ready.filter((nodes) => !nodes.has(metadata.name)).length;
}

/** The API's address. Its priorities are high, since VRRP's delay of a takeover falls with them. */
export function apiAnnouncement(nodeName: string, address: string, port: number): Announcement {
  const priority = PRIORITY_MAX - (crc32(nodeName) % API_PRIORITIES);
  return { address, ports: [{ protocol: 'TCP', port }], priority, isApi: true };
}

/** The device whose subnet has the address, or else that of the node's address. */
export function deviceFor(
  address: string,
  host: readonly HostAddress[],
  nodeAddresses: readonly string[],
): string | undefined {
  const own = ofFamily(nodeAddresses, familyOf(address)) ?? nodeAddresses[0];
  const usable = host.filter(({ device }) => PLAIN_NAME.test(device));
  const onLink = usable.filter(
    ({ cidr }) => cidr !== hostCidr(address) && cidrContains(cidr, address),
  );
  const isOwn = (entry: HostAddress) => entry.address === own;
  return (onLink.find(isOwn) ?? onLink[0] ?? usable.find(isOwn))?.device;
}
