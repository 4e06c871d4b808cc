/**
 * Many Services on a lab of three nodes: the time from a write to the kernel of the slowest node, as
 * `nft monitor` reports it; the time to program a node from nothing; memory.
 */

import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { LabCluster } from '../../../src/lab/index.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import type { EndpointSlice, Service } from '../../../src/resources/generated/kinds.ts';
import { resident } from '../api/memory.ts';
import { cpuSecondsOf } from '../common/hosts.ts';
import { type LoadOptions, runLoad } from '../common/http-load.ts';
import { type BenchLab, startBenchLab } from '../common/lab.ts';
import type { LoadRequest } from '../common/load-request.ts';
import type { Row } from '../common/report.ts';
import type { NetworkBenchPart } from './part.ts';

const HOSTS = ['node1', 'node2', 'node3'];
const RESTARTED = 'node3';
const namespace = 'default';
const ENDPOINTS = 10;
const SERVICES = '/api/v1/namespaces/default/services';
const SLICES = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
/**
 * A change adds an endpoint in 10.<number>.0.0/16, and the monitors recognize the change by that
 * address. Measured changes and warm-up changes each have their own number.
 */
const [MEASURED, WARM_UP] = [200, 201];

const addressOf = (net: number, n: number): string => `10.${net}.${n >> 8}.${n & 255}`;

/** The part `service-scale`. */
export const benchServiceScale: NetworkBenchPart = async ({ quick }) => {
  const count = quick ? 200 : 10_000;
  const lab = await startBenchLab('benchsvc', HOSTS.length);
  try {
    const pid = await lab.skeinPid(RESTARTED);
    const before = await resident(pid);
    await write(lab, { connections: 32, count }, (n) => ({
      method: 'POST',
      path: SERVICES,
      body: JSON.stringify(serviceOf(n)),
    }));
    await write(lab, { connections: 32, count }, (n) => ({
      method: 'POST',
      path: SLICES,
      body: JSON.stringify(sliceOf(n)),
    }));
    const change = await measureChanges(lab, quick ? 20 : 700);
    const { nowMib, peakMib } = await resident(pid);
    const memory = {
      what: `resident memory of a node with ${count} Services of ${ENDPOINTS} endpoints`,
      measured: `${nowMib} MiB, peak ${peakMib} MiB; ${before.nowMib} MiB without them`,
      goal: '',
    };
    return [memory, change, await measureStart(lab)];
  } finally {
    await lab.end();
  }
};

/** The `n`th Service. */
export const serviceOf = (n: number): Service => ({
  metadata: { namespace, name: `s${n}` },
  spec: { ports: [{ port: 80 }] },
});

/** The EndpointSlice of the `n`th Service: its ten endpoints, plus those in `added`. */
export function sliceOf(n: number, added: readonly string[] = []): EndpointSlice {
  const ips = Array.from({ length: ENDPOINTS }, (_, at) => addressOf(100 + at, n));
  return {
    metadata: { namespace, name: `s${n}`, labels: { 'kubernetes.io/service-name': `s${n}` } },
    addressType: 'IPv4',
    ports: [{ port: 8080 }],
    // Spread the endpoints over 1,000 node names, which gives a realistic hundred pods a node.
    endpoints: [...ips, ...added].map((ip, at) => ({
      addresses: [ip],
      nodeName: `node${(n * ENDPOINTS + at) % 1000}`,
    })),
  };
}

const addEndpoint = (n: number, ip: string): LoadRequest => ({
  method: 'PUT',
  path: `${SLICES}/s${n}`,
  body: JSON.stringify(sliceOf(n, [ip])),
});

async function write(
  lab: BenchLab,
  options: LoadOptions,
  make: (n: number) => LoadRequest,
): Promise<void> {
  const { refused } = await runLoad(lab.target(0), options, make);
  if (Object.keys(refused).length > 0) throw new Error(`refused: ${JSON.stringify(refused)}`);
}

/** The arguments of nsenter that run nft on a host. */
async function nftOn(lab: BenchLab, host: string): Promise<string[]> {
  return [`--net=/proc/${await lab.initPid(host)}/ns/net`, 'nft'];
}

/** Notes when each backend address first enters a host's kernel. */
async function startMonitor(lab: BenchLab, host: string) {
  const args = [...(await nftOn(lab, host)), 'monitor', 'new', 'elements'];
  const child = spawn('nsenter', args, { stdio: ['ignore', 'pipe', 'ignore'] });
  const arrivalsMs = new Map<string, number>();
  createInterface({ input: child.stdout }).on('line', (line) => {
    const ip = / : ([\d.]+) /.exec(line)?.[1];
    if (ip !== undefined && !arrivalsMs.has(ip)) arrivalsMs.set(ip, performance.now());
  });
  return { child, arrivalsMs };
}

async function measureChanges(lab: BenchLab, count: number): Promise<Row> {
  const monitors = await Promise.all(HOSTS.map((host) => startMonitor(lab, host)));
  const arrival = (ip: string, deadlineMs: number) =>
    waitUntil(
      `${ip} in every kernel`,
      async () => {
        const times = monitors.flatMap(({ arrivalsMs }) => arrivalsMs.get(ip) ?? []);
        return times.length === monitors.length && Math.max(...times);
      },
      { deadlineMs },
    );
  try {
    // A monitor first reads the whole ruleset, and starts over after each commit.
    let attempt = 0;
    await waitUntil('the monitors', async () => {
      const ip = addressOf(WARM_UP, ++attempt);
      await write(lab, { connections: 1, count: 1 }, () => addEndpoint(0, ip));
      return arrival(ip, attempt * 4000);
    });
    const sentMs: number[] = [];
    await write(lab, { connections: 1, count, perSecond: 20 }, (n) => {
      sentMs.push(performance.now());
      return addEndpoint(n, addressOf(MEASURED, n));
    });
    const delays: number[] = [];
    for (const [n, sent] of sentMs.entries())
      delays.push((await arrival(addressOf(MEASURED, n), 30_000)) - sent);
    delays.sort((a, b) => a - b);
    const at = (share: number) => delays[Math.floor((count - 1) * share)]?.toFixed(1);
    return {
      what: 'one more endpoint, from sending the write to the last of three kernels',
      measured: `median ${at(0.5)} ms, p99 ${at(0.99)} ms`,
      goal: '20 ms, 100 ms',
    };
  } finally {
    for (const { child } of monitors) child.kill();
  }
}

async function measureStart(lab: BenchLab): Promise<Row> {
  const cluster = await LabCluster.open(lab.name);
  const nft = await nftOn(lab, RESTARTED);
  await cluster.stopHost(RESTARTED);
  await runCommand('nsenter', [...nft, 'delete table ip skein']);
  const startedMs = performance.now();
  const elapsed = () => (performance.now() - startedMs) / 1000;
  const [running, programmed] = await Promise.all([
    cluster.startHost(RESTARTED).then(elapsed),
    // The first transaction holds all Services.
    waitUntil('the rules', async () =>
      (await runCommand('nsenter', [...nft, 'list chains'])).includes(`/internal/${ENDPOINTS} `),
    ).then(elapsed),
  ]);
  const pid = await lab.skeinPid(RESTARTED);
  const [cpu, { peakMib }] = [await cpuSecondsOf([pid]), await resident(pid)];
  return {
    what: 'all of them into an empty kernel, at a restart',
    measured: `${programmed.toFixed(1)} s after its process started (the node answered after ${running.toFixed(1)} s); ${cpu.toFixed(1)} s of CPU, peak ${peakMib} MiB`,
    goal: '5 s after the node answers',
  };
}
