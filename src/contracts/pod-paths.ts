/** How the pods of one node reach those of another: found by the network agent, shown by diagnostics. */

export type PodPath = {
  /** The other node. */
  readonly node: string;
  /** `none`: no way is known. Only paths through NAT are measured; the others are as configured. */
  readonly transport: 'vxlan' | 'routed' | 'wireguard' | 'none';
  /** The name of the node that relays. */
  readonly via?: string;
  /** Where a direct path leads: an address, with a port for WireGuard. */
  readonly endpoint?: string;
  /** Why the path is relayed, or why there is none. */
  readonly reason?: string;
  readonly roundTripMs?: number;
  /** The largest packet of a pod that a path through NAT carries unfragmented. */
  readonly mtu?: number;
};
