/** The part of the policy table that depends on no policy or pod: hooks, maps and guards. Pure. */

import { PROBE_MARK } from '../../../src/contracts/cluster-addresses.ts';
import { familyOf, type IpFamily } from '../../../src/lib/ip.ts';
import { anyOf, type Fragment, type NftChain, type NftSet } from '../common/nftables/table.ts';
import { RESOLVER_PORT } from '../common/resolver-address.ts';
import { RESOLVER } from './endpoint.ts';
import { DIRECTIONS, type Direction } from './policy.ts';

/** By family: the keyword of its header, the type of its addresses, the suffix of its sets. */
export const SYNTAX = {
  IPv4: { ip: 'ip', type: 'ipv4_addr', suffix: '4' },
  IPv6: { ip: 'ip6', type: 'ipv6_addr', suffix: '6' },
} as const;

/**
 * Accepts IPv6 neighbour discovery. It requires hop limit 255, which no forwarded packet has, so it
 * opens no path between pods.
 */
export const NEIGHBOUR_DISCOVERY = 'icmpv6 type 135-136 ip6 hoplimit 255 accept';

/**
 * The DSCP value that marks the SYN of an ingress proxy between nodes. It is from the pool for
 * local use (RFC 2474, section 6).
 */
export const PROXY_DSCP = '0x07';

const SETS: readonly NftSet[] = [
  { name: 'pod_links', definition: '{ type ifname; }' },
  { name: 'isolated_links', definition: '{ type ifname; }' },
  { name: 'proxy_user', definition: '{ type uid; }' },
  ...Object.values(SYNTAX).flatMap(({ type, suffix }) => [
    { name: `proxies${suffix}`, definition: `{ type ${type}; }` },
    { name: `self${suffix}`, definition: `{ type ${type} . ${type}; }` },
    { name: `dns${suffix}`, definition: `{ type ${type} . inet_proto; }` },
    ...DIRECTIONS.map((to) => ({ name: to + suffix, definition: `{ type ${type} : verdict; }` })),
  ]),
];

/**
 * Each direction has a base chain of its own: `accept` ends only that one, so a packet between local
 * pods passes both. Both families are always there, since pods have IPv6 link-local addresses.
 */
export function baseFragment(podCidrs: readonly string[], tunnelPort: number): Fragment {
  // The packet inside a VXLAN packet may have any source address, so pods must not reach a node's
  // tunnel: neither at the node's address, nor at those that it has in its podCIDR.
  const tunnel = `udp dport ${tunnelPort}`;
  const eachFamily = (rule: (ip: string, pods: string) => string): string[] =>
    [...Map.groupBy(podCidrs, familyOf)].map(([family, cidrs]) =>
      rule(SYNTAX[family].ip, anyOf(cidrs)),
    );
  const onlySyn = ['meta l4proto != tcp accept', 'tcp flags & (syn | ack) != syn accept'];
  const unmark = eachFamily(
    (ip, pods) => `${ip} dscp ${PROXY_DSCP} ${ip} daddr ${pods} ${ip} dscp set 0`,
  );
  const chains: NftChain[] = [
    hooked('source_check', 'prerouting priority raw', [
      'iifname != @pod_links accept',
      'ip6 saddr :: icmpv6 type nd-neighbor-solicit accept',
      'fib saddr . iif oif missing drop',
    ]),
    hooked('forward_egress', 'forward priority -2', [
      `${tunnel} ct direction reply accept`,
      ...eachFamily((ip, pods) => `${tunnel} iifname @pod_links ${ip} daddr != ${pods} drop`),
      ...unlessEstablished('check_egress'),
    ]),
    hooked('forward_ingress', 'forward priority -1', unlessEstablished('check_ingress')),
    // Remove the proxy's DSCP mark from forwarded SYNs. This runs after the policy check, and
    // before a client is masqueraded to the tunnel address, which the proxy uses too.
    hooked('forward_unmark', 'forward priority 0', [...onlySyn, ...unmark]),
    hooked('output_mark', 'output priority 0', [
      ...onlySyn,
      ...unmark,
      ...['meta skuid @proxy_user', `meta mark ${PROBE_MARK}`].flatMap((sender) =>
        eachFamily((ip, pods) => `${sender} ${ip} daddr ${pods} ${ip} dscp set ${PROXY_DSCP}`),
      ),
    ]),
    hooked('input_egress', 'input priority -2', [
      `${tunnel} iifname @pod_links drop`,
      ...eachFamily((ip, pods) => `${tunnel} ${ip} saddr ${pods} drop`),
      ...unlessEstablished('check_egress'),
    ]),
    { name: 'check_ingress', rules: lookUp('ingress', 'daddr') },
    {
      name: 'check_egress',
      rules: [
        ...RESOLVER.ips.flatMap(resolverRules),
        ...lookUp('egress', 'saddr'),
        // Sources other than the pod's IPs: link-local and unspecified.
        'iifname @isolated_links drop',
      ],
    },
  ];
  return { sets: SETS, chains, elements: [] };
}

/** Matches the first packet of an ingress proxy's connection. See ingress-proxy.ts. */
export function proxyMatch(family: IpFamily): string {
  const { ip, suffix } = SYNTAX[family];
  return `${ip} saddr @proxies${suffix} ${ip} dscp ${PROXY_DSCP} tcp flags & (syn | ack) == syn`;
}

const hooked = (name: string, hook: string, rules: readonly string[]): NftChain => ({
  name,
  hook: `type filter hook ${hook}`,
  rules,
});

const unlessEstablished = (check: string): string[] => [
  // A SYN may match the conntrack entry of a pod that had this IP before.
  `tcp flags & (syn | ack) == syn goto ${check}`,
  'ct state established,related accept',
  NEIGHBOUR_DISCOVERY,
  `goto ${check}`,
];

/** A pod always reaches itself, also through a Service. */
const lookUp = (direction: Direction, field: string): string[] =>
  Object.values(SYNTAX).flatMap(({ ip, suffix }) => [
    `${ip} saddr . ${ip} daddr @self${suffix} accept`,
    `${ip} ${field} vmap @${direction}${suffix}`,
  ]);

/**
 * Lets pods reach the resolver's port if their policies allow DNS. Other ports of the resolver's
 * address stay closed to isolated pods, because the node's programs that bind all addresses listen
 * there too.
 */
function resolverRules(address: string): string[] {
  const { ip, suffix } = SYNTAX[familyOf(address)];
  const allowed = `th dport ${RESOLVER_PORT} ${ip} saddr . meta l4proto @dns${suffix}`;
  return [
    `${ip} daddr ${address} ${allowed} accept`,
    `${ip} daddr ${address} iifname @isolated_links drop`,
  ];
}
