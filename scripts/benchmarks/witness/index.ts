/**
 * `scripts/bench witness`: how a distant witness affects a cluster of two machines, and what the
 * witness costs on its own machine.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { callControl } from '../../../src/control/client.ts';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { controlSocketOf, labDown, labUp } from '../../../src/lab/index.ts';
import { hostOf } from '../../../src/lab/plan.ts';
import { loadLab } from '../../../src/lab/state.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import { resident } from '../api/memory.ts';
import { buildProgram } from '../common/built-program.ts';
import { linkBytes } from '../common/hosts.ts';
import { atMost, limitRow, timeOf } from '../common/limits.ts';
import { median, type Row } from '../common/report.ts';
import { longestGap, mend, rolesOf, type Scene, writeProbe } from '../failover/scene.ts';

const NAME = 'benchwitness';
const WITNESS = 'witness';
/** The network delay to a distant witness, in each direction. */
const FAR_MS = 100;
const FURTHER_SITES = 2;
/**
 * By then a new cluster has made its last writes, and the witness has released its startup memory.
 */
const SETTLE_MS = 45_000;
const DAY_MS = 86_400_000;

/** Builds dist/ and measures it. */
export async function benchWitness(quick: boolean): Promise<Row[]> {
  const program = await buildProgram();
  const report = () => {};
  await labDown(NAME, report);
  try {
    const witnessFlags = ['--link=metered'];
    await labUp({ name: NAME, nodes: 2, witness: true, witnessFlags, program, report });
    const cluster = await LabCluster.open(NAME);
    const client = await ApiClient.fromKubeconfig(cluster.kubeconfig);
    const scene = { cluster, client, quick };
    try {
      const idle = await measureIdle(scene);
      const sites = await measureSites(scene);
      const latency = await measureLatency(scene);
      const near = await measurePowerCuts(scene, 0, 1500);
      return [latency, near, await measurePowerCuts(scene, FAR_MS, 3000), ...idle, sites];
    } finally {
      client.close();
    }
  } finally {
    await labDown(NAME, report);
  }
}

const residentMib = async (cluster: LabCluster) =>
  (await resident(await cluster.pid(WITNESS))).nowMib;

async function measureIdle({ cluster, quick }: Scene): Promise<Row[]> {
  await sleep(SETTLE_MS);
  const windowMs = quick ? 35_000 : 300_000;
  const pid = await cluster.pid(WITNESS);
  const before = await linkBytes(pid);
  await sleep(windowMs);
  const mbPerDay = ((((await linkBytes(pid)) - before) / windowMs) * DAY_MS) / 1e6;
  return [
    atMost('traffic of an idle site with `--link metered`, both ways', mbPerDay, 20, 'MB a day'),
    atMost('resident memory, one site', await residentMib(cluster), 90, 'MiB'),
  ];
}

/**
 * Measures the memory of each additional site. The witness joins the same cluster again, which
 * counts as a new site with its own key, links and log.
 */
async function measureSites({ cluster, quick }: Scene): Promise<Row> {
  const { plan } = await loadLab(NAME);
  const post = <T>(host: string, path: string, body: object) =>
    callControl<T>(controlSocketOf(hostOf(plan, host)), { method: 'POST', path, body });
  const before = await residentMib(cluster);
  const ids: string[] = [];
  while (ids.length < FURTHER_SITES) {
    const { token } = await post<{ token: string }>('node1', '/worker-tokens', { role: 'witness' });
    const settings = { nodeName: `further-${ids.length}`, link: 'metered' };
    ids.push((await post<{ id: string }>(WITNESS, '/sites', { token, settings })).id);
  }
  await sleep(quick ? 10_000 : SETTLE_MS);
  const eachMib = ((await residentMib(cluster)) - before) / FURTHER_SITES;
  for (const site of ids) await post(WITNESS, '/sites/leave', { site });
  return atMost('resident memory, each further site', eachMib, 10, 'MiB');
}

/**
 * Alternates between a near and a distant witness, so that changes in the machine's load affect
 * both equally.
 */
async function measureLatency({ cluster, client, quick }: Scene): Promise<Row> {
  const write = writeProbe(client, (await rolesOf(cluster)).leader);
  const [near, far]: [number[], number[]] = [[], []];
  for (let turn = 0; turn < (quick ? 4 : 12); turn++) {
    const isFar = turn % 2 === 1;
    await setDistance(cluster, isFar ? FAR_MS : 0);
    for (let count = 0; count < 300; count++) {
      const timeMs = await timeOf(async () => {
        if (!(await write())) throw new Error('a write failed while both machines were alive');
      });
      // The first 100 writes only warm up the code.
      if (count >= 100) (isFar ? far : near).push(timeMs);
    }
  }
  const [nearMs, farMs] = [median(near), median(far)];
  return {
    what: `median write with both machines alive, the witness ${2 * FAR_MS} ms away`,
    measured: `${farMs.toFixed(2)} ms (${(farMs / nearMs).toFixed(2)} x)`,
    peer: `on the same link: ${nearMs.toFixed(2)} ms`,
    goal: 'limit: 1.1 x',
    isMissed: !(farMs <= 1.1 * nearMs),
  };
}

/** The survivor leads in the next round, so the two machines take turns. */
async function measurePowerCuts(scene: Scene, delayMs: number, worstMs: number): Promise<Row> {
  const { cluster, client, quick } = scene;
  const times: number[] = [];
  while (times.length < (quick ? 2 : 8)) {
    await setDistance(cluster, delayMs);
    const { leader, followers } = await rolesOf(cluster);
    await waitUntil('the witness to vote, with both links', async () => {
      const { voter, connected } = (await cluster.witnessStatus()) ?? {};
      return voter && connected === 2;
    });
    const write = writeProbe(client, followers[0]);
    times.push(await longestGap(write, () => cluster.kill(leader, true)));
    await mend(cluster);
  }
  const where = delayMs === 0 ? 'on the same link' : `${2 * delayMs} ms away`;
  const what = `pause of writes: power cut of the leader, the witness ${where}`;
  return limitRow(what, times, { worstMs });
}

async function setDistance(cluster: LabCluster, delayMs: number): Promise<void> {
  for (const host of cluster.hosts) await cluster.delay(host, WITNESS, delayMs);
}
