/**
 * The proxy's tables, `ip skein` and `ip6 skein`, apart from Services and host ports: hooks, shared
 * maps, masquerading, and the exemption of the nodes' own ports. Pure.
 */

import { type ClusterAddresses, PROBE_MARK } from '../../../src/contracts/cluster-addresses.ts';
import { familyOf, type IpFamily } from '../../../src/lib/ip.ts';
import { IMPORT_GATEWAY_PORTS } from '../../../src/resources/networking/multicluster.ts';
import { RECEIVER_PORTS } from '../../../src/resources/storage/replicated/limits.ts';
import { PROXY_PORTS } from '../../common/routing/ingress-services.ts';
import {
  anyOf,
  type Fragment,
  type NftChain,
  type NftElement,
  type NftSet,
  type NftTable,
  tableId,
} from '../common/nftables/table.ts';
import { RESOLVER_ADDRESSES } from '../common/resolver-address.ts';

/** The ranges with which the cluster was made, one per family. */
export type ClusterRanges = {
  readonly clusterCidrs: readonly string[];
  readonly serviceCidrs: readonly string[];
};

export const TABLE = 'skein';
/** The words and ranges in which the families differ. */
export const SYNTAX = {
  IPv4: { ip: 'ip', address: 'ipv4_addr', loopback: '127.0.0.0/8', multicast: '224.0.0.0/4' },
  IPv6: { ip: 'ip6', address: 'ipv6_addr', loopback: '::1', multicast: 'ff00::/8' },
} as const;
/** The key of the maps by port; those by address and port prefix it. */
export const PORT_KEY = 'meta l4proto . th dport';
/** nft accepts a port in `dnat` only after such a match. */
export const HAS_PORTS = 'meta l4proto { tcp, udp, sctp }';

/** Marks packets to be masqueraded. */
const MASQUERADE_MARK = '0x00004000';
/** The chain that exempts the nodes' own ports from NAT. */
const NODES_CHAIN = 'nodes';
const CLUSTER_IPS = 'cluster_ips';
const NAT_HOOKS = ['prerouting', 'output'];

/** The proxy's table for a family. */
export const tableOf = (family: IpFamily): NftTable => ({ family: SYNTAX[family].ip, name: TABLE });

/**
 * The part of the table that no Service changes, for the `podCidrs` of one family. `isShared`
 * (default false) means that the site has machines in a Service range. Then only the addresses
 * added with `clusterIpElement` are refused, not the whole range.
 */
export function baseFragment(
  podCidrs: readonly string[],
  serviceCidrs: readonly string[],
  isShared = false,
): Fragment {
  const family = familyOf(podCidrs[0] ?? '');
  const chains = [
    ...destinationChains(family, anyOf(podCidrs)),
    ...masqueradeChains(family, anyOf(podCidrs)),
    ...refusalChains(
      serviceCidrs.filter((cidr) => familyOf(cidr) === family),
      isShared,
    ),
    ...(family === 'IPv4' ? [LOCALHOST_GUARD] : []),
  ];
  const clusterIps = { name: CLUSTER_IPS, definition: `{ type ${SYNTAX[family].address}; }` };
  return { sets: [...sharedSets(family), ...(isShared ? [clusterIps] : [])], chains, elements: [] };
}

/** The element for a Service's cluster IP, in a range that is shared with the site's machines. */
export const clusterIpElement = (ip: string): NftElement => ({ set: CLUSTER_IPS, key: ip });

/** A pod that reaches itself through DNAT must be masqueraded, or its reply would bypass NAT. */
export const hairpinElement = (ip: string): NftElement => ({
  set: 'hairpin',
  key: `${ip} . ${ip}`,
});

function sharedSets(family: IpFamily): NftSet[] {
  const { address } = SYNTAX[family];
  const port = 'inet_proto . inet_service';
  const types = {
    pool_ips: `${address} . ${port}`,
    source_ranges: `${address} . ${port} : verdict`,
    service_ips: `${address} . ${port} : verdict`,
    local_service_ips: `${address} . ${port} : verdict`,
    node_ports: `${port} : verdict`,
    local_node_ports: `${port} : verdict`,
    host_ports: `${address} . ${port} : ${address} . inet_service`,
    host_ports_any: `${port} : ${address} . inet_service`,
    hairpin: `${address} . ${address}`,
  };
  return Object.entries(types).map(([name, type]) => ({ name, definition: `{ type ${type}; }` }));
}

