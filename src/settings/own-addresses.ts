/** The addresses that a node listens on and announces, from its settings. */

import { familyOf, type IpFamily, joinHostPort, ofFamily } from '../lib/ip.ts';
import { defaultAddress, NO_ADDRESS } from './default-address.ts';
import { tcpMultiaddr } from './setting-readers.ts';
import type { NodeConfig } from './settings.ts';

export type OwnAddresses = {
  /** The Node's InternalIPs: at most one of each family, the cluster's primary family first. */
  readonly nodeAddresses: readonly string[];
  /**
   * The addresses detected for the cluster's IP families that `--advertise-address` lacks.
   * NO_ADDRESS stands for a family in which the machine has no address.
   */
  readonly detectedAddresses: readonly string[];
};

const EVERY_ADDRESS: Readonly<Record<IpFamily, string>> = { IPv4: '0.0.0.0', IPv6: '::' };

/** Completes the advertised addresses with the machine's own in the families of `clusterCidrs`. */
export function completeAddresses(
  advertised: readonly string[],
  clusterCidrs: readonly string[],
  detect: (family: IpFamily) => string = defaultAddress,
): OwnAddresses {
  const families = clusterCidrs.map(familyOf);
  const detectedAddresses = families
    .filter((family) => ofFamily(advertised, family) === undefined)
    .map((family) => detect(family));
  const found = detectedAddresses.filter((address) => address !== NO_ADDRESS[familyOf(address)]);
  const ordered = families.flatMap((family) => ofFamily([...advertised, ...found], family) ?? []);
  return { nodeAddresses: [...new Set([...ordered, ...advertised])], detectedAddresses };
}

/**
 * Returns the default address for a node that previously announced `formerApi` (host:port). If the
 * node used IPv4 and only IPv6 is `detected`, returns NO_ADDRESS so that it waits for IPv4: at
 * boot, a public IPv6 address often appears before the DHCP lease.
 */
export function keepFamily(detected: string, formerApi: string | undefined): string {
  const usedIpv4 = formerApi !== undefined && !formerApi.startsWith('[');
  return usedIpv4 && familyOf(detected) === 'IPv6' ? NO_ADDRESS.IPv4 : detected;
}

/**
 * The address whose interface sends and receives the multicast beacons of local discovery.
 * Undefined if local discovery is off.
 */
export function discoveryAddress({
  localDiscovery,
  advertiseAddress,
}: Pick<NodeConfig, 'localDiscovery' | 'advertiseAddress'>): string | undefined {
  if (localDiscovery === 'off') return undefined;
  return ofFamily(advertiseAddress, 'IPv4') ?? advertiseAddress[0];
}

/** A warning for each family of the cluster in which the machine has no address. */
export function missingAddresses({ nodeAddresses, detectedAddresses }: OwnAddresses): string[] {
  return detectedAddresses
    .filter((address) => !nodeAddresses.includes(address))
    .map(familyOf)
    .map(
      (family) =>
        `the cluster uses ${family}, but this machine has no ${family} address: give it one, or name it in --advertise-address`,
    );
}

/** `host:port` of this node's API, for kubeconfigs and its member record. */
export function apiEndpoint(config: Pick<NodeConfig, 'advertiseAddress' | 'apiPort'>): string {
  return joinHostPort(config.advertiseAddress[0], config.apiPort);
}

/** The multiaddrs under which other nodes reach this one's mesh. */
export function meshAddresses(config: Pick<NodeConfig, 'advertiseAddress' | 'meshPort'>): string[] {
  return config.advertiseAddress.map((address) => tcpMultiaddr(address, config.meshPort));
}

/**
 * Returns the address to listen on in order to be reachable at `addresses`; `::` accepts both
 * families. The node listens on IPv6 only if it uses IPv6, because a machine behind IPv4 NAT often
 * has a public IPv6 address.
 */
export function listenAddress(
  { bindAddress }: Pick<NodeConfig, 'bindAddress'>,
  addresses: readonly string[],
): string {
  return bindAddress ?? EVERY_ADDRESS[ofFamily(addresses, 'IPv6') ? 'IPv6' : 'IPv4'];
}

/**
 * Returns a warning if a replica behind NAT listens on a single address. Pods reach such a
 * replica's API at its address in the pod network, where it would not be listening.
 */
export function bindProblem(
  { bindAddress }: Pick<NodeConfig, 'bindAddress'>,
  isBehindNat: () => boolean,
): string | undefined {
  const isOnAll = [undefined, EVERY_ADDRESS.IPv4, EVERY_ADDRESS.IPv6].includes(bindAddress);
  if (isOnAll || !isBehindNat()) return undefined;
  return `this node is behind NAT and listens only on ${bindAddress}, so some connections of pods to the Service "kubernetes" fail: remove --bind-address`;
}

/**
 * The multiaddrs for the mesh to listen on. libp2p's IPv6 sockets do not accept IPv4, so `::`
 * becomes one address for each family.
 */
export function meshListenAddresses(
  config: Pick<NodeConfig, 'advertiseAddress' | 'bindAddress' | 'meshPort'>,
): string[] {
  const host = listenAddress(config, config.advertiseAddress);
  const hosts = host === EVERY_ADDRESS.IPv6 ? Object.values(EVERY_ADDRESS) : [host];
  return hosts.map((address) => tcpMultiaddr(address, config.meshPort));
}
