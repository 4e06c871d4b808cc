/**
 * The connections that lead to a lost machine, and the rules that answer them in its place. See
 * "Lost machines" in the README. Pure.
 */

import { BlockList } from 'node:net';
import { PROBE_MARK } from '../../../src/contracts/cluster-addresses.ts';
import { familyOf, formatRange, type IpFamily, parseRange } from '../../../src/lib/ip.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';
import { addressesOfNode } from '../../common/node-addresses.ts';
import { isUntrusted } from '../../common/node-role.ts';
import { addressesInPodNetwork, isUndialable } from '../../common/undialable.ts';
import type { Flow } from '../common/conntrack.ts';
import { addressOf } from '../common/endpoints.ts';
import { deleteTableScript } from '../common/nftables/script.ts';
import { anyOf, type NftTable, tableId } from '../common/nftables/table.ts';
import { SYNTAX } from './ruleset.ts';

/** The addresses of lost machines, in both families. */
export type LostAddresses = {
  /** CIDRs of their pods. */
  readonly pods: readonly string[];
  /** Their addresses in the pod network, where Skein and the ingress proxy listen. */
  readonly tunnels: readonly string[];
  /** Their own addresses, which pods with `hostNetwork` have too. */
  readonly hosts: readonly string[];
  /**
   * With a user's CNI plugin: their podCIDRs, and the IPs that pods on other nodes are known to have.
   * A worker knows too few pods, so the host's open connections to the rest are reset too.
   */
  readonly presumed?: { readonly cidrs: readonly string[]; readonly except: ReadonlySet<string> };
};

/** The rules end by themselves after this time, so that those of a dead process refuse nothing. */
const LEASE_SECONDS = 10;
const FAMILIES = ['IPv4', 'IPv6'] as const;
/**
 * All come after DNAT. An open connection is reset before NetworkPolicies see its packet, since they
 * no longer allow a pod that has been deleted. A new one is refused only if they allow it.
 */
const HOOKS = [
  { name: 'open', hook: 'forward priority -5', match: 'ct state new tcp flags & syn == 0' },
  { name: 'forward', hook: 'forward priority 5', match: 'ct state new' },
  { name: 'output', hook: 'output priority 5', match: 'ct state new' },
];

/** The addresses of `nodes`, whose pods have the CIDRs `pods`. Malformed ones are left out. */
export function lostAddressesOf(nodes: readonly Node[], pods: readonly string[]): LostAddresses {
  return {
    pods: pods.flatMap((cidr) => parseRange(cidr) ?? []).map(formatRange),
    tunnels: wellFormed(nodes.flatMap(addressesInPodNetwork)),
    // The address of a node behind NAT may belong to another machine on this node's network, and an
    // untrusted worker may report any address.
    hosts: wellFormed(
      nodes.filter((node) => !isUndialable(node) && !isUntrusted(node)).flatMap(addressesOfNode),
    ),
  };
}

/**
 * Returns the test for a flow that a lost machine would have to answer. `podCidrs` are the ranges of
 * all pods, and `own` the host's addresses. The host's direct connections to the machine itself, such
 * as those of the mesh, of volumes or of SSH, are not included: they have timeouts of their own.
 */
export function strandedAt(
  lost: LostAddresses,
  podCidrs: readonly string[],
  own: ReadonlySet<string>,
): (flow: Flow) => boolean {
  const [isLostPod, isPod] = [inRanges(lost.pods), inRanges(podCidrs)];
  const [tunnels, hosts] = [new Set(lost.tunnels), new Set(lost.hosts)];
  const isPresumed = inRanges(lost.presumed?.cidrs ?? []);
  return ({ from, to, replyFrom: { ip, port } }) => {
    const isTranslated = ip !== to.ip || port !== to.port;
    if (tunnels.has(ip)) return isTranslated;
    if (hosts.has(ip)) return isTranslated || isPod(from.ip);
    return isLostPod(ip) || (own.has(from.ip) && isPresumed(ip) && !lost.presumed?.except.has(ip));
  };
}

/**
 * The script that replaces the table `skein-lost` of each family in `podCidrs`. The table answers
 * the first packet of each flow that `strandedAt` selects with a reset.
 */
export function refusalScript(lost: LostAddresses, podCidrs: readonly string[]): string {
  const tables = [...Map.groupBy(podCidrs, familyOf)].flatMap(([family, allPods]) => {
    const { ip } = SYNTAX[family];
    const id = tableId(lostTableOf(family));
    const to = (addresses: readonly string[], action: string): string[] => {
      const own = [...new Set(addresses)].filter((address) => familyOf(address) === family);
      return own.length > 0 ? [`${ip} daddr ${anyOf(own)} ${action}`] : [];
    };
    const reset = 'meta l4proto tcp reject with tcp reset';
    const machines = [...lost.tunnels, ...lost.hosts];
    const rules = [
      'meta l4proto != @lease return',
      // The probes of `skein why` must find what the network does.
      `meta mark ${PROBE_MARK} return`,
      ...to(machines, `ct status dnat ${reset}`),
      ...to(lost.hosts, `${ip} saddr ${anyOf(allPods)} ${reset}`),
      ...to(machines, 'return'),
      ...to(lost.pods, reset),
      // New connections pass, since a pod on another node may have such an address.
      ...to(lost.presumed?.cidrs ?? [], `tcp flags & syn == 0 ${reset}`),
    ];
    return [
      deleteTableScript(lostTableOf(family)),
      `add table ${id}`,
      `add set ${id} lease { type inet_proto; flags timeout; }`,
      `add element ${id} lease { tcp timeout ${LEASE_SECONDS}s }`,
      `add chain ${id} lost`,
      ...rules.map((rule) => `add rule ${id} lost ${rule}`),
      ...HOOKS.flatMap(({ name, hook, match }) => [
        `add chain ${id} ${name} { type filter hook ${hook}; }`,
        `add rule ${id} ${name} ${match} jump lost`,
      ]),
    ];
  });
  return tables.join('\n');
}

/** The script that deletes the tables of `refusalScript`, if they exist. */
export const endRefusalScript = (families: readonly IpFamily[]): string =>
  families.map((family) => deleteTableScript(lostTableOf(family))).join('\n');

const lostTableOf = (family: IpFamily): NftTable => ({
  family: SYNTAX[family].ip,
  name: 'skein-lost',
});

const wellFormed = (texts: readonly string[]): string[] =>
  FAMILIES.flatMap((family) => texts.flatMap((text) => addressOf(family, text) ?? []));

function inRanges(cidrs: readonly string[]): (ip: string) => boolean {
  const typeOf = (ip: string) => (familyOf(ip) === 'IPv4' ? 'ipv4' : 'ipv6');
  const ranges = new BlockList();
  for (const [ip = '', bits] of cidrs.map((cidr) => cidr.split('/'))) {
    ranges.addSubnet(ip, Number(bits), typeOf(ip));
  }
  return (ip) => ranges.check(ip, typeOf(ip));
}
