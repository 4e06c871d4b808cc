/**
 * Redirects port 53 of the resolver's addresses and of the Service kube-dns to this node's
 * resolver.
 */

import { networkInterfaces } from 'node:os';
import { familyOf, hostCidr, joinHostPort, ofFamily } from '../../../src/lib/ip.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import type { Nftables } from '../common/nftables/port.ts';
import { deleteTableScript } from '../common/nftables/script.ts';
import type { Fragment, NftTable } from '../common/nftables/table.ts';
import { RESOLVER_ADDRESSES, RESOLVER_PORT } from '../common/resolver-address.ts';

export const DNS_TABLE: NftTable = { family: 'inet', name: 'skein-dns' };

const protocolOf = (address: string): string => (familyOf(address) === 'IPv4' ? 'ip' : 'ip6');

/** The table's content. Its hooks precede the service proxy's, for which kube-dns has no endpoints. */
export function redirectRules(
  addresses: readonly string[],
  clusterIps: readonly string[],
): Fragment {
  const rules = [...addresses, ...clusterIps].flatMap((destination) => {
    const resolver = ofFamily(addresses, familyOf(destination));
    if (resolver === undefined) return [];
    const [ip, target] = [protocolOf(resolver), joinHostPort(resolver, RESOLVER_PORT)];
    return ['udp', 'tcp'].map(
      (l4) => `${ip} daddr ${destination} ${l4} dport 53 dnat ${ip} to ${target}`,
    );
  });
  // The host may send a query from any of its addresses, but the resolver admits only pods and the
  // resolver's own addresses. So the host's queries get the resolver's address as their source.
  const fromHost = addresses.map((address) => {
    const ip = protocolOf(address);
    return `oifname "lo" ${ip} daddr ${address} snat ${ip} to ${address}`;
  });
  return {
    sets: [],
    elements: [],
    chains: [
      { name: 'prerouting', hook: 'type nat hook prerouting priority -110', rules },
      { name: 'output', hook: 'type nat hook output priority -110', rules },
      { name: 'postrouting', hook: 'type nat hook postrouting priority 90', rules: fromHost },
    ],
  };
}

/** Adds missing addresses to the loopback device, such that they are never chosen as a source. */
export async function ensureAddresses(addresses: readonly string[]): Promise<void> {
  const present = loopbackAddresses();
  for (const address of addresses.filter((wanted) => !present.includes(wanted))) {
    const flags =
      familyOf(address) === 'IPv4' ? ['scope', 'host'] : ['nodad', 'preferred_lft', '0'];
    await runCommand('ip', ['address', 'replace', hostCidr(address), 'dev', 'lo', ...flags]);
  }
}

/** Removes table and addresses. Idempotent. */
export async function removeRedirect(nftables: Nftables): Promise<void> {
  await nftables.run(deleteTableScript(DNS_TABLE));
  for (const address of loopbackAddresses()) {
    if (address !== RESOLVER_ADDRESSES[familyOf(address)]) continue;
    await runCommand('ip', ['address', 'delete', hostCidr(address), 'dev', 'lo']);
  }
}

const loopbackAddresses = (): string[] =>
  (networkInterfaces()['lo'] ?? []).map(({ address }) => address);
