/** This machine's kernel, as the proxy uses it. */

import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { networkInterfaces, release } from 'node:os';
import type { Clock } from '../../../src/lib/clock.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import { kernelConntrack } from '../common/conntrack.ts';
import { readFirewalls } from '../common/firewall/read.ts';
import { openNftables } from '../common/nftables/libnftables.ts';
import { legacyFirewall } from './legacy-firewall.ts';
import type { ProxyKernel } from './ports.ts';

const ROUTE_LOCALNET = '/proc/sys/net/ipv4/conf/all/route_localnet';

/** Throws prerequisite-missing without libnftables. */
export function openProxyKernel({
  log,
  clock,
}: {
  readonly log: Logger;
  readonly clock: Clock;
}): ProxyKernel {
  const nftables = openNftables();
  return {
    nftables,
    flows: kernelConntrack(log.child({ agent: 'proxy' }), clock),
    legacy: legacyFirewall,
    firewalls: (family) => readFirewalls(nftables, family),
    localAddresses,
    hasSctp: kernelHasSctp,
    routeLocalhost: () => routeLocalhost(true),
  };
}

/**
 * Sets route_localnet, which host ports at 127.0.0.1 need. Enable it only while the chain
 * `localhost_guard` is in place. Rejects if /proc/sys is read-only.
 */
export async function routeLocalhost(allowed: boolean): Promise<void> {
  await writeFile(ROUTE_LOCALNET, allowed ? '1' : '0');
}

/**
 * True if SCTP is built in, loaded or installed as a module. Opening a socket to find out would load
 * the module, which breaks SCTP stacks in user space.
 */
function kernelHasSctp(): boolean {
  return existsSync('/proc/net/sctp') || existsSync(`/lib/modules/${release()}/kernel/net/sctp`);
}

function localAddresses(): ReadonlySet<string> {
  const interfaces = Object.values(networkInterfaces());
  return new Set(interfaces.flatMap((all = []) => all.map(({ address }) => address)));
}
