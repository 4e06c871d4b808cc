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

const isReady = ({ status }: Listed): boolean =>
  status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') === true;
const noneReady = (objects: readonly Listed[]): boolean => !objects.some(isReady);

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

/** The zone's pods keep their 300 s of toleration, so the pods that replace them are stand-ins. */
export async function measureZoneLoss({ lab, client }: Scene, pods: number): Promise<ZoneLoss> {
  const path = `/api/v1/nodes?labelSelector=${ZONE_LABEL}%3D${ZONE}`;
  const nodes = JSON.parse(await client.send('GET', path)).items as Listed[];
  const startMs = performance.now();
  await labHollowKill(lab, [ZONE], { wholeHost: true });
  const [noticedMs] = await Promise.all([
    client.watchUntil(path, noneReady).then(() => performance.now() - startMs),
    readyPods(client, (ready) => ready < pods),
  ]);
  // Otherwise pods that have not yet been marked as not ready would count as replaced.
  for (const { metadata } of nodes) {
    await client.watchUntil(`${PODS}?fieldSelector=spec.nodeName%3D${metadata.name}`, noneReady);
  }
  await readyPods(client, (ready) => ready >= pods);
  return { nodes: nodes.length, noticedMs, replacedMs: performance.now() - startMs };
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
