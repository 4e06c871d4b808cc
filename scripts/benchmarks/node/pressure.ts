/**
 * Three nodes on a machine under pressure: busy loops on every core, and no free memory in the
 * cgroup that holds their hosts. Leadership should stay where it is, and the API respond.
 */

import { spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { startBenchLab } from '../common/lab.ts';
import type { Row } from '../common/report.ts';
import { MemoryShortage } from './memory-shortage.ts';

const BURNERS = 4 * availableParallelism();
/** A busy loop that stops when its parent exits, even if the parent is killed. */
const BURN = 'while kill -0 $PPID; do :; done';
/** One get and one patch begin at this interval, whether or not earlier ones have returned. */
const INTERVAL_MS = 50;
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
/** The patches rotate over this many objects, so that they do not wait for each other. */
const OBJECTS = 20;

type Sample = { readonly method: string; readonly ms: number; readonly isOk: boolean };

/** Measures for ten minutes, or for 20 s if `quick`. SIGINT and SIGTERM end it early. */
export async function benchPressure(quick: boolean): Promise<Row[]> {
  await using cleanup = new AsyncDisposableStack();
  const stop = new AbortController();
  const abort = () => stop.abort();
  process.on('SIGINT', abort).on('SIGTERM', abort);
  cleanup.defer(() => void process.off('SIGINT', abort).off('SIGTERM', abort));
  const shortage = cleanup.use(new MemoryShortage());
  const lab = await shortage.enclose(() => startBenchLab('benchpress', 3));
  cleanup.defer(() => lab.end());
  const client = cleanup.adopt(await ApiClient.fromKubeconfig(lab.kubeconfig), (one) =>
    one.close(),
  );
  for (let n = 0; n < OBJECTS; n += 1) {
    await client.call('node1', CONFIG_MAPS, {
      method: 'POST',
      body: { metadata: { name: `o${n}` } },
    });
  }
  const cluster = await LabCluster.open(lab.name);
  const pids = await Promise.all(cluster.hosts.map((host) => cluster.pid(host)));
  if (!pids.every((pid) => shortage.has(pid))) throw new Error('a node is outside of the cgroup');
  await cluster.settled();
  const termBefore = await highestTerm(cluster);
  for (let n = 0; n < BURNERS; n += 1) {
    cleanup.adopt(spawn('sh', ['-c', BURN], { stdio: 'ignore' }), (burner) => void burner.kill());
  }
  const startMs = performance.now();
  cleanup.adopt(setTimeout(abort, quick ? 20_000 : 600_000), clearTimeout);
  const [{ limitMib, kills }, samples] = await Promise.all([
    shortage.exhaust(stop.signal).finally(abort),
    sendRequests(client, cluster.hosts, stop.signal),
  ]);
  const seconds = ((performance.now() - startMs) / 1000).toFixed(0);
  return [
    {
      what: `${seconds} s with ${BURNERS} busy loops, in a full cgroup of ${limitMib} MiB`,
      measured: `${kills} OOM kills; ${pids.filter((pid) => shortage.has(pid)).length} nodes live`,
      goal: '3 nodes live',
    },
    {
      what: 'changes of leader (new terms)',
      measured: String((await highestTerm(cluster)) - termBefore),
      goal: '0',
    },
    latencyRow('GET', samples),
    latencyRow('PATCH', samples),
  ];
}

async function highestTerm(cluster: LabCluster): Promise<number> {
  const reports = await Promise.all(cluster.hosts.map((host) => cluster.status(host)));
  return Math.max(...reports.map((report) => report?.term ?? 0));
}

async function sendRequests(
  client: ApiClient,
  hosts: readonly string[],
  signal: AbortSignal,
): Promise<Sample[]> {
  const headers = { 'content-type': 'application/merge-patch+json' };
  const send = async (n: number, method: string, body?: object): Promise<Sample> => {
    const startMs = performance.now();
    const answer = await client
      .call(hosts[n % hosts.length] ?? '', `${CONFIG_MAPS}/o${n % OBJECTS}`, {
        method,
        headers,
        body,
      })
      .catch(() => undefined);
    return { method, ms: performance.now() - startMs, isOk: answer?.code === 200 };
  };
  const sent: Promise<Sample>[] = [];
  for (let n = 0; !signal.aborted; n += 1) {
    sent.push(send(n, 'GET'), send(n, 'PATCH', { data: { count: String(n) } }));
    await sleep(INTERVAL_MS);
  }
  return Promise.all(sent);
}

function latencyRow(method: string, all: readonly Sample[]): Row {
  const samples = all.filter((one) => one.method === method).sort((a, b) => a.ms - b.ms);
  const at = (share: number) => samples[Math.ceil((samples.length - 1) * share)]?.ms.toFixed(0);
  const failed = samples.filter(({ isOk }) => !isOk).length;
  return {
    what: `${samples.length} times ${method}, through each node in turn`,
    measured: `p50 ${at(0.5)} ms, p99 ${at(0.99)} ms, worst ${at(1)} ms, ${failed} failed`,
    goal: 'p99 500 ms',
  };
}
