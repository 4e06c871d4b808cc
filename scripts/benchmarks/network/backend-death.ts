/**
 * A Service has two backends, and one dies. Measures the time until the API shows the pod as not
 * ready, and until the last connection is sent to it. The client uses a node port on the surviving
 * backend's host.
 */

import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { LabCluster } from '../../../src/lab/index.ts';
import { startBenchLab } from '../common/lab.ts';
import { isReady, PodWatch } from '../common/pod-watch.ts';
import type { Row } from '../common/report.ts';

const NAMESPACE = '/api/v1/namespaces/default';
const NODE_PORT = 30_080;
const CONNECT_EVERY_MS = 5;
const CONNECT_DEADLINE_MS = 1500;
/** How long the client keeps connecting after the API shows the pod as not ready. */
const OBSERVE_MS = 1500;
const DEADLINE_MS = 60_000;

type Death = {
  readonly what: string;
  readonly ofLeader: boolean;
  readonly cause: (cluster: LabCluster, host: string) => Promise<unknown>;
};

const KILL_CONTAINER = 'docker kill $(docker ps -q --filter ancestor=nginx)';
const DEATHS: readonly Death[] = [
  {
    what: 'SIGKILL of a backend',
    ofLeader: false,
    cause: (cluster, host) => cluster.onHost(host, ['sh', '-c', KILL_CONTAINER]),
  },
  { what: 'cut link of its host', ofLeader: false, cause: (lab, host) => lab.isolate(host) },
  {
    what: 'power cut of its host, the leader',
    ofLeader: true,
    cause: (cluster, host) => cluster.kill(host, true),
  },
];

/** One row for each way to die. */
export async function benchBackendDeath(): Promise<Row[]> {
  const lab = await startBenchLab('benchdeath', 3);
  const client = await ApiClient.fromKubeconfig(lab.kubeconfig);
  try {
    const cluster = await LabCluster.open(lab.name);
    const rows: Row[] = [];
    for (const [round, death] of DEATHS.entries()) {
      await cluster.heal();
      await cluster.settled();
      rows.push(await measure({ cluster, client, round }, death));
    }
    return rows;
  } finally {
    client.close();
    await lab.end();
  }
}

type Round = { readonly cluster: LabCluster; readonly client: ApiClient; readonly round: number };

async function measure({ cluster, client, round }: Round, death: Death): Promise<Row> {
  const leader = await cluster.leader();
  const [survivor = '', follower = ''] = cluster.hosts.filter((host) => host !== leader);
  const victim = death.ofLeader ? leader : follower;
  const app = `round${round}`;
  const nodePort = NODE_PORT + round;
  const create = (plural: string, name: string, spec: object) => {
    const body = { metadata: { name, labels: { app } }, spec };
    return client.json(survivor, `${NAMESPACE}/${plural}`, { method: 'POST', body });
  };
  const pods = new PodWatch(client, survivor, `${NAMESPACE}/pods`);
  const until = async (host: string, ready: boolean): Promise<void> => {
    if (await pods.until(`${app}-${host}`, (pod) => isReady(pod) === ready, DEADLINE_MS)) return;
    throw new Error(`${death.what}: the pod on ${host} did not become ready=${ready}`);
  };
  const ended = new AbortController();
  void pods.follow(ended.signal);
  try {
    const ports = [{ port: 80, nodePort }];
    await create('services', app, { type: 'NodePort', selector: { app }, ports });
    for (const nodeName of [victim, survivor]) {
      const containers = [{ name: 'web', image: 'nginx', imagePullPolicy: 'Never' }];
      await create('pods', `${app}-${nodeName}`, { nodeName, containers, restartPolicy: 'Never' });
      await until(nodeName, true);
    }
    const connecting = lastFailure(cluster.address(survivor), nodePort, ended.signal);
    const diedMs = performance.now();
    const known = until(victim, false).then(() => performance.now());
    const [knownMs] = await Promise.all([known, death.cause(cluster, victim)]);
    await sleep(OBSERVE_MS);
    ended.abort();
    const chosenMs = await connecting;
    if (chosenMs === undefined) throw new Error(`${death.what}: no connection went to the victim`);
    const since = (ms: number) => `${(ms - diedMs).toFixed(0)} ms`;
    return {
      what: death.what,
      measured: `the API knows after ${since(knownMs)}, last chosen after ${since(chosenMs)}`,
      goal: '4000 ms, and 300 ms more',
    };
  } finally {
    ended.abort();
  }
}

/** Connects until the signal aborts; resolves with the start of the last attempt that failed. */
async function lastFailure(
  host: string,
  port: number,
  signal: AbortSignal,
): Promise<number | undefined> {
  const attempts: Promise<number | undefined>[] = [];
  while (!signal.aborted) {
    const startMs = performance.now();
    const socket = connect({ host, port, timeout: CONNECT_DEADLINE_MS });
    const attempt = new Promise<number | undefined>((resolve) => {
      socket.once('connect', () => resolve(undefined));
      socket.once('timeout', () => resolve(startMs)).on('error', () => resolve(startMs));
    });
    attempts.push(attempt.finally(() => socket.destroy()));
    await sleep(CONNECT_EVERY_MS);
  }
  return (await Promise.all(attempts)).findLast((ms) => ms !== undefined);
}
