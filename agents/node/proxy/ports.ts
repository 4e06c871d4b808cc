/** The proxy's interfaces to the kernel. */

import type { IpFamily } from '../../../src/lib/ip.ts';
import type { Conntrack } from '../common/conntrack.ts';
import type { Firewall } from '../common/firewall/verdict.ts';
import type { Nftables } from '../common/nftables/port.ts';

export type ProxyKernel = {
  readonly nftables: Nftables;
  readonly flows: Conntrack;
  /** Default: the machine has none. */
  readonly legacy?: (family: IpFamily) => LegacyFirewall;
  /** Reads the rules of other programs. Default: there are none. */
  readonly firewalls?: (family: IpFamily) => Promise<Firewall[]>;
  readonly localAddresses: () => ReadonlySet<string>;
  readonly hasSctp: () => boolean;
  /** Enables route_localnet for host ports; called once the rules are in place. */
  readonly routeLocalhost: () => Promise<void>;
};

/** The kernel's older packet filter (iptables-legacy). */
export interface LegacyFirewall {
  /** The output of `iptables -S`; undefined if it is not in use. */
  list(): Promise<string | undefined>;
  /** Makes the rules with `comment` in DOCKER-USER accept packets from and to exactly these CIDRs. */
  admit(cidrs: readonly string[], comment: string): Promise<void>;
}
