/**
 * `scripts/bench fleet`: the network traffic of sites, and the load that they put on a real hub.
 */

import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { decodeFleetToken } from '../../../src/features/fleet/cluster/sites/wire/fleet-token.ts';
import type { Bundle } from '../../../src/features/fleet/kinds/bundle.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import { FLEET_LIMITS } from '../../../src/mesh/fleet/limits.ts';
import { resident } from '../api/memory.ts';
import { ApiClient } from '../common/api-client.ts';
import { buildProgram } from '../common/built-program.ts';
import { cpuSecondsOf, linkBytes } from '../common/hosts.ts';
import { startBenchLab } from '../common/lab.ts';
import { atMost, stallRow, timeOf } from '../common/limits.ts';
import type { Row } from '../common/report.ts';
import { SimulatedSites } from './simulated-sites.ts';

type Scene = {
  readonly cluster: LabCluster;
  readonly api: ApiClient;
  readonly sites: SimulatedSites;
};

type HubOptions = {
  readonly nodes: number;
  readonly sitesMax: number;
  /** Further flags of every node. Default none. */
  readonly flags?: readonly string[];
};

/** The figures of a hub with `count` sites. */
type Figures = Awaited<ReturnType<typeof measureIdle>> & {
  readonly count: number;
  readonly rolloutCpuMs: number;
};

const NAME = 'benchfleet';
const HUB = 'node1';
const BUNDLES = '/apis/skein.io/v1/bundles';
const CONTENT_BYTES = 16 * 1024;
const SETTLE_MS = 5000;
/** Long enough for every idle site to probe its connection twice. */
const IDLE_MS = 2 * FLEET_LIMITS.siteIdleMs;
/**
 * How long a node needs to release the memory that it used at startup (STARTED_MS) and during a
 * busy period (REST_MS); see idle-memory.ts.
 */
const STARTED_MS = 40_000;
const REST_MS = 660_000;
const DAY_MS = 86_400_000;
const DEADLINE_MS = 300_000;

const sitesText = (count: number): string => `${count.toLocaleString('en')} sites`;

/** Builds dist/, and measures a hub of one node while it grows. */
export function benchFleet(quick: boolean): Promise<Row[]> {
  const counts = quick ? [10, 100] : [10, 100, 1000];
  const sitesMax = Math.max(...counts);
  return onHub({ nodes: 1, sitesMax }, async (scene) => {
    const pid = await scene.cluster.pid(HUB);
    if (!quick) await sleep(STARTED_MS);
    const emptyMib = (await resident(pid)).nowMib;
    const all: Figures[] = [];
    for (const count of counts) {
      await scene.sites.growTo(count);
      // An unmeasured first rollout loads the hub's code. Sites that join later just fetch the
      // current revision.
      await (all.length === 0 ? rollOut(scene, count, 'POST') : untilReady(scene, count));
      const before = await cpuSecondsOf([pid]);
      await rollOut(scene, count, 'PATCH');
      const rolloutCpuMs = 1000 * ((await cpuSecondsOf([pid])) - before);
      all.push({ count, rolloutCpuMs, ...(await measureIdle(scene)) });
    }
    const memory = quick ? [] : await measureMemory(pid, emptyMib, sitesMax);
    return [...idleRows(all), ...memory, ...rolloutRows(all), await stallRow(NAME, 'meanwhile')];
  });
}

/** Kills the leader of a hub of three nodes, so that all sites dial at once. */
export function benchFleetFailover(quick: boolean): Promise<Row[]> {
  const count = quick ? 100 : 3000;
  return onHub({ nodes: 3, sitesMax: count, flags: ['--log-level=info'] }, async (scene) => {
    const { cluster, sites } = scene;
    await sites.growTo(count);
    await rollOut(scene, count, 'POST');
    const leader = await cluster.leader();
    const before = (await cluster.terms()).length;
    const killedAtMs = Date.now();
    sites.losses = 0;
    const tookMs = await timeOf(async () => {
      await cluster.kill(leader);
      await cluster.leader();
      await waitUntil('all sites to notice', async () => sites.losses >= count);
      await sites.connected();
    });
    // Take the election time from the logs. The new leader's responses are delayed by the
    // reconnecting sites.
    const [successor, ...further] = (await cluster.terms()).slice(before);
    const electedMs = Date.parse(successor?.gainedAt ?? '') - killedAtMs;
    const elections = further.length;
    return [
      {
        what: "from the leader's SIGKILL until the next leader",
        measured: `${(electedMs / 1000).toFixed(1)} s`,
        goal: 'none',
      },
      atMost(
        `from the leader's SIGKILL until ${sitesText(count)} are back`,
        tookMs / 1000,
        120,
        's',
      ),
      {
        what: 'further elections meanwhile',
        measured: `${elections}`,
        goal: 'limit: 0',
        isMissed: elections !== 0,
      },
      await stallRow(NAME, 'in the whole run'),
    ];
  });
}

