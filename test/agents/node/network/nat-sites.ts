/** NAT routers between the hosts of overlay-hosts.ts and their link. There is no mesh to notice them. */

import { UNDIALABLE_ANNOTATION } from '../../../../agents/common/undialable.ts';
import type { IpFamily } from '../../../../src/lib/ip.ts';
import type { OverlayHosts } from './overlay-hosts.ts';

export type RouterKind = 'cone' | 'symmetric';

const routerOf = (name: string): string => `router-${name}`;
const numberOf = (name: string): string => name.slice(1);

/**
 * Puts hosts, whose agents do not run yet, behind one router. That takes the addresses of the first;
 * they get 192.168.77.10, .11 and so on, and fd79::10, as at every site.
 */
export async function putBehindNat(
  hosts: OverlayHosts,
  names: readonly [string, ...string[]],
  underlay: IpFamily = 'IPv4',
): Promise<void> {
  const [first] = names;
  const router = await hosts.namespaces.add(routerOf(first));
  await hosts.ip(first, `link set eth0 netns ${router}`);
  await hosts.ip(
    routerOf(first),
    'link set eth0 up',
    `addr add 10.78.0.${numberOf(first)}/24 dev eth0`,
    `addr add fd78::${numberOf(first)}/64 dev eth0 nodad`,
    `addr add fe80::${numberOf(first)}/64 dev eth0 nodad`,
    'link add lan up type bridge mcast_snooping 0',
    'addr add 192.168.77.1/24 dev lan',
    'addr add fd79::1/64 dev lan nodad',
    'addr add fe80::1/64 dev lan nodad',
  );
  const forwarding =
    'cd /proc/sys/net; echo 1 > ipv4/ip_forward; echo 1 > ipv6/conf/all/forwarding';
  await hosts.namespaces.run(routerOf(first), ['sh', '-ec', forwarding]);
  for (const [at, name] of names.entries()) {
    const own = { IPv4: `192.168.77.${10 + at}`, IPv6: `fd79::${10 + at}` };
    await hosts.ip(
      name,
      ...(name === first ? [] : ['link del eth0']),
      `link add eth0 up type veth peer name ${name} netns ${router}`,
      `addr add ${own.IPv4}/24 dev eth0`,
      `addr add ${own.IPv6}/64 dev eth0 nodad`,
      `addr add fe80::${10 + at}/64 dev eth0 nodad`,
      'route add default via 192.168.77.1',
      'route add ::/0 via fd79::1',
    );
    await hosts.ip(routerOf(first), `link set ${name} master lan up`);
    hosts.advertise(name, [own[underlay]]);
    hosts.annotate(name, { [UNDIALABLE_ANNOTATION]: 'n1' });
  }
  await setRouterKind(hosts, first, 'cone');
}

/** Changes the router of the site whose first host is `name`. Its mappings are lost. */
export async function setRouterKind(
  hosts: OverlayHosts,
  name: string,
  kind: RouterKind,
): Promise<void> {
  const rules = `flush ruleset
table inet router {
  chain outbound {
    type nat hook postrouting priority srcnat;
    oifname "eth0" masquerade ${kind === 'symmetric' ? 'fully-random' : ''}
  }
  chain to_router {
    type filter hook input priority filter;
    iifname "eth0" meta l4proto { tcp, udp } drop
  }
}
`;
  await hosts.namespaces.run(routerOf(name), ['nft', '-f', '-'], rules);
  await hosts.namespaces.run(routerOf(name), ['conntrack', '-F']);
}

/** Gives that router another outer IPv4 address, in 10.78.0.0/24. Its mappings are lost. */
export async function readdressRouter(
  hosts: OverlayHosts,
  name: string,
  address: string,
): Promise<void> {
  await hosts.namespaces.run(routerOf(name), ['ip', '-4', 'addr', 'flush', 'dev', 'eth0']);
  await hosts.ip(routerOf(name), `addr add ${address}/24 dev eth0`);
}

/** Waits until each of two hosts has the path `wanted` to the other: `direct`, `none` or a relay. */
export function hasPath(hosts: OverlayHosts, [a, b]: readonly [string, string], wanted: string) {
  const pathOf = async (from: string, to: string) => {
    const path = (await hosts.paths(from)).find(({ node }) => node === to);
    return path?.transport === 'wireguard' ? (path.via ?? 'direct') : path?.transport;
  };
  return hosts.until(
    `the path ${wanted} between ${a} and ${b}`,
    async () => (await pathOf(a, b)) === wanted && (await pathOf(b, a)) === wanted,
  );
}
