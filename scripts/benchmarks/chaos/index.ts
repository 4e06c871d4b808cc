/**
 * NetworkChaos on three nodes: the time from the write of an experiment to its effect, from its
 * deletion to the recovery, and its accuracy. The client connects through another node's node port.
 */

import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { LabCluster } from '../../../src/lab/index.ts';
import { startBenchLab } from '../common/lab.ts';
import { limitRow } from '../common/limits.ts';
import type { NetworkBenchOptions } from '../common/peer-programs.ts';
import type { Row } from '../common/report.ts';

/** Resolves with the time of a handshake, or undefined after `patienceMs`. */
type Probe = (patienceMs: number) => Promise<number | undefined>;
/** Runs `work` while the fault holds, and resolves with the times to its start and its end. */
type During = (fault: object, work: () => Promise<unknown>) => Promise<readonly [number, number]>;

const NAMESPACE = '/api/v1/namespaces/shop';
const EXPERIMENTS = '/apis/chaos-mesh.org/v1alpha1/namespaces/shop/networkchaos';
const NODE_PORT = 30_080;
const PROBE_EVERY_MS = 10;
/** A handshake that takes longer counts as disturbed. This is just below the injected delay. */
const DISTURBED_MS = 95;
const DEADLINE_MS = 60_000;
const FAULTS = {
  partition: { action: 'partition' },
  delay: { action: 'delay', delay: { latency: '100ms' } },
};

export async function benchChaos({ quick }: NetworkBenchOptions): Promise<Row[]> {
  const lab = await startBenchLab('benchchaos', 3);
  const client = await ApiClient.fromKubeconfig(lab.kubeconfig);
  try {
    const cluster = await LabCluster.open(lab.name);
    const leader = await cluster.leader();
    const [entry = '', nodeName = ''] = cluster.hosts.filter((host) => host !== leader);
    const probe = probeOf(cluster.address(entry));
    await createServer(client, leader, nodeName);
    await changeMs(probe, (ms) => ms !== undefined);
    let round = 0;
    const during: During = async (fault, work) => {
      const name = `round-${round++}`;
      const spec = { ...fault, mode: 'all', selector: { labelSelectors: { app: 'web' } } };
      const body = {
        apiVersion: 'chaos-mesh.org/v1alpha1',
        kind: 'NetworkChaos',
        metadata: { name },
        spec,
      };
      const [startMs] = await Promise.all([
        changeMs(probe, (ms) => ms === undefined, 'loss' in fault ? 1 : 10),
        client.json(leader, EXPERIMENTS, { method: 'POST', body }),
      ]);
      await work();
      const [endMs] = await Promise.all([
        changeMs(probe, (ms) => ms !== undefined),
        client.json(leader, `${EXPERIMENTS}/${name}`, { method: 'DELETE' }),
      ]);
      return [startMs, endMs];
    };
    return [...(await timeRows(during, quick ? 2 : 9)), ...(await accuracyRows(during, probe))];
  } finally {
    client.close();
    await lab.end();
  }
}

async function timeRows(during: During, rounds: number): Promise<Row[]> {
  const [firstMs] = await during(FAULTS.partition, async () => {});
  const what = "a cluster's first experiment, from the write to the effect";
  const rows: Row[] = [{ what, measured: `${firstMs.toFixed(0)} ms`, goal: '1000 ms' }];
  for (const [name, fault] of Object.entries(FAULTS)) {
    const times: (readonly [number, number])[] = [];
    while (times.length < rounds) times.push(await during(fault, async () => {}));
    const row = (words: string, index: 0 | 1) =>
      limitRow(
        `${name}, from ${words}`,
        times.map((pair) => pair[index]),
        { medianMs: 1000 },
      );
    rows.push(row('the write to the effect', 0), row('the deletion to the recovery', 1));
  }
  return rows;
}

