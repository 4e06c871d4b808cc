/** What the site's nodes hold, and how far that may grow. Pure. */

/** Counts of one node, by the name of the resource. */
export type Usage = Readonly<Record<string, number>>;

/**
 * A script for a node, which prints a line `<what>: <number>` for each count. A lab's host also has
 * the mounts that the machine had at its start, so only those in the node's own places count. The
 * table `skein-api` has a fixed size, and comes and goes with the fitness of the node's API. The
 * table `skein-lost` exists only for a minute after the loss of another machine.
 */
export const COUNT_SCRIPT = `
echo "mounts: $(cut -d ' ' -f 5 /proc/self/mountinfo | grep -v ^/run/netns | grep -cE '^/(run|var/lib/(skein|docker|containerd|kubelet))/')"
echo "firewall rules: $(nft --handle list ruleset | sed -E '/^table \\w+ skein-(api|lost) /,/^}/d' | grep -c '# handle')"
echo "interfaces: $(ip -o link | wc -l)"
echo "pod addresses: $(find /var/lib/skein/network/ipam -type f -name '[0-9]*' | wc -l)"
echo "disk use, MiB: $(du -xsmc /var/lib/skein /var/lib/docker /var/lib/containerd /var/lib/kubelet | tail -n 1 | cut -f 1)"
`;

export const MEMORY = 'memory of the process after collection, MiB';

/** Tolerated growth of the sum over all nodes: pods move, so one node's count may change. */
const GROWTH_MAX: Usage = {
  // Code that is loaded on first use, and ten minutes of history for watches.
  [MEMORY]: 60,
  // Connections that are kept alive to the runtime and to clients.
  'open files of the process': 32,
  // The Raft log grows to its next snapshot, in segments of 16 MiB.
  'disk use, MiB': 200,
  mounts: 0,
  'loop devices': 0,
  'firewall rules': 0,
  interfaces: 0,
  'pod addresses': 0,
};

/**
 * Returns the baseline with which the nodes are compared. The first `replicas` nodes all get the
 * leader's memory, since any of them may lead later, and then loads the code of the controllers.
 */
export function baselineOf(nodes: readonly Usage[], replicas: number): Usage[] {
  const ofLeader = Math.max(...countsOf(nodes.slice(0, replicas), MEMORY));
  return nodes.map((node, at) => (at < replicas ? { ...node, [MEMORY]: ofLeader } : node));
}

/** Describes each resource that has grown too far, or was not counted. */
export function leaksBetween(before: readonly Usage[], after: readonly Usage[]): string[] {
  return Object.entries(GROWTH_MAX).flatMap(([what, growthMax]) => {
    const [then, now] = [countsOf(before, what), countsOf(after, what)];
    if (!isCounted(what, then) || !isCounted(what, now)) return `${what}: a count has failed`;
    if (sum(now) - sum(then) <= growthMax) return [];
    return `${what}: from ${then.join(' + ')} to ${now.join(' + ')}`;
  });
}

/** A command that fails counts none. Each node has some of each, but only one mounts a loop device. */
const isCounted = (what: string, counts: readonly number[]): boolean =>
  what === 'loop devices' ? sum(counts) > 0 : counts.every((count) => count > 0);

const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b);

const countsOf = (nodes: readonly Usage[], what: string): number[] =>
  nodes.map((node) => node[what] ?? 0);
