/** The nftables rules of an encrypted pod network. Pure. */

import { cidrAddress, cidrContains, familyOf, ofFamily } from '../../../../src/lib/ip.ts';
import { anyOf, type Fragment, type NftChain, type NftTable } from '../../common/nftables/table.ts';
import { type EncryptionMode, type NetworkView, WIREGUARD_PORTS } from '../encryption.ts';
import { DEVICE_PREFIX, uplinkOf } from '../links.ts';
import { WIREGUARD_PREFIX } from './decide.ts';
import { PING_CHAINS } from './nat/ping-socket.ts';

export const GUARD_TABLE: NftTable = { family: 'inet', name: 'skein-wireguard' };

/** The service proxy sets it on packets that need source NAT, as kube-proxy does. */
const MASQUERADE_MARK = '0x4000';
const ENCRYPTED = `"${WIREGUARD_PREFIX}*"`;

const PORTS = anyOf(WIREGUARD_PORTS.map(String));

/**
 * Clamps the TCP MSS to the route's MTU. A relayed path has a smaller MTU than the pods, and
 * clients outside the cluster may not receive ICMP.
 */
const SEGMENT_SIZE: NftChain = {
  name: 'segment-size',
  hook: 'type filter hook forward priority mangle',
  rules: [`oifname ${ENCRYPTED} tcp flags syn tcp option maxseg size set rt mtu`],
};

const headerOf = (cidr: string): string => (familyOf(cidr) === 'IPv4' ? 'ip' : 'ip6');

/**
 * Returns why mode `required` is refused; undefined if it is not. The rules would drop every packet
 * to an address of the node in a pod range, also after the process has ended.
 */
export function whyCutOff(
  addresses: readonly string[],
  podRanges: readonly string[],
): string | undefined {
  for (const address of addresses) {
    const cidr = podRanges.find((one) => cidrContains(one, address));
    if (cidr === undefined) continue;
    return `--pod-network-encryption: required would cut this machine off, since its address ${address} lies in the pod range ${cidr}; use preferred, or an address outside that range`;
  }
  return undefined;
}

/** Source NAT into the tunnels, the rules for NAT, and in mode `required` those that drop plaintext. */
export function guardRules(
  { self, interfaces, uplink, podRanges, undialable }: NetworkView,
  mode: EncryptionMode,
): Fragment {
  const isRemotePod = (cidr: string, side: 'saddr' | 'daddr'): string => {
    const field = `${headerOf(cidr)} ${side}`;
    const own = ofFamily(self.podCidrs, familyOf(cidr));
    return own ? `${field} ${cidr} ${field} != ${own}` : `${field} ${cidr}`;
  };
  const uplinks = new Set(self.addresses.flatMap((one) => uplinkOf(interfaces, one)?.ifname ?? []));
  if (uplink.name) uplinks.add(uplink.name);
  uplinks.delete('lo');
  const incoming = {
    name: 'plaintext-in',
    // Before destination NAT, so that node ports and replies to masqueraded connections pass.
    hook: 'type filter hook prerouting priority raw',
    rules: podRanges.flatMap((cidr) => [
      `${isRemotePod(cidr, 'saddr')} iifname != ${ENCRYPTED} counter drop`,
      ...[...uplinks].map(
        (name) => `iifname "${name}" ${headerOf(cidr)} daddr ${cidr} counter drop`,
      ),
    ]),
  };
  const outgoing = {
    name: 'plaintext-out',
    hook: 'type filter hook postrouting priority filter',
    rules: podRanges.map(
      (cidr) => `${isRemotePod(cidr, 'daddr')} oifname != ${ENCRYPTED} counter drop`,
    ),
  };
  const hasNat = undialable.size > 0;
  // Exempt the WireGuard packets that this node relays from source NAT: the receiver's device sends
  // its answers to the packet's source.
  const relayed = (hasNat ? podRanges : []).map(
    (cidr) =>
      `${isRemotePod(cidr, 'saddr')} ${isRemotePod(cidr, 'daddr')} udp sport ${PORTS} udp dport ${PORTS} accept`,
  );
  const nat = {
    name: 'tunnel-source',
    hook: 'type nat hook postrouting priority srcnat - 1',
    rules: [...relayed, ...self.podCidrs.flatMap(sourceNatRules)],
  };
  const chains = [
    nat,
    ...(hasNat ? [...PING_CHAINS, SEGMENT_SIZE] : []),
    ...(mode === 'required' ? [incoming, outgoing] : []),
  ];
  return { sets: [], elements: [], chains };
}

/**
 * Source NAT for packets that enter a tunnel, since peers accept only sources in this node's
 * podCIDR. These rules also preempt the service proxy's `masquerade`, because the kernel drops
 * masqueraded connections when a key rotation moves them to another device.
 */
function sourceNatRules(podCidr: string): readonly string[] {
  const header = headerOf(podCidr);
  const tunnelled = `oifname "${DEVICE_PREFIX}*" ${header} saddr`;
  const unmark = `meta mark set meta mark and 0x${(~Number(MASQUERADE_MARK) >>> 0).toString(16)}`;
  const snat = `${unmark} snat ${header} to ${cidrAddress(podCidr)} fully-random`;
  return [
    `${tunnelled} != ${podCidr} ${snat}`,
    `${tunnelled} ${podCidr} meta mark and ${MASQUERADE_MARK} != 0 ${snat}`,
  ];
}
