/**
 * The ports and addresses of this cluster's nodes: this one's from its settings, the others' from
 * their member records. API and mesh may have other ports on every node; tunnel and local discovery
 * have the same everywhere.
 */

import { isIP } from 'node:net';
import { PROXY_PORTS } from '../../agents/common/routing/ingress-services.ts';
import { PING_PORT, WIREGUARD_PORTS } from '../../agents/node/network/encryption.ts';
import { VXLAN_PORT } from '../../agents/node/network/links.ts';
import type { ClusterAddresses, NodeAddresses, OwnPort } from '../contracts/cluster-addresses.ts';
import type { ClusterSettings, MemberRecord } from '../data-directory/data-dir.ts';
import { hostCidr } from '../lib/ip.ts';
import { BEACON_PORT } from '../mesh/beacon-socket.ts';
import { IMPORT_GATEWAY_PORTS } from '../resources/networking/multicluster.ts';
import { RECEIVER_PORTS } from '../resources/storage/replicated/limits.ts';
import { splitHostPort } from '../settings/setting-readers.ts';
import { flagOf, type NodeConfig } from '../settings/settings.ts';
import type { StoreReader } from '../store/types.ts';
import { API_NAMES_PREFIX, readApiNames } from './api-names.ts';
import { isHub } from './hub-key.ts';
import { MEMBERS_PREFIX, readAllNodes } from './members.ts';
import { POD_RANGES_PREFIX, readPodCidrs } from './pod-ranges.ts';
import { readServiceCidrs, SERVICE_CIDRS_PREFIX } from './service-ranges.ts';
import { WORKERS_PREFIX, workerOfNode } from './worker-records.ts';

type OwnConfig = Pick<NodeConfig, 'nodeName' | 'apiPort' | 'meshPort'> & {
  readonly nodeAddresses: readonly string[];
  /** Taken to be the same on all nodes. Default 0: none. */
  readonly kubeletPort?: number;
  /**
   * Also taken to be the same on all nodes. The port is reserved only in a hub cluster, so that in
   * other clusters pods created under earlier releases can keep using it.
   */
  readonly fleetPort?: number;
  /** Default: no network of the site lies in the cluster's ranges. */
  readonly site?: { readonly cidrs: readonly string[] };
  /** Used until the cluster's record (api-names.ts) has a range. Default none. */
  readonly serviceNodePortRange?: NodeConfig['serviceNodePortRange'];
  /** Default off. */
  readonly podNetworkEncryption?: NodeConfig['podNetworkEncryption'];
};
type Ranges = Pick<ClusterSettings, 'clusterCidr' | 'serviceCidr'>;

const SOURCES = [
  MEMBERS_PREFIX,
  WORKERS_PREFIX,
  API_NAMES_PREFIX,
  POD_RANGES_PREFIX,
  SERVICE_CIDRS_PREFIX,
];
const SHARED_PORTS: readonly OwnPort[] = [
  { protocol: 'UDP', port: VXLAN_PORT, use: 'the tunnel between the pods of different nodes' },
  { protocol: 'UDP', port: BEACON_PORT, use: 'the search for nodes on the local network' },
];
/**
 * Reserved only while encryption is on, so that otherwise pods created under earlier releases can
 * keep using these ports.
 */
const ENCRYPTION_PORTS = WIREGUARD_PORTS.map(
  (port): OwnPort => ({ protocol: 'UDP', port, use: 'the WireGuard tunnel between nodes' }),
);
/** Port ranges that Skein's features use. None of them overlaps the default range of node ports. */
const FEATURE_PORTS = [
  IMPORT_GATEWAY_PORTS,
  RECEIVER_PORTS,
  PROXY_PORTS,
  { first: WIREGUARD_PORTS[0], last: PING_PORT },
];

const apiOn = (port: number): OwnPort => ({
  protocol: 'TCP',
  port,
  use: 'the Kubernetes API',
  flag: flagOf('apiPort'),
});
const kubeletOn = (port: number): OwnPort => ({
  protocol: 'TCP',
  port,
  use: 'the kubelet API',
  flag: flagOf('kubeletPort'),
});
const fleetOn = (port: number): OwnPort => ({
  protocol: 'TCP',
  port,
  use: "the connections of the fleet's sites",
  flag: flagOf('fleetPort'),
});
const meshOn = (port: number): OwnPort => ({
  protocol: 'TCP',
  port,
  use: 'the mesh between nodes',
  flag: flagOf('meshPort'),
});

/**
 * Returns a function for the current addresses of all nodes; it returns the same object until one
 * of them changes.
 */
