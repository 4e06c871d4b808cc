/** The nftables rules around pool addresses: the guard of the host's ports, and the lease. Pure. */

import { familyOf, parseIp } from '../../../src/lib/ip.ts';
import type { Fragment, NftTable } from '../common/nftables/table.ts';
import { ADVERT_MS } from './keepalived-config.ts';
import type { VirtualRouter } from './plan.ts';

export const GUARD_TABLE: NftTable = { family: 'inet', name: 'skein-announcer' };
export const LEASE_TABLE: NftTable = { family: 'netdev', name: 'skein-announcer' };

/**
 * The lease expires before any backup takes over, which takes at least three advertisement
 * intervals.
 */
const LEASE_MS = 3 * ADVERT_MS - 50;
const VRRP = 112;
const NEW = 'ct state new meta l4proto != { icmp, ipv6-icmp }';

/**
 * `answer` matches the ARP or NDP packets that tie an address to a MAC address. `claimed` is the
 * bit offset and length of the address in such a packet, and `advertised` is the same for a VRRP
 * advertisement. nft has no names for these fields.
 */
const FAMILIES = [
  {
    family: 'IPv4',
    ip: 'ip',
    type: 'ipv4_addr',
    advertised: '@nh,224,32',
    answer: 'meta protocol arp',
    claimed: '@nh,112,32',
  },
  {
    family: 'IPv6',
    ip: 'ip6',
    type: 'ipv6_addr',
    advertised: '@nh,384,128',
    answer: 'icmpv6 type nd-neighbor-advert',
    claimed: '@nh,384,128',
  },
] as const;

/**
 * A pool address is a local address of the node that owns it, so the host's listeners, node ports
 * and host ports would answer there. These rules prevent that. Before NAT, only the Services' ports
 * pass. After NAT, only connections to the API's address reach the host itself.
 */
export function guardFragment(routers: readonly VirtualRouter[]): Fragment {
  const toApi = routers
    .filter(({ isApi }) => isApi)
    .map(({ address }) => `${familyOf(address) === 'IPv4' ? 'ip' : 'ip6'} daddr ${address} accept`);
  return {
    sets: FAMILIES.flatMap(({ family, type }) => [
      { name: `addresses_${family}`, definition: `{ type ${type}; }` },
      { name: `ports_${family}`, definition: `{ type ${type} . inet_proto . inet_service; }` },
    ]),
    chains: [
      {
        name: 'before_nat',
        hook: 'type filter hook prerouting priority -110',
        rules: FAMILIES.map(
          ({ family, ip }) =>
            `${ip} daddr @addresses_${family} ${NEW} ${ip} daddr . meta l4proto . th dport != @ports_${family} drop`,
        ),
      },
      {
        name: 'to_host',
        hook: 'type filter hook input priority filter',
        rules: [
          ...toApi,
          ...FAMILIES.map(({ family, ip }) => `${ip} daddr @addresses_${family} ${NEW} reject`),
        ],
      },
    ],
    elements: routers.flatMap(({ address, ports }) => [
      { set: `addresses_${familyOf(address)}`, key: address },
      ...ports.map(({ protocol, port }) => ({
        set: `ports_${familyOf(address)}`,
        key: `${address} . ${protocol.toLowerCase()} . ${port}`,
      })),
    ]),
  };
}

/**
 * A keepalived that is frozen or killed leaves its addresses on the device while another node takes
 * them. Therefore each outgoing advertisement renews a lease in the kernel, and ARP and NDP
 * answers for an address without one are dropped.
 */
export function leaseFragment(routers: readonly VirtualRouter[]): Fragment {
  const rules = FAMILIES.flatMap(({ family, ip, advertised, answer, claimed }) => {
    const numbers = routers
      .filter(({ address }) => familyOf(address) === family)
      .map(({ address }) => `0x${parseIp(address)?.toString(16)}`);
    if (numbers.length === 0) return [];
    return [
      `meta protocol ${ip} meta l4proto ${VRRP} update @leases_${family} { ${advertised} }`,
      `${answer} ${claimed} { ${numbers.sort().join(', ')} } ${claimed} != @leases_${family} drop`,
    ];
  });
  return {
    sets: FAMILIES.map(({ family, claimed }) => ({
      name: `leases_${family}`,
      definition: `{ typeof ${claimed}; flags dynamic,timeout; timeout ${LEASE_MS}ms; size 65535; }`,
    })),
    chains: [...new Set(routers.map(({ device }) => device))].map((device) => ({
      name: `egress_${device}`,
      hook: `type filter hook egress device "${device}" priority filter`,
      rules,
    })),
    elements: [],
  };
}