/**
 * The chains that do DNAT. The maps `local_*` implement externalTrafficPolicy Local, which applies
 * only to clients outside the cluster.
 */
function destinationChains(family: IpFamily, pods: string): NftChain[] {
  const { ip, loopback } = SYNTAX[family];
  const addressKey = `${ip} daddr . ${PORT_KEY}`;
  const fromOutside = `${ip} saddr != ${pods} fib saddr type != local`;
  // A pool address is local to the node that announces it, but all its ports belong to the Service.
  // So the nodes' own ports are not exempted there.
  const exemptNodes = `${addressKey} != @pool_ips jump ${NODES_CHAIN}`;
  // IPv6 has no route_localnet: a packet for ::1 cannot leave the host.
  const atLoopback = family === 'IPv4' ? [`ip daddr ${loopback} jump local_host_ports`] : [];
  return [
    {
      name: 'prerouting',
      hook: 'type nat hook prerouting priority dstnat',
      rules: [exemptNodes, 'jump services'],
    },
    {
      name: 'output',
      hook: 'type nat hook output priority -100',
      rules: [exemptNodes, `meta mark ${PROBE_MARK} accept`, ...atLoopback, 'jump services'],
    },
    {
      name: 'services',
      rules: [
        `${addressKey} vmap @source_ranges`,
        `${fromOutside} ${addressKey} vmap @local_service_ips`,
        `${addressKey} vmap @service_ips`,
        `fib daddr type local ${ip} daddr != ${loopback} jump local_ports`,
      ],
    },
    {
      name: 'local_ports',
      rules: [
        `${ip} daddr ${RESOLVER_ADDRESSES[family]} return`,
        // Other nodes send Ingress traffic to the tunnel address, where a host port must not
        // capture it.
        `${ip} daddr ${pods} tcp dport ${PROXY_PORTS.first}-${PROXY_PORTS.last} return`,
        // The same holds for traffic to the gateway for the Services of other sites.
        `${ip} daddr ${pods} ${HAS_PORTS} th dport ${IMPORT_GATEWAY_PORTS.first}-${IMPORT_GATEWAY_PORTS.last} return`,
        ...receiverRules(family, pods),
        'jump local_host_ports',
        `${fromOutside} ${PORT_KEY} vmap @local_node_ports`,
        `${PORT_KEY} vmap @node_ports`,
      ],
    },
    {
      name: 'local_host_ports',
      rules: [
        `${HAS_PORTS} dnat ${ip} to ${addressKey} map @host_ports`,
        `${HAS_PORTS} dnat ${ip} to ${PORT_KEY} map @host_ports_any`,
      ],
    },
  ];
}

/**
 * Protects the receivers of replicated volumes, which listen at the tunnel address, the first of a
 * node's podCIDR. No host port can capture their traffic. Pods' packets are dropped, so that no pod
 * can keep the receivers busy with handshakes.
 */
function receiverRules(family: IpFamily, pods: string): string[] {
  const { ip } = SYNTAX[family];
  const [mask, zero] =
    family === 'IPv4' ? ['0.0.0.255', '0.0.0.0'] : ['::ffff:ffff:ffff:ffff', '::'];
  const ports = `tcp dport ${RECEIVER_PORTS.first}-${RECEIVER_PORTS.last}`;
  const toReceiver = `${ports} ${ip} daddr ${pods} ${ip} daddr & ${mask} == ${zero}`;
  const fromPod = `${ip} saddr ${pods} ${ip} saddr & ${mask} != ${zero}`;
  return [`${toReceiver} ${fromPod} drop`, `${toReceiver} return`];
}

