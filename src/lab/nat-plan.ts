/** The NAT routers of a lab as plain data, and their nftables rules. Pure. */

import { SkeinError } from '../lib/errors.ts';
import { familyOf, type IpFamily, nthAddress, ofFamily } from '../lib/ip.ts';
import type { HostPlan, LabPlan, NatKind, NatPlan, RouterPlan } from './plan.ts';

/** One router, and the hosts behind it. */
export type NatSite = {
  readonly hosts: readonly string[];
  /** Default cone. */
  readonly kind?: NatKind | undefined;
  /**
   * The last byte of the router's outer addresses. Default: 101 for the first router, and so on.
   */
  readonly outerByte?: number | undefined;
};

/** The private subnets. They are the same behind every router, as in most homes and shops. */
const PRIVATE_CIDRS: Readonly<Record<IpFamily, string>> = {
  IPv4: '192.168.77.0/24',
  IPv6: 'fd78::/64',
};
const FIRST_OUTER_BYTE = 101;
const FIRST_PRIVATE_BYTE = 10;
/** The router's bridge to its hosts. */
export const LAN = 'lan';

/** Returns the plan with `sites`. Throws config-invalid for a host that is unknown or named twice. */
export function withNat(plan: LabPlan, sites: readonly NatSite[]): LabPlan {
  const places = new Map<string, NatPlan>();
  const inLan = (byte: number) =>
    plan.subnets.map(({ family }) => nthAddress(PRIVATE_CIDRS[family], byte));
  for (const [position, site] of sites.entries()) {
    const { kind = 'cone', outerByte = FIRST_OUTER_BYTE + position } = site;
    const router = {
      kind,
      netns: `skein-${plan.name}-nat${position + 1}`,
      port: `p-nat${position + 1}`,
      mac: `02:77:00:01:00:${position.toString(16).padStart(2, '0')}`,
      outerAddresses: plan.subnets.map(({ cidr }) => nthAddress(cidr, outerByte)),
      gateways: inLan(1),
    };
    for (const [at, name] of site.hosts.entries()) {
      if (places.has(name)) throw new SkeinError('config-invalid', `--nat: ${name} is named twice`);
      if (!plan.hosts.some((host) => host.name === name)) {
        const names = plan.hosts.map((host) => host.name).join(', ');
        throw new SkeinError('config-invalid', `--nat: the hosts are ${names}, not "${name}"`);
      }
      places.set(name, { router, privateAddresses: inLan(FIRST_PRIVATE_BYTE + at) });
    }
  }
  const hosts = plan.hosts.map((host) => {
    const nat = places.get(host.name);
    return nat ? { ...host, nat } : host;
  });
  return { ...plan, hosts };
}

/** Returns each router of a lab once. */
export function routersOf({ hosts }: LabPlan): readonly RouterPlan[] {
  return [...new Set(hosts.flatMap(({ nat }) => nat?.router ?? []))];
}

export function hostsBehind({ hosts }: LabPlan, router: RouterPlan): readonly HostPlan[] {
  return hosts.filter(({ nat }) => nat?.router.netns === router.netns);
}

/** Returns the switch's port and the MAC address with which a host's frames cross the lab's link. */
export function attachmentOf(host: HostPlan): Pick<HostPlan, 'port' | 'mac'> {
  return host.nat?.router ?? host;
}

/** Returns the `--advertise-address` of a host: its interface's, except behind 1:1 NAT. */
export function advertisedAddresses({ nat, addresses }: HostPlan): readonly string[] {
  return nat && nat.router.kind !== 'one-to-one' ? nat.privateAddresses : addresses;
}

/**
 * Returns the rules of a router. Its hosts keep their addresses on the lab's link, which the router
 * translates for the machine alone, so that kubectl reaches every host.
 */
export function natRuleset(plan: LabPlan, router: RouterPlan): string {
  const isOneToOne = router.kind === 'one-to-one';
  const uplinks = plan.subnets.map(({ uplinkAddress }) => uplinkAddress);
  const mappings = hostsBehind(plan, router).flatMap(({ addresses, nat }) =>
    addresses.map((outer, at) => ({
      outer,
      inner: nat?.privateAddresses[at],
      ip: familyOf(outer) === 'IPv4' ? 'ip' : 'ip6',
    })),
  );
  const inbound = mappings.map(({ outer, inner, ip }) => {
    const from = isOneToOne ? '' : `${ip} saddr ${ofFamily(uplinks, familyOf(outer))} `;
    return `${from}${ip} daddr ${outer} dnat ${ip} to ${inner}`;
  });
  const outbound = isOneToOne
    ? mappings.map(({ outer, inner, ip }) => `${ip} saddr ${inner} snat ${ip} to ${outer}`)
    : [router.kind === 'symmetric' ? 'masquerade fully-random' : 'masquerade'];
  // The chain `to_router` drops TCP and UDP packets for the router itself. Such a packet would get
  // a conntrack entry, which would occupy the port that a cone NAT has to keep for its host.
  return `table inet skein_nat
delete table inet skein_nat
table inet skein_nat {
  chain inbound {
    type nat hook prerouting priority dstnat;
${inbound.map((rule) => `    iifname "eth0" ${rule}`).join('\n')}
  }
  chain outbound {
    type nat hook postrouting priority srcnat;
${outbound.map((rule) => `    oifname "eth0" ${rule}`).join('\n')}
  }
  chain to_router {
    type filter hook input priority filter;
    iifname "eth0" meta l4proto { tcp, udp } drop
  }
  chain to_hosts {
    type filter hook forward priority filter;
    ct state invalid oifname "eth0" drop
    iifname "eth0" ct state != { established, related } ct status & dnat == 0 drop
  }
}
`;
}
