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

import { ADDRESS_BITS, familyOf } from '../../../src/lib/ip.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { batch, DEVICE_PREFIX, ROUTE_PROTOCOL, show } from './links.ts';

type Link = { readonly ifindex: number; readonly ifname?: string };

/**
 * The priority of the rule that consults the table `default`. The kernel creates such a rule for
 * IPv4, but not for IPv6.
 */
const RULE_PRIORITY = '32767';
const RULE = ['priority', RULE_PRIORITY, 'protocol', ROUTE_PROTOCOL];

/**
 * Routes the ranges over each tunnel device, so that clients get the tunnel address as their source
 * and a rotation of WireGuard's devices leaves no gap. Removes the routes of the `former` ranges
 * (default none) that are not among them. Idempotent. Rejects with command-failed.
 */
export async function applyServiceRoutes(
  serviceCidrs: readonly string[],
  former: readonly string[] = [],
): Promise<void> {
  const links = await show<Link>('ip', ['link', 'show', 'up']);
  const linesOf = (verb: string, cidrs: readonly string[]) =>
    links
      .filter(({ ifname }) => ifname?.startsWith(DEVICE_PREFIX))
      .flatMap(({ ifname, ifindex }) =>
        cidrs.map((cidr) => `route ${verb} ${cidr} dev ${ifname} table default metric ${ifindex}`),
      );
  const gone = former.filter((cidr) => !serviceCidrs.includes(cidr));
  // Deleting a route that no longer exists would fail, so each obsolete route is replaced first.
  await batch('ip', [...linesOf('replace', [...serviceCidrs, ...gone]), ...linesOf('del', gone)]);
  const ipv6 = serviceCidrs.filter((cidr) => familyOf(cidr) === 'IPv6');
  if (ipv6.length > 0) await applyRules(ipv6);
}

/** Removes the IPv6 rules; the routes go with their devices. Idempotent. */
export function removeServiceRoutes(): Promise<void> {
  return applyRules([]);
}

async function applyRules(wanted: readonly string[]): Promise<void> {
  const present = await readRules();
  if (present === undefined) return;
  const change = (verb: string, cidr: string) =>
    runCommand('ip', ['-6', 'rule', verb, ...RULE, 'to', cidr, 'lookup', 'default']);
  for (const cidr of wanted) if (!present.includes(cidr)) await change('add', cidr);
  for (const cidr of present) if (!wanted.includes(cidr)) await change('del', cidr);
}

/** The ranges of our rules. Undefined on a kernel without IPv6 rules, which keeps all routes in `main`. */
async function readRules(): Promise<string[] | undefined> {
  type Rule = { readonly protocol?: string; readonly dst?: string; readonly dstlen?: number };
  const listing = show<Rule>('ip', ['-6', '-N', 'rule', 'show', 'priority', RULE_PRIORITY]);
  const rules = await listing.catch(() => undefined);
  return rules
    ?.filter(({ protocol }) => protocol === ROUTE_PROTOCOL)
    .map(({ dst, dstlen = ADDRESS_BITS.IPv6 }) => `${dst}/${dstlen}`);
}
