/**
 * The measurements that compare a checkout with a release. They use only the command line, the API,
 * signals and /proc.
 */

import { setTimeout as pause } from 'node:timers/promises';
import type { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import type { LabCluster } from '../../../src/lab/cluster.ts';
import { resident } from '../api/memory.ts';
import { REQUESTS } from '../api/throughput.ts';
import { cpuSecondsOf } from '../common/hosts.ts';
import { runLoad } from '../common/http-load.ts';
import type { BenchLab } from '../common/lab.ts';
import { timeOf } from '../common/limits.ts';
import type { LoadRequest } from '../common/load-request.ts';
import { isReady, PodWatch } from '../common/pod-watch.ts';
import { median } from '../common/report.ts';
import { longestGap, mend, rolesOf, writeProbe } from '../failover/scene.ts';
import { measureRound, type StartTimes } from '../node/start.ts';
import type { Reading, Round } from './figures.ts';

/** One program, with its cluster of three nodes. */
export type Side = {
  readonly program: string;
  /** A host without a running node, on which both programs start a node in turn. */
  readonly emptyHost: LabCluster;
  readonly lab: BenchLab;
  readonly cluster: LabCluster;
  readonly client: ApiClient;
};

export type Sides = Record<keyof Round, Side>;

export type Stage = {
  readonly name: string;
  /** Its share of the run's time, relative to the other stages. */
  readonly weight: number;
  /** How many rounds at the start are not counted, because V8 is still compiling the hot code. */
  readonly warmUps: number;
  /** Whether to wait first until the nodes have released their startup memory. Default false. */
  readonly needsRest?: boolean;
  readonly measure: (sides: Sides, round: number) => Promise<Round>;
};

type Turn = (side: Side, round: number) => Promise<Reading>;

const IDLE_WINDOW_MS = 5000;
const CLIENTS = 16;
/**
 * Each load takes about half a second. The shorter a measurement, the less the machine's speed can
 * change between the two programs.
 */
const COUNTS = { singleWrites: 150, writes: 500, reads: 2000 };
const PODS = '/api/v1/namespaces/default/pods';
const POD_HOST = 'node1';
const POD_DEADLINE_MS = 30_000;
const POD_SPEC = {
  nodeSelector: { 'kubernetes.io/hostname': POD_HOST },
  containers: [
    {
      name: 'main',
      image: 'busybox:latest',
      imagePullPolicy: 'Never',
      command: ['sh', '-c', 'trap "exit 0" TERM; sleep 100000 & wait'],
    },
  ],
};

/**
 * The order matters. The clusters settle while the stage `starts` runs. `idle` comes before any
 * load on them. `requests` comes last, so that the objects it creates do not slow down the restarts
 * in other stages.
 */
export const STAGES: readonly Stage[] = [
  { name: 'starts', weight: 8, warmUps: 0, measure: inTurns(startNode) },
  { name: 'idle', weight: 3, warmUps: 0, needsRest: true, measure: atOnce(idle) },
  { name: 'pods', weight: 2, warmUps: 2, measure: inTurns(startPod) },
  { name: 'SIGKILL', weight: 5, warmUps: 0, measure: inTurns(killLeader) },
  { name: 'power cut', weight: 7, warmUps: 0, measure: inTurns(cutLeadersPower) },
  { name: 'requests', weight: 6, warmUps: 6, measure: inTurns(writeAlone, write, read) },
];

/**
 * Measures the two programs one after the other. Which goes first alternates, so that a drift in
 * the machine's speed favours neither.
 */
function inTurns(...turns: readonly Turn[]): Stage['measure'] {
  return async (sides, round) => {
    const readings: Round = { checkout: {}, release: {} };
    const order = ['checkout', 'release'] as const;
    for (const turn of turns) {
      for (const name of round % 2 === 0 ? order : order.toReversed()) {
        Object.assign(readings[name], await turn(sides[name], round));
      }
    }
    return readings;
  };
}

function atOnce(turn: Turn): Stage['measure'] {
  return async (sides, round) => {
    const [checkout, release] = await Promise.all([
      turn(sides.checkout, round),
      turn(sides.release, round),
    ]);
    return { checkout, release };
  };
}

async function startNode({ emptyHost, program }: Side): Promise<Reading> {
  const times: StartTimes = { firstMs: [], restartMs: [], statusMs: [] };
  await measureRound(emptyHost, program, times);
  return {
    firstStartMs: median(times.firstMs),
    restartMs: median(times.restartMs),
    // The calls run back to back, so they count as one measurement.
    statusMs: median(times.statusMs),
  };
}

/** The mean of the three nodes. */
async function idle(side: Side): Promise<Reading> {
  const pids = await pidsOf(side);
  const before = await cpuSecondsOf(pids);
  const windowMs = await timeOf(() => pause(IDLE_WINDOW_MS));
  const cpuMs = ((await cpuSecondsOf(pids)) - before) * 1000;
  let mib = 0;
  for (const pid of pids) mib += (await resident(pid)).nowMib;
  return { idleMib: mib / pids.length, idleCpuPercent: (100 * cpuMs) / windowMs / pids.length };
}

async function startPod({ client }: Side, round: number): Promise<Reading> {
  const name = `pod-${round}`;
  const watch = new PodWatch(client, POD_HOST, PODS);
  const stop = new AbortController();
  void watch.follow(stop.signal).catch(() => {});
  try {
    const podMs = await timeOf(async () => {
      const body = { metadata: { name }, spec: POD_SPEC };
      await client.json(POD_HOST, PODS, { method: 'POST', body });
      if (!(await watch.until(name, isReady, POD_DEADLINE_MS))) {
        throw new Error(`${name} did not become Ready`);
      }
    });
    await client.json(POD_HOST, `${PODS}/${name}`, { method: 'DELETE' });
    if (!(await watch.until(name, (pod) => pod === undefined, POD_DEADLINE_MS))) {
      throw new Error(`${name} outlives its deletion`);
    }
    return { podMs };
  } finally {
    stop.abort();
  }
}

async function killLeader(side: Side): Promise<Reading> {
  return { killPauseMs: await pauseOfWrites(side, (leader) => side.cluster.kill(leader)) };
}

async function cutLeadersPower(side: Side): Promise<Reading> {
  return {
    powerCutPauseMs: await pauseOfWrites(side, (leader) => side.cluster.kill(leader, true)),
  };
}

/** Returns how long `fault` interrupts writes, in milliseconds. Repairs the cluster afterwards. */
async function pauseOfWrites(
  { cluster, client }: Side,
  fault: (leader: string) => Promise<unknown>,
): Promise<number> {
  const { leader, followers } = await rolesOf(cluster);
  try {
    return await longestGap(writeProbe(client, followers[0]), () => fault(leader));
  } finally {
    await mend(cluster);
    await cluster.settled();
  }
}

async function writeAlone(side: Side, round: number): Promise<Reading> {
  const { rate, cpuMs } = await load(side, { streams: 1, count: COUNTS.singleWrites }, (at) =>
    REQUESTS.create(`single-${round}-${at}`),
  );
  return { singleWriteRate: rate, singleWriteCpuMs: cpuMs };
}

async function write(side: Side, round: number): Promise<Reading> {
  const { rate, cpuMs } = await load(side, { streams: CLIENTS, count: COUNTS.writes }, (at) =>
    REQUESTS.create(`many-${round}-${at}`),
  );
  return { writeRate: rate, writeCpuMs: cpuMs };
}

/** Reads what `write` has created in this round. */
async function read(side: Side, round: number): Promise<Reading> {
  const { rate, cpuMs } = await load(side, { streams: CLIENTS, count: COUNTS.reads }, (at) =>
    REQUESTS.get(`many-${round}-${at % COUNTS.writes}`),
  );
  return { readRate: rate, readCpuMs: cpuMs };
}

/** Sends requests to the leader over one HTTP/2 connection. Throws if one is refused. */
async function load(
  side: Side,
  options: { readonly streams: number; readonly count: number },
  make: (index: number) => LoadRequest,
): Promise<{ rate: number; cpuMs: number }> {
  const { lab, cluster } = side;
  const target = lab.target(cluster.hosts.indexOf(await cluster.leader()));
  const pids = await pidsOf(side);
  const before = await cpuSecondsOf(pids);
  const { perSecond, refused } = await runLoad(target, { connections: 1, ...options }, make);
  const cpuMs = ((await cpuSecondsOf(pids)) - before) * 1000;
  if (Object.keys(refused).length > 0) {
    throw new Error(`lab ${lab.name} refused requests: ${JSON.stringify(refused)}`);
  }
  return { rate: perSecond, cpuMs: cpuMs / options.count };
}

const pidsOf = ({ cluster }: Side): Promise<number[]> =>
  Promise.all(cluster.hosts.map((host) => cluster.pid(host)));