async function accuracyRows(during: During, probe: Probe): Promise<Row[]> {
  const medianMs = async (): Promise<number> => {
    const times = await sample(probe, 200, PROBE_EVERY_MS);
    return times.map((ms) => ms ?? Number.POSITIVE_INFINITY).sort((a, b) => a - b)[100] ?? 0;
  };
  const undisturbedMs = await medianMs();
  let [addedMs, lostPercent] = [0, 0];
  await during(FAULTS.delay, async () => {
    addedMs = (await medianMs()) - undisturbedMs;
  });
  await during({ action: 'loss', loss: { loss: '20' } }, async () => {
    const times = await sample(probe, 5000, 2);
    lostPercent = (100 * times.filter((ms) => ms === undefined).length) / times.length;
  });
  return [
    {
      what: 'a delay of 100 ms adds to the median handshake',
      measured: `${addedMs.toFixed(1)} ms, to ${undisturbedMs.toFixed(1)} ms`,
      goal: 'limit: 90 to 110 ms',
      isMissed: !(Math.abs(addedMs - 100) <= 10),
    },
    {
      what: 'a loss of 20 % fails, of 5,000 handshakes',
      measured: `${lostPercent.toFixed(1)} %`,
      goal: 'limit: 17 to 23 %',
      isMissed: Math.abs(lostPercent - 20) > 3,
    },
  ];
}

async function createServer(client: ApiClient, host: string, nodeName: string): Promise<void> {
  const create = (path: string, body: object) => client.json(host, path, { method: 'POST', body });
  const annotations = { 'chaos-mesh.org/inject': 'enabled' };
  await create('/api/v1/namespaces', { metadata: { name: 'shop', annotations } });
  const metadata = { name: 'web', labels: { app: 'web' } };
  const ports = [{ port: 80, nodePort: NODE_PORT }];
  await create(`${NAMESPACE}/services`, {
    metadata,
    spec: { type: 'NodePort', selector: metadata.labels, ports },
  });
  const containers = [{ name: 'web', image: 'nginx', imagePullPolicy: 'Never' }];
  await create(`${NAMESPACE}/pods`, { metadata, spec: { nodeName, containers } });
}

function probeOf(host: string): Probe {
  return (patienceMs) => {
    const startMs = performance.now();
    const socket = connect({ host, port: NODE_PORT, timeout: patienceMs });
    return new Promise<number | undefined>((resolve) => {
      socket.once('connect', () => resolve(performance.now() - startMs));
      socket.once('timeout', () => resolve(undefined)).on('error', () => resolve(undefined));
    }).finally(() => socket.destroy());
  };
}

/** Sends `count` probes. Each times out before TCP would retransmit a lost packet. */
async function sample(
  probe: Probe,
  count: number,
  everyMs: number,
): Promise<(number | undefined)[]> {
  const attempts: Promise<number | undefined>[] = [];
  for (; attempts.length < count; await sleep(everyMs)) attempts.push(probe(800));
  return Promise.all(attempts);
}

/**
 * Returns the time from now until the first of `inRow` consecutive probes that satisfy `isWanted`.
 */
async function changeMs(
  probe: Probe,
  isWanted: (ms: number | undefined) => boolean,
  inRow = 10,
): Promise<number> {
  const startMs = performance.now();
  const attempts: { readonly atMs: number; fits?: boolean }[] = [];
  for (; performance.now() - startMs < DEADLINE_MS; await sleep(PROBE_EVERY_MS)) {
    const attempt: (typeof attempts)[number] = { atMs: performance.now() - startMs };
    attempts.push(attempt);
    void probe(DISTURBED_MS).then((ms) => {
      attempt.fits = isWanted(ms);
    });
    const first = attempts.find(
      (_, index) =>
        attempts.slice(index, index + inRow).filter(({ fits }) => fits).length === inRow,
    );
    if (first) return first.atMs;
  }
  throw new Error(`the connections did not change within ${DEADLINE_MS / 1000} s`);
}
