/** Reads the host's addresses with iproute2. */

import { runCommand } from '../../../src/lib/linux/command.ts';

/** An address on a device of the host; `cidr` is the address with its prefix length. */
export type HostAddress = {
  readonly device: string;
  readonly address: string;
  readonly cidr: string;
};

type Link = {
  readonly ifname: string;
  readonly addr_info?: readonly { readonly local: string; readonly prefixlen: number }[];
};

/** All addresses; unlike os.networkInterfaces, also those of devices without a carrier. */
export async function hostAddresses(): Promise<HostAddress[]> {
  const links: Link[] = JSON.parse(await runCommand('ip', ['-json', 'address', 'show']));
  return links.flatMap(({ ifname, addr_info = [] }) =>
    addr_info.map(({ local, prefixlen }) => ({
      device: ifname,
      address: local,
      cidr: `${local}/${prefixlen}`,
    })),
  );
}
