/** The faults of `scripts/bench scale`: a dead host, a lost zone, a power cut of all hollow workers. */

import { HOLLOW_KEY } from '../../../src/lab/hollow/protocol.ts';
import { labHollowKill, labHollowStart } from '../../../src/lab/index.ts';
import { ZONE_LABEL } from '../../../src/membership/members.ts';
import type { ApiClient, Listed } from '../common/api-client.ts';
import { timeOf } from '../common/limits.ts';
import type { SkeinFigures, ZoneLoss } from './figures.ts';
import { calmDown, costOf, PODS, readyPods } from './workload.ts';

export type Scene = {
  readonly lab: string;
  readonly client: ApiClient;
  /** The pids of the replicas, the leader's first. */
  readonly pids: readonly number[];
};

export const HOLLOW_NODES = `/api/v1/nodes?labelSelector=${HOLLOW_KEY}`;
const ZONE = 'zone-c';
const EMPTIED = 3;

const isReady = ({ status }: Listed): boolean =>
  status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') === true;
const isEvicting = ({ spec }: Listed): boolean =>
  spec?.taints?.some(({ effect }) => effect === 'NoExecute') === true;
const noneReady = (nodes: readonly Listed[]): boolean => !nodes.some(isReady);

/** The time from before the command that cuts the power until the Node is not Ready. */
export async function measureDeadNode({ lab, client }: Scene, name: string): Promise<number> {
  const path = `/api/v1/nodes?fieldSelector=metadata.name%3D${name}`;
  const noticedMs = await timeOf(async () => {
    await labHollowKill(lab, [name], { wholeHost: true });
    await client.watchUntil(path, noneReady);
  });
  await labHollowStart(lab, [name]);
  await client.watchUntil(path, (nodes) => nodes.every(isReady));
  return noticedMs;
}

/**
 * Follows the eviction of only the first few nodes. At Kubernetes' eviction rate, 300 nodes would
 * take 50 minutes.
 */
export async function measureZoneLoss({ lab, client }: Scene, pods: number): Promise<ZoneLoss> {
  const path = `/api/v1/nodes?labelSelector=${ZONE_LABEL}%3D${ZONE}`;
  const list = async (at: string) => JSON.parse(await client.send('GET', at)).items as Listed[];
  const podsOn = new Map<string, number>();
  for (const { metadata } of await list(path)) {
    const own = await list(`${PODS}?fieldSelector=spec.nodeName%3D${metadata.name}`);
    podsOn.set(metadata.name, own.length);
  }
  const startMs = performance.now();
  await labHollowKill(lab, [ZONE], { wholeHost: true });
  const taintedMs = new Map<string, number>();
  let noticedMs = Number.POSITIVE_INFINITY;
  await client.watchUntil(path, (nodes) => {
    const nowMs = performance.now() - startMs;
    if (noneReady(nodes)) noticedMs = Math.min(noticedMs, nowMs);
    for (const { metadata } of nodes.filter(isEvicting)) {
      if (!taintedMs.has(metadata.name)) taintedMs.set(metadata.name, nowMs);
    }
    return noneReady(nodes) && taintedMs.size >= EMPTIED;
  });
  const waiting = [...podsOn].reduce((sum, [node, n]) => sum + (taintedMs.has(node) ? 0 : n), 0);
  // Otherwise pods that have not yet been marked as not ready would count as replaced.
  for (const node of taintedMs.keys()) {
    await client.watchUntil(`${PODS}?fieldSelector=spec.nodeName%3D${node}`, (own) => !own.length);
  }
  await readyPods(client, (ready) => ready >= pods - waiting);
  const times = [...taintedMs.values()];
  return {
    nodes: podsOn.size,
    noticedMs,
    intervalMs: (Math.max(...times) - Math.min(...times)) / (times.length - 1),
    replacedMs: performance.now() - startMs,
    emptied: times.length,
  };
}

/** The times count from the moment at which all hollow workers are started again. */
export async function measurePowerCut(
  { lab, client, pids }: Scene,
  pods: number,
): Promise<Pick<SkeinFigures, 'nodesBack' | 'podsBackMs'>> {
  await labHollowKill(lab, ['all'], { wholeHost: true });
  await client.watchUntil(HOLLOW_NODES, noneReady);
  await readyPods(client, (ready) => ready === 0);
  await calmDown(pids);
  const startMs = performance.now();
  const nodesBack = await costOf(pids, async () => {
    await labHollowStart(lab, ['all']);
    await client.watchUntil(HOLLOW_NODES, (nodes) => nodes.every(isReady));
  });
  await readyPods(client, (ready) => ready === pods);
  return { nodesBack, podsBackMs: performance.now() - startMs };
}
