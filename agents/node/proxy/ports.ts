/** The proxy's interfaces to the kernel. */

/** The kernel's older packet filter (iptables-legacy). */
export interface LegacyFirewall {
  /** The state of its FORWARD chain; undefined if it is not in use. */
  forward(): Promise<{ readonly drops: boolean; readonly dockerUser: boolean } | undefined>;
  /** Accepts packets from and to the CIDR in DOCKER-USER. Idempotent. */
  admit(clusterCidr: string, comment: string): Promise<void>;
  /** Removes the rules of `admit`. */
  withdraw(clusterCidr: string, comment: string): Promise<void>;
}