function masqueradeChains(family: IpFamily, pods: string): NftChain[] {
  const { ip, loopback, multicast } = SYNTAX[family];
  const mark = `meta mark set meta mark or ${MASQUERADE_MARK}`;
  const leavesCluster = `${ip} daddr != ${pods} ${ip} daddr != ${multicast} fib daddr type != local`;
  return [
    { name: 'mark_all', rules: [mark] },
    { name: 'mark_unless_pod', rules: [`${ip} saddr != ${pods} ${mark}`] },
    {
      name: 'masquerading',
      rules: [`meta mark set meta mark xor ${MASQUERADE_MARK}`, 'masquerade fully-random'],
    },
    {
      name: 'postrouting',
      hook: 'type nat hook postrouting priority srcnat',
      rules: [
        `meta mark and ${MASQUERADE_MARK} == ${MASQUERADE_MARK} goto masquerading`,
        `ct status dnat ${ip} saddr . ${ip} daddr @hairpin masquerade`,
        `${ip} saddr ${loopback} oifname != "lo" ct status dnat masquerade`,
        `${ip} saddr ${pods} ${leavesCluster} masquerade fully-random`,
      ],
    },
  ];
}

/** A packet that still has a cluster IP after NAT has no backend. */
function refusalChains(serviceCidrs: readonly string[], isShared: boolean): NftChain[] {
  const [first] = serviceCidrs;
  const refuse = { name: 'refuse', rules: ['meta l4proto tcp reject with tcp reset', 'reject'] };
  if (first === undefined) return [refuse];
  const refused = isShared ? `@${CLUSTER_IPS}` : anyOf(serviceCidrs);
  const hooks = ['forward', 'output'].map((hook) => ({
    name: `refuse_${hook}`,
    hook: `type filter hook ${hook} priority filter`,
    rules: [`${SYNTAX[familyOf(first)].ip} daddr ${refused} ct state new goto refuse`],
  }));
  return [refuse, ...hooks];
}

/**
 * Host ports at 127.0.0.1 need route_localnet, which would let neighbours and pods reach programs
 * that listen only there. This chain drops such packets before NAT.
 */
const LOCALHOST_GUARD: NftChain = {
  name: 'localhost_guard',
  hook: 'type filter hook prerouting priority raw',
  rules: ['iifname != "lo" ip daddr 127.0.0.0/8 drop'],
};

/**
 * Exempts the nodes' own ports from NAT: on all local addresses, and on the known addresses of
 * other nodes. No Service or host port can capture the traffic of mesh, API or tunnels.
 */
export function nodesFragment(
  family: IpFamily,
  { nodes }: ClusterAddresses,
  nodeName: string,
): Fragment {
  const here = new Set<string>();
  const elsewhere = new Set<string>();
  for (const { name, addresses, ports } of nodes) {
    const ips = addresses.filter((address) => familyOf(address) === family);
    for (const { protocol, port } of ports) {
      const key = `${protocol.toLowerCase()} . ${port}`;
      if (name === nodeName) here.add(key);
      else for (const ip of ips) elsewhere.add(`${ip} . ${key}`);
    }
  }
  const rule = (match: string, keys: ReadonlySet<string>, more = ''): string[] =>
    keys.size === 0 ? [] : [`${match} { ${[...keys].sort().join(', ')} } ${more}accept`];
  const rules = [
    ...rule(PORT_KEY, here, 'fib daddr type local '),
    ...rule(`${SYNTAX[family].ip} daddr . ${PORT_KEY}`, elsewhere),
  ];
  return { sets: [], chains: [{ name: NODES_CHAIN, rules }], elements: [] };
}

/**
 * The script that puts a `nodesFragment` into the table of a previous process, which has the chains
 * `present`; undefined if that table translates nothing.
 */
export function nodesScript(
  family: IpFamily,
  { chains }: Fragment,
  present: ReadonlySet<string>,
): string | undefined {
  if (!NAT_HOOKS.every((hook) => present.has(hook))) return undefined;
  const id = tableId(tableOf(family));
  const hooks = present.has(NODES_CHAIN) ? [] : NAT_HOOKS;
  return [
    `add chain ${id} ${NODES_CHAIN}`,
    `flush chain ${id} ${NODES_CHAIN}`,
    ...chains.flatMap(({ name, rules }) => rules.map((rule) => `add rule ${id} ${name} ${rule}`)),
    ...hooks.map((hook) => `insert rule ${id} ${hook} jump ${NODES_CHAIN}`),
  ].join('\n');
}
