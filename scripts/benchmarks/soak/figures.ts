/** Counts every resource that a pod could leak on its host, and compares two counts. */

import { readdir } from 'node:fs/promises';
import type { LabCluster } from '../../../src/lab/cluster.ts';

/** Counts by the name of the resource. */
export type Figures = Readonly<Record<string, number>>;

export type Compared = {
  readonly what: string;
  readonly before: number;
  readonly after: number;
  readonly allowed: number;
  readonly leaked: boolean;
};

const PROBE = new URL('./process-resources.ts', import.meta.url).pathname;

/** Growth that is tolerated, since it occurs without a leak. All other counts must not grow at all. */
const ALLOWED: Readonly<Record<string, number>> = {
  // Connections that are kept alive to Docker and to clients.
  'open files of the process': 16,
  'active handles of the process': 16,
  // The Raft log keeps up to 32 MiB of entries behind a snapshot, and the rest is for compiled
  // code. With two thousand pods, a leak of 20 KiB per pod would exceed this limit.
  'memory of the process after collection, MiB': 40,
};

/**
 * A script for the host that prints a line `<what>: <number>` for each count. $1 names the host's
 * control group.
 */
const COUNT = `
echo "containers: $(docker ps -aq | wc -l)"
echo "volumes of Docker: $(docker volume ls -q | wc -l)"
echo "layers and directories of Docker: $(ls /var/lib/docker/containers /var/lib/docker/overlay2 | wc -l)"
# Without a pipeline, whose own processes might or might not have started.
echo "processes: $(set -- /proc/[0-9]*; echo $#)"
echo "interfaces: $(ip -o link | wc -l)"
echo "routes: $(ip route show table all | grep -vc ' table local ')"
echo "firewall lines: $(nft list ruleset | wc -l)"
echo "network namespaces: $(ls /run/docker/netns | wc -l)"
echo "mounts: $(wc -l < /proc/self/mountinfo)"
echo "control groups: $(find /sys/fs/cgroup -type d -path "*$1*" | wc -l)"
echo "names of logs: $(find /var/log/containers /var/log/pods -mindepth 1 | wc -l)"
echo "pod addresses: $(find /var/lib/skein/network/ipam -type f -name '[0-9]*' | wc -l)"
echo "files of the agents: $(find /var/lib/skein -path /var/lib/skein/consensus -prune -o -type f -print | wc -l)"
`;

/** Counts on `host`, and inside its Skein process after a garbage collection. */
export async function figuresOf(lab: LabCluster, host: string): Promise<Figures> {
  const group = `skein-lab-${lab.name}-${host}`;
  const counted = numbersOf(await lab.onHost(host, ['sh', '-c', COUNT, 'sh', group]));
  return { ...counted, ...(await processFiguresOf(lab, host)) };
}

/** Counts inside the Skein process of `host`, after a garbage collection. */
export async function processFiguresOf(lab: LabCluster, host: string): Promise<Figures> {
  const pid = await lab.pid(host);
  const files = await readdir(`/proc/${pid}/fd`);
  // Open the inspector on the host's loopback. Do so every time, because a node that restarts keeps
  // its pid.
  process.kill(pid, 'SIGUSR1');
  const inside = numbersOf(await lab.onHost(host, [process.execPath, PROBE]));
  return { 'open files of the process': files.length, ...inside };
}

/** Compares two counts. Pure. */
export function compareFigures(before: Figures, after: Figures): readonly Compared[] {
  return Object.entries(after).map(([what, now]) => {
    const earlier = before[what] ?? 0;
    const allowed = ALLOWED[what] ?? 0;
    return { what, before: earlier, after: now, allowed, leaked: now - earlier > allowed };
  });
}

/**
 * Parses lines of the form `<what>: <number>`. Throws on any other line, so that a failed count is
 * not mistaken for zero.
 */
export function numbersOf(text: string): Figures {
  const figures: Record<string, number> = {};
  for (const line of text.trim().split('\n')) {
    const [, what, number] = /^(.+): (\d+)$/.exec(line) ?? [];
    if (what === undefined) throw new Error(`no count: ${line}`);
    figures[what] = Number(number);
  }
  return figures;
}
