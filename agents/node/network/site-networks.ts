/** The networks and machines of the site that a host knows of, which the cluster's ranges must not hide. */

import { Resolver } from 'node:dns';
import { cidrsOverlap, hostCidr, parseIp, parseRange } from '../../../src/lib/ip.ts';
import { DEVICE_PREFIX, ROUTE_PROTOCOL, show } from './links.ts';

export type SiteNetwork = {
  /** A single machine is written as a /32 or /128. */
  readonly cidr: string;
  readonly kind: 'network' | 'route' | 'address' | 'gateway' | 'name server';
  readonly device?: string | undefined;
};

/** An entry of `ip -json route`. */
export type HostRoute = {
  readonly dst: string;
  readonly type?: string;
  readonly dev?: string;
  readonly gateway?: string;
  readonly protocol?: string;
};

/**
 * Routes with shorter prefixes are ignored: they stand in for the default route, as those of VPNs
 * do.
 */
const NETWORK_BITS_MIN = 8;
/**
 * The offset of `kube-dns` in the Service range. A host that resolves the cluster's names lists
 * that address as a name server.
 */
const CLUSTER_DNS_OFFSET = 10n;

/** Reads the routes of all tables, and the host's name servers. Rejects with command-failed. */
export async function readSiteNetworks(): Promise<SiteNetwork[]> {
  const routes = await show<HostRoute>('ip', ['route', 'show', 'table', 'all']);
  return siteNetworksOf(routes, new Resolver().getServers());
}

/** Leaves out the routes to pods and Services. Wider networks come first. Pure. */
export function siteNetworksOf(
  routes: readonly HostRoute[],
  nameServers: readonly string[],
): SiteNetwork[] {
  const found = routes
    .filter((route) => !isOurs(route) && route.type !== 'broadcast' && route.type !== 'anycast')
    .flatMap(({ dst, type, dev: device, gateway, protocol }): SiteNetwork[] => {
      const kind = type === 'local' ? 'address' : protocol === 'kernel' ? 'network' : 'route';
      const through = gateway ? [{ cidr: hostCidr(gateway), kind: 'gateway' as const }] : [];
      return [{ cidr: blockOf(dst), kind, device }, ...through];
    })
    .concat(nameServers.map((address) => ({ cidr: hostCidr(address), kind: 'name server' })));
  const bitsOf = ({ cidr }: SiteNetwork) => parseRange(cidr)?.bits ?? 0;
  return found
    .filter((network) => bitsOf(network) >= NETWORK_BITS_MIN)
    .sort((one, other) => bitsOf(one) - bitsOf(other));
}

/**
 * The `networks` that share addresses with a range of a running cluster. A route to exactly that
 * range, or the range's DNS address as a name server, was set up for the cluster and does not
 * count. Pure.
 */
export function overlapping(networks: readonly SiteNetwork[], range: string): SiteNetwork[] {
  const dns = (parseRange(range)?.first ?? 0n) + CLUSTER_DNS_OFFSET;
  const isForCluster = ({ cidr, kind }: SiteNetwork) =>
    (kind === 'route' && cidr === range) ||
    (kind === 'name server' && parseRange(cidr)?.first === dns);
  return networks.filter((network) => cidrsOverlap(network.cidr, range) && !isForCluster(network));
}

/** `the network 10.96.1.0/24 (eth0) overlaps the cluster's 10.96.0.0/16; remedy` for each range. Pure. */
export function describeOverlaps(
  networks: readonly SiteNetwork[],
  ranges: readonly string[],
): string[] {
  return ranges.flatMap((range) => {
    const [widest] = overlapping(networks, range);
    if (widest === undefined) return [];
    const { kind, cidr, device } = widest;
    const what = `the host's ${kind} ${cidr}${device ? ` (${device})` : ''}`;
    return `${what} overlaps the cluster's ${range}, so a pod or Service can hide a machine of the site; give that network other addresses, or create the cluster with another --cluster-cidr or --service-cidr`;
  });
}

/** True if a line of `ip monitor` names an address in one of `ranges` that is not a pod's. Pure. */
export function concernsRanges(line: string, ranges: readonly string[]): boolean {
  if (line.includes(DEVICE_PREFIX) || /\bveth[0-9a-f]{8}\b/.test(line)) return false;
  return line.split(/\s+/).some((word) => ranges.some((one) => cidrsOverlap(blockOf(word), one)));
}

const blockOf = (text: string): string => (parseIp(text) === undefined ? text : hostCidr(text));

/**
 * True for a route of the pod network. A pod's veth link has only routes to single addresses: the
 * pod's, and its gateway's.
 */
const isOurs = ({ dst, dev = '', protocol }: HostRoute): boolean =>
  protocol === ROUTE_PROTOCOL ||
  dev.startsWith(DEVICE_PREFIX) ||
  (dev.startsWith('veth') && !dst.includes('/'));
