/** Reads the host's listening sockets with iproute2. */

import { unmappedIp } from '../../../src/lib/ip.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { portKey } from '../../common/load-balancers.ts';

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