async function onHub(
  { nodes, sitesMax, flags = [] }: HubOptions,
  measure: (scene: Scene) => Promise<Row[]>,
): Promise<Row[]> {
  const program = await buildProgram();
  const lab = await startBenchLab(NAME, nodes, { program, flags });
  const api = new ApiClient(lab.target(0), DEADLINE_MS);
  try {
    const cluster = await LabCluster.open(NAME);
    const token = decodeFleetToken(
      await cluster.onHost(HUB, [program, 'fleet', 'token', `--uses=${sitesMax}`]),
    );
    if (token === undefined) throw new Error('the hub printed no token');
    const sites = new SimulatedSites(token);
    return await measure({ cluster, api, sites }).finally(() => sites.stop());
  } finally {
    api.close();
    await lab.end();
  }
}

/** Rolls a new revision out in the default waves, without a soak. */
async function rollOut(scene: Scene, count: number, method: 'POST' | 'PATCH'): Promise<void> {
  const metadata = { name: 'shop' };
  const data = { prices: randomBytes(CONTENT_BYTES / 2).toString('hex') };
  const text = JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata, data });
  const spec = {
    content: { files: [{ name: 'shop.json', text }] },
    selector: { matchLabels: { region: 'north' } },
    rollout: { soakSeconds: 0 },
  };
  const path = method === 'POST' ? BUNDLES : `${BUNDLES}/${metadata.name}`;
  await scene.api.send(method, path, { apiVersion: 'skein.io/v1', kind: 'Bundle', metadata, spec });
  await untilReady(scene, count);
}

function untilReady({ api }: Scene, count: number): Promise<void> {
  return api.watchUntil(BUNDLES, ([listed]) => {
    const { metadata, status } = listed as unknown as Bundle;
    const isCurrent = status?.observedGeneration === metadata.generation;
    return isCurrent && status?.phase === 'Complete' && status.sites?.ready === count;
  });
}

async function measureIdle({ cluster, api }: Scene) {
  const pid = await cluster.pid(HUB);
  // Close the API client, because its keep-alives would count as traffic.
  api.close();
  await sleep(SETTLE_MS);
  const read = async () => ({
    bytes: await linkBytes(pid),
    cpuSeconds: await cpuSecondsOf([pid]),
    revision: Number((await cluster.status(HUB))?.revision),
  });
  const first = await read();
  await sleep(IDLE_MS);
  const last = await read();
  return {
    mbPerDay: ((last.bytes - first.bytes) * DAY_MS) / IDLE_MS / 1e6,
    cpuPercent: (100 * (last.cpuSeconds - first.cpuSeconds)) / (IDLE_MS / 1000),
    writes: last.revision - first.revision,
    residentMib: (await resident(pid)).nowMib,
  };
}

function idleRows(all: readonly Figures[]): Row[] {
  return [
    ...all.map(({ count, mbPerDay }) =>
      atMost(
        `traffic of an idle site, both ways, ${sitesText(count)}`,
        mbPerDay / count,
        3,
        'MB a day',
      ),
    ),
    ...all.map(({ count, cpuPercent, residentMib, writes }) => ({
      what: `idle hub, ${sitesText(count)}`,
      measured: `${cpuPercent.toFixed(1)} % of a core, ${residentMib} MiB, ${writes} writes`,
      goal: 'none',
    })),
  ];
}

function rolloutRows(all: readonly Figures[]): Row[] {
  const msEach = ({ rolloutCpuMs, count }: Figures) => rolloutCpuMs / count;
  return all.map((figures, at) => {
    const what = `CPU of the hub for a roll-out, ${sitesText(figures.count)}`;
    const fewer = all[at - 1];
    if (fewer) return atMost(what, msEach(figures), Math.ceil(msEach(fewer)), 'ms a site');
    return { what, measured: `${msEach(figures).toFixed(1)} ms a site`, goal: 'none' };
  });
}

/**
 * Measures the hub's memory per site, compared with a hub without sites: now, and again after the
 * node has released what it can.
 */
async function measureMemory(pid: number, emptyMib: number, count: number): Promise<Row[]> {
  const kibEach = async () => (1024 * ((await resident(pid)).nowMib - emptyMib)) / count;
  const what = `memory of the hub for each of ${sitesText(count)}`;
  const afterRollout = await kibEach();
  await sleep(REST_MS);
  return [
    atMost(`${what}, a minute after joins and roll-out`, afterRollout, 200, 'KiB'),
    atMost(`${what}, at rest`, await kibEach(), 200, 'KiB'),
  ];
}
