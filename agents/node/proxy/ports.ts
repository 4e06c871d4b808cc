/** The proxy's interfaces to the kernel. */

import type { IpFamily } from '../../../src/lib/ip.ts';
import type { Conntrack, Flow, FlowEnd } from '../common/conntrack.ts';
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
  /** Raises conntrack's timeout for half-closed connections. Rejects if /proc/sys is read-only. */
  readonly keepHalfClosed: () => Promise<void>;
  /** Makes the clients of stale TCP flows connect anew. Resolves with the number of connections. */
  readonly resetConnections: (isStale: (flow: Flow) => boolean) => Promise<number>;
  /** Resolves with true if a host accepts or refuses a connection. Never rejects; has a deadline. */
  readonly answers: (address: string, port: number) => Promise<boolean>;
  /** Starts the guard of this node's API, which listens at `own`. Throws if it cannot be started. */
  readonly guardApi: (own: FlowEnd) => ApiGuard;
};

/**
 * A program beside the node's process. When the process dies, or sends no heartbeat for 4 s, the
 * guard deletes OWN_API_TABLE, resets the API's connections, and ends.
 */
export interface ApiGuard {
  beat(): void;
  /** Ends the guard without its action. */
  dismiss(): void;
  readonly ended: Promise<unknown>;
}

/** The kernel's older packet filter (iptables-legacy). */
export interface LegacyFirewall {
  /** The output of `iptables -S`; undefined if it is not in use. */
  list(): Promise<string | undefined>;
  /** Makes the rules with `comment` in DOCKER-USER accept packets from and to exactly these CIDRs. */
  admit(cidrs: readonly string[], comment: string): Promise<void>;
}
