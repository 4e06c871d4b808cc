/** Reads the host's listening sockets and its neighbours with iproute2. */

import { networkInterfaces } from 'node:os';
import { sleep } from '../../../src/lib/async.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { unmappedIp } from '../../../src/lib/ip.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { portKey } from '../../common/load-balancers.ts';
import { hostAddresses } from '../common/host-addresses.ts';
import { deviceFor } from './plan.ts';

type Neighbour = { readonly dst: string; readonly lladdr?: string };

/**
 * How long to wait for ARP or NDP replies. The kernel sends a request at once, and another after a
 * second.
 */
const ANSWER_WAIT_MS = 1300;
const WILDCARDS = ['*', '0.0.0.0', '::'];

/** The TCP and UDP ports (`portKey`) on which a program listens at one of these addresses. */
export async function listeningPorts(addresses: readonly string[]): Promise<ReadonlySet<string>> {
  const ports = new Set<string>();
  for (const line of (await runCommand('ss', ['-Hlntu'])).split('\n')) {
    const [protocol = '', , , , local = ''] = line.split(/\s+/);
    const [, host = '', device, port] = /^\[?(.*?)\]?(?:%(.+))?:(\d+)$/.exec(local) ?? [];
    if (device === 'lo' || !(WILDCARDS.includes(host) || addresses.includes(unmappedIp(host))))
      continue;
    ports.add(portKey({ protocol: protocol.toUpperCase(), port: Number(port) }));
  }
  return ports;
}

/**
 * Returns the `addresses` for which another machine answers ARP or NDP now. Rejects if `ip` fails.
 */
export async function answeredByOthers(
  addresses: readonly string[],
  nodeAddresses: readonly string[],
  clock: Clock,
): Promise<readonly string[]> {
  const host = addresses.length > 0 ? await hostAddresses() : [];
  const commands = addresses.flatMap((address) => {
    const device = deviceFor(address, host, nodeAddresses);
    const replace = `neighbour replace ${address} dev ${device}`;
    // The first command clears a cached answer, and the second makes the kernel send a request.
    return device === undefined ? [] : [`${replace} nud none\n`, `${replace} nud none use\n`];
  });
  if (commands.length === 0) return [];
  await runCommand('ip', ['-batch', '-'], { input: commands.join('') });
  await sleep(ANSWER_WAIT_MS, clock);
  const shown = await runCommand('ip', ['-json', 'neighbour', 'show', 'nud', 'reachable']);
  // Ignore answers with one of our own MAC addresses: an access point may answer on behalf of this
  // host.
  const own = Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ mac }) => mac));
  const others = (JSON.parse(shown) as Neighbour[]).filter(
    ({ lladdr = '' }) => !own.includes(lladdr),
  );
  return addresses.filter((address) => others.some(({ dst }) => dst === address));
}