export function clusterAddressesOf(
  store: Pick<StoreReader, 'changedAt' | 'get' | 'list'>,
  config: OwnConfig,
  cluster: Ranges,
): () => ClusterAddresses {
  let known:
    | { readonly at: number; readonly hub: boolean; readonly addresses: ClusterAddresses }
    | undefined;
  return () => {
    const at = Math.max(...SOURCES.map((prefix) => store.changedAt(prefix)));
    const hub = isHub(store);
    if (known?.at !== at || known.hub !== hub || known.addresses.site !== config.site?.cidrs) {
      known = {
        at,
        hub,
        addresses: describeCluster(store as StoreReader, config, cluster),
      };
    }
    return known.addresses;
  };
}

/** Calls `changed` when nodes or ranges may have changed. Returns the function that stops it. */
export function followClusterAddresses(
  store: Pick<StoreReader, 'watch'>,
  changed: () => void,
): () => void {
  const watches = SOURCES.map((prefix) => store.watch(prefix, undefined, () => changed()));
  return () => {
    for (const started of watches) if (started.kind === 'watching') started.watch.close();
  };
}

/** The ports at which other nodes reach this one. */
function ownPorts(config: Omit<OwnConfig, 'nodeAddresses'>): OwnPort[] {
  const { apiPort, meshPort } = config;
  return [apiOn(apiPort), meshOn(meshPort), ...SHARED_PORTS, ...optionalPorts(config)];
}

const optionalPorts = (config: Partial<OwnConfig>): OwnPort[] => [
  ...(config.kubeletPort ? [kubeletOn(config.kubeletPort)] : []),
  ...((config.podNetworkEncryption ?? 'off') === 'off' ? [] : ENCRYPTION_PORTS),
];

/** This node first, then the other members. */
function describeCluster(store: StoreReader, config: OwnConfig, cluster: Ranges): ClusterAddresses {
  const { endpoint, nodePorts = config.serviceNodePortRange } = readApiNames(store);
  const ofHub = config.fleetPort && isHub(store) ? [fleetOn(config.fleetPort)] : [];
  const self: NodeAddresses = {
    name: config.nodeName,
    addresses: config.nodeAddresses,
    ports: [...ownPorts(config), ...ofHub],
  };
  const others = readAllNodes(store)
    .filter(({ node }) => node !== config.nodeName)
    .map(addressesOfMember);
  const further = [...optionalPorts(config), ...ofHub];
  // Ignore the ports that an untrusted worker reports, and assume this node's ports. By reporting
  // port 443, for example, the worker could otherwise block that port for all hostPorts and load
  // balancers.
  const describe = (node: NodeAddresses): NodeAddresses =>
    workerOfNode(store, node.name)?.trusted === false
      ? { ...node, ports: self.ports, isUntrusted: true }
      : { ...node, ports: [...node.ports, ...further] };
  return {
    nodes: [self, ...others.map(describe)],
    ranges: [
      ...readServiceCidrs(store, cluster).map((cidr) => ({ cidr, of: 'Services' })),
      ...readPodCidrs(store, cluster).map((cidr) => ({ cidr, of: 'pods' })),
      ...(endpoint ? [{ cidr: hostCidr(endpoint.address), of: 'API' }] : []),
    ],
    ...(nodePorts && { nodePorts, featurePorts: FEATURE_PORTS }),
    ...(config.site && { site: config.site.cidrs }),
  };
}

/** Caches the parsed addresses per record, because each join reads the addresses of all nodes. */
const knownAddresses = new WeakMap<MemberRecord, NodeAddresses>();

/** The addresses and ports in a member's record. */
export function addressesOfMember(member: MemberRecord): NodeAddresses {
  const known = knownAddresses.get(member) ?? parseAddresses(member);
  knownAddresses.set(member, known);
  return known;
}

function parseAddresses(member: MemberRecord): NodeAddresses {
  const { node, addresses, api, nodeAddresses = [] } = member;
  const { host: apiHost, port: apiPort } = splitHostPort(api);
  const mesh = addresses.flatMap((address) => {
    const [, host, port] = /^\/ip[46]\/([^/]+)\/tcp\/(\d+)/.exec(address) ?? [];
    return host === undefined ? [] : [{ host, port: Number(port) }];
  });
  const hosts = new Set([apiHost, ...nodeAddresses, ...mesh.map(({ host }) => host)]);
  const meshPorts = new Set(mesh.map(({ port }) => port));
  return {
    name: node,
    addresses: [...hosts].filter((host) => isIP(host) !== 0),
    ports: [
      ...(apiPort === undefined ? [] : [apiOn(apiPort)]),
      ...[...meshPorts].map(meshOn),
      ...SHARED_PORTS,
    ],
  };
}
