/** The machines of the reference site, by their names in the lab. */

export const REPLICAS = ['node1', 'node2'] as const;
export const HUB = 'node3';
/** Untrusted, and behind NAT. */
export const WORKER = 'node4';
/** The other nodes run Docker. As a replica it has the most to do: it leads, and holds volumes. */
export const ON_CONTAINERD = REPLICAS[1];
export const WITNESS = 'witness';

/** The site's Nodes. */
export const NODES = [...REPLICAS, WORKER] as const;
export const MACHINES = [WITNESS, HUB, ...NODES] as const;

/** The site's name at the hub. */
export const SITE_NAME = 'shop-1';

/** For `labUp`. Each host has a data disk of its own, which can be filled. */
export const TOPOLOGY = {
  nodes: 3,
  workers: 1,
  witness: true,
  nats: [{ hosts: [WORKER] }],
  clusters: [{ name: 'hub', hosts: [HUB] }],
  diskMib: 4096,
} as const;

/** Returns a replica that is not `machine`. */
export function otherReplica(machine: string): string {
  return machine === REPLICAS[0] ? REPLICAS[1] : REPLICAS[0];
}
