/** How much memory a node keeps for what Docker spends on each pod, outside the pod's cgroup. Pure. */

const MIB = 1024 * 1024;
/** The shims of a sandbox and one container, and their share of dockerd and containerd. */
const POD_MIB = 9;
/** What the default reserves leave to Skein, Docker and the system on an empty node. */
const EMPTY_NODE_MIB = 300;
/** Even small pods use three times what Docker needs for them, so memory ends before `podsMax`. */
const SHARE_MAX = 1 / 4;

/** Bytes for as many pods as the node may run, or as its memory has room for. */
export function runtimeReserveBytes(memoryBytes: number, podsMax: number): number {
  const roomMib = Math.max(0, memoryBytes / MIB - EMPTY_NODE_MIB);
  const pods = Math.min(podsMax, Math.floor((roomMib * SHARE_MAX) / POD_MIB));
  return pods * POD_MIB * MIB;
}
