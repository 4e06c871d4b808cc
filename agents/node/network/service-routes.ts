/**
 * Routes of last resort to the Service ranges. The kernel looks for a route before nftables can
 * translate a cluster IP, so a host without a default route could not even send the first packet.
 *
 * They are in the table `default`, which the kernel consults after `main`: they hide no network of
 * the site, and change nothing on a host that has a default route.
 *
 * They lack our protocol number. A kernel without policy routing keeps them in `main`, where
 * `applyNetwork` would delete them as stale, and each deletion would start the next reconcile.
 */

import { ofFamily } from '../../../src/lib/ip.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { batch, DEVICE_PREFIX, ROUTE_PROTOCOL, show } from './links.ts';

type Link = { readonly ifindex: number; readonly ifname?: string };

/** IPv4 has such a rule from the start, IPv6 does not. */
const RULE_PRIORITY = '32767';
const RULE = ['priority', RULE_PRIORITY, 'protocol', ROUTE_PROTOCOL];

/**
 * Routes the ranges over each tunnel device, so that clients get the tunnel address as their source
 * and a rotation of WireGuard's devices leaves no gap. Idempotent. Rejects with command-failed.
 */
export async function applyServiceRoutes(serviceCidrs: readonly string[]): Promise<void> {
  const links = await show<Link>('ip', ['link', 'show', 'up']);
  const lines = links
    .filter(({ ifname }) => ifname?.startsWith(DEVICE_PREFIX))
    .flatMap(({ ifname, ifindex }) =>
      serviceCidrs.map(
        (cidr) => `route replace ${cidr} dev ${ifname} table default metric ${ifindex}`,
      ),
    );
  await batch('ip', lines);
  const ipv6 = ofFamily(serviceCidrs, 'IPv6');
  if (ipv6 === undefined || (await hasRule()) !== false) return;
  await runCommand('ip', ['-6', 'rule', 'add', ...RULE, 'to', ipv6, 'lookup', 'default']);
}

/** Removes the IPv6 rule; the routes go with their devices. Idempotent. */
export async function removeServiceRoutes(): Promise<void> {
  if (await hasRule()) await runCommand('ip', ['-6', 'rule', 'del', ...RULE]);
}

/** Undefined on a kernel without IPv6 rules, which keeps the routes of all tables in `main`. */
async function hasRule(): Promise<boolean | undefined> {
  type Rule = { readonly protocol?: string };
  const listing = show<Rule>('ip', ['-6', '-N', 'rule', 'show', 'priority', RULE_PRIORITY]);
  const rules = await listing.catch(() => undefined);
  return rules?.some(({ protocol }) => protocol === ROUTE_PROTOCOL);
}
