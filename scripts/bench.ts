/**
 * Measures what users wait for and prints tables: API throughput on one node and on three, fail-over,
 * resident memory; pods beside raw Docker; the API beside kube-apiserver; and consensus and store beside etcd. `--save` keeps them in docs/reference/benchmarks.md.
 * Exits with 1 if a figure misses its limit; goals are only printed.
 */

import { loadavg } from 'node:os';
import { messageOf } from '../src/lib/errors.ts';
import { benchFairness } from './benchmarks/api/fairness.ts';
import { benchMemory } from './benchmarks/api/memory.ts';
import { benchReaders } from './benchmarks/api/readers.ts';
import { measureStalls, pastLimit, stallsSection } from './benchmarks/api/stalls.ts';
import { benchApi } from './benchmarks/api/throughput.ts';
import { benchWatches } from './benchmarks/api/watches.ts';
import { benchChaos } from './benchmarks/chaos/index.ts';
import { describeCores } from './benchmarks/common/hardware.ts';
import { startBenchLab } from './benchmarks/common/lab.ts';
import { stallRow } from './benchmarks/common/limits.ts';
import { saveResults } from './benchmarks/common/page.ts';
import { type Row, rowsTable } from './benchmarks/common/report.ts';
import { measureConsensus } from './benchmarks/consensus/compare.ts';
import { consensusSection } from './benchmarks/consensus/table.ts';
import { benchEveryday } from './benchmarks/everyday/index.ts';
import { benchFailover, FAILOVER_PARTS } from './benchmarks/failover/index.ts';
import { benchIdle } from './benchmarks/idle/index.ts';
import { benchIngress } from './benchmarks/ingress/index.ts';
import { compareWithKubernetes } from './benchmarks/kubernetes/compare.ts';
import { findKubePrograms } from './benchmarks/kubernetes/kube-apiserver.ts';
import { kubernetesSection } from './benchmarks/kubernetes/table.ts';
import { NETWORK_PARTS } from './benchmarks/network/index.ts';
import {
  type NetworkBenchPart,
  PEER_PROGRAMS,
  type PeerProgram,
} from './benchmarks/network/part.ts';
import { benchPressure } from './benchmarks/node/pressure.ts';
import { benchPods } from './benchmarks/pods/startup.ts';
import { parseSizes } from './benchmarks/scale/figures.ts';
import { benchScale } from './benchmarks/scale/index.ts';

const HELP = `scripts/bench [--save] [--quick] [idle] [everyday] [scale] [api] [pods] [start] [failover] [witness] [consensus] [memory] [fairness] [pressure] [stalls] [kubernetes] [network] [ingress] [chaos] [volumes] [fleet]
  all parts without a name; exits with 1 if a figure misses its limit
  failover [${Object.keys(FAILOVER_PARTS).join('] [')}]
  console  the web console in chromium; takes --quick, too
  stalls   the longest turns of the event loop for the largest inputs; exits with 1 past a limit
  network [${Object.keys(NETWORK_PARTS).join('] [')}]
  --kube-proxy=PATH, --coredns=PATH
           network: programs to compare with, or KUBE_PROXY and COREDNS; else those of the search path
  --kube-apiserver=PATH, --etcd=PATH
           kubernetes, idle, everyday, scale: programs to compare with, or KUBE_APISERVER and ETCD; else those of the
           search path. kube-scheduler and kube-controller-manager are taken from beside kube-apiserver
  --sizes=NODESxPODS,...
           scale: other sizes than 10x1000,100x10000,1000x100000
  --traefik=PATH
           ingress: the program to compare with, or TRAEFIK; else that of the search path
  --save   writes the tables, without goals and profiles, to docs/reference/benchmarks.md
  --quick  idle, everyday, scale, consensus, pods, start, failover, witness, fairness, pressure, network, ingress, chaos, volumes, fleet: a short run that shows that it works; never saved`;

const PARTS = [
  'idle',
  'everyday',
  'scale',
  'api',
  'pods',
  'start',
  'failover',
  'witness',
  'consensus',
  'console',
  'memory',
  'fairness',
  'pressure',
  'stalls',
  'kubernetes',
  'network',
  'ingress',
  'chaos',
  'volumes',
  'fleet',
];

const args = process.argv.slice(2);
if (args.includes('--help')) {
  console.log(HELP);
  process.exit(0);
}
const parts = args.filter((arg) => !arg.startsWith('--'));
const namedOf = (part: string, all: object) =>
  parts.includes(part) ? parts.filter((name) => Object.hasOwn(all, name)) : [];
const networkParts = namedOf('network', NETWORK_PARTS);
const failoverParts = namedOf('failover', FAILOVER_PARTS);
const isPath = (arg: string) =>
  Object.keys(PEER_PROGRAMS).some((name) => arg.startsWith(`--${name}=`));
const sizes = parts.includes('scale') ? args.find((arg) => arg.startsWith('--sizes=')) : undefined;
const unknown = args.filter(
  (arg) =>
    !['--save', '--quick', sizes, ...PARTS, ...networkParts, ...failoverParts].includes(arg) &&
    !isPath(arg),
);
if (unknown.length > 0) {
  console.error(`unknown: ${unknown.join(' ')}\n${HELP}`);
  process.exit(1);
}
const quick = args.includes('--quick');
const save = args.includes('--save') && !quick;
const wants = (part: string) => parts.length === 0 || parts.includes(part);

if (wants('idle')) await benchAlone('Idle node', 'idle', benchIdle);
if (wants('everyday')) await benchAlone('Everyday work', 'everyday', benchEveryday);
if (wants('scale')) await benchSizes();
if (wants('api')) await benchProduct();
if (wants('pods')) await benchNode();
if (wants('start')) {
  const { benchStart } = await import('./benchmarks/node/start.ts');
  await benchAlone('Start', 'start', () => benchStart(quick));
}
if (wants('failover')) await benchFaults();
if (wants('witness')) {
  const { benchWitness } = await import('./benchmarks/witness/index.ts');
  await benchAlone('Witness', 'witness', () => benchWitness(quick));
}
if (wants('consensus')) {
  const figures = await measureConsensus({ quick, report: (line) => console.log(line) });
  await show('Consensus and store beside etcd', 'consensus', consensusSection(figures));
}

if (wants('console')) {
  const { benchConsole } = await import('./benchmarks/console/index.ts');
  await onLab('benchui', 1, async (lab) =>
    publish('Console', 'console', await benchConsole(lab, quick)),
  );
}
if (wants('memory')) await benchMany();
if (wants('fairness')) await publish('Fairness', 'fairness', await benchFairness(quick));
if (wants('pressure'))
  await publish('The machine under pressure', 'pressure', await benchPressure(quick));
if (wants('stalls')) await benchStalls();
if (wants('network')) await benchNetwork();
if (wants('ingress')) await benchAlone('Ingress', 'ingress', benchIngress);
if (wants('chaos')) await benchAlone('Chaos', 'chaos', benchChaos);
if (wants('volumes')) {
  const { benchVolumes } = await import('./benchmarks/volumes/index.ts');
  await benchAlone('Replicated volumes', 'volumes', () => benchVolumes(quick));
}
if (wants('fleet')) {
  const { benchFleet, benchFleetFailover } = await import('./benchmarks/fleet/index.ts');
  await benchAlone('Fleet', 'fleet', () => benchFleet(quick));
  await benchAlone('Fleet: fail-over', 'fleet', () => benchFleetFailover(quick));
}
if (wants('kubernetes')) await benchKubernetes();

function pathOf(name: PeerProgram): string | undefined {
  const flag = args.find((arg) => arg.startsWith(`--${name}=`));
  return flag?.slice(name.length + 3) || process.env[PEER_PROGRAMS[name]];
}

async function benchFaults(): Promise<void> {
  for (const [name, part] of Object.entries(FAILOVER_PARTS)) {
    if (failoverParts.length > 0 && !failoverParts.includes(name)) continue;
    await benchAlone(`Fail-over: ${name}`, `failover ${name}`, () => benchFailover(part, quick));
  }
}

async function benchSizes(): Promise<void> {
  await unlessFailed('Scale', async () => {
    const given = sizes === undefined ? undefined : parseSizes(sizes.slice('--sizes='.length));
    const text = await benchScale({ quick, pathOf }, given);
    await show('Scale', `scale ${sizes ?? ''}`.trim(), `Machine: ${describeMachine()}. ${text}`);
  });
}

async function benchStalls(): Promise<void> {
  const measured = await measureStalls((table) => console.log(table));
  await show('Stalls of the event loop', 'stalls', stallsSection(measured, describeMachine()));
  for (const failure of pastLimit(measured)) {
    console.error(failure);
    process.exitCode = 1;
  }
}

async function benchNetwork(): Promise<void> {
  for (const [name, measure] of Object.entries(NETWORK_PARTS)) {
    if (networkParts.length > 0 && !networkParts.includes(name)) continue;
    await benchAlone(`Network: ${name}`, `network ${name}`, measure);
  }
}

function benchAlone(heading: string, part: string, measure: NetworkBenchPart): Promise<void> {
  return unlessFailed(heading, async () =>
    publish(heading, part, await measure({ quick, pathOf })),
  );
}

/** A part that fails, as for want of its peer program, does not stop the others. */
async function unlessFailed(heading: string, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    console.error(`${heading} is not measured: ${messageOf(error)}`);
    process.exitCode = 1;
  }
}

/** The API beside kube-apiserver, whose programs may be missing: the other parts are done by then. */
async function benchKubernetes(): Promise<void> {
  const programs = await findKubePrograms(pathOf('kube-apiserver'), pathOf('etcd')).catch(
    (error: unknown) => {
      console.error(`kubernetes is not measured: ${messageOf(error)}`);
      process.exit(1);
    },
  );
  const interrupted = new AbortController();
  // A signal to the whole process group arrives twice.
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interrupted.abort());
  await onLab('benchkube', 1, async (lab) => {
    const report = (line: string) => console.log(line);
    const { signal } = interrupted;
    const turns = await compareWithKubernetes(lab, { programs, report, signal });
    const section = kubernetesSection(turns, programs.versions, describeMachine());
    await show('The API beside kube-apiserver', 'kubernetes', section);
  });
}

/** Many objects, many watches. */
async function benchMany(): Promise<void> {
  const rows: Row[] = [];
  // A fresh node for each: memory that ten thousand connections leave behind must not count for pods.
  for (const part of [benchWatches, benchMemory]) {
    await onLab('bench1', 1, async (lab) => {
      rows.push(...(await part(lab)));
    });
  }
  await publish('Many objects, many watches', 'memory', rows);
}

/** Prints the table of a part, and saves it under `heading` if that is wanted. */
async function publish(heading: string, part: string, rows: readonly Row[]): Promise<void> {
  await show(heading, part, `Machine: ${describeMachine()}.\n\n${rowsTable(rows)}`);
  for (const { what, measured, goal } of rows.filter(({ isMissed }) => isMissed)) {
    console.error(`MISSED: ${what}: ${measured}; ${goal}`);
    process.exitCode = 1;
  }
}

async function show(heading: string, part: string, text: string): Promise<void> {
  console.log(`\n${text}`);
  if (save) await saveResults(heading, { part, text });
}

function describeMachine(): string {
  return `${describeCores()}, load average ${loadavg()[0]?.toFixed(0)} at the end`;
}

/** Pods of one node. */
async function benchNode(): Promise<void> {
  await onLab('bench1', 1, async (lab) => {
    const rows = await benchPods(lab, quick ? { singles: 10, replicas: [30], idle: 0 } : {});
    await publish('Pods', 'pods', [...rows, await stallRow(lab.name, 'meanwhile')]);
  });
}

/** The product as users meet it, through its API. */
async function benchProduct(): Promise<void> {
  const rows: Row[] = [];
  const add = (...more: readonly Row[]) => {
    rows.push(...more);
    for (const { what, measured, goal } of more) console.log(`${what}: ${measured} (${goal})`);
  };
  await onLab('bench1', 1, async (lab) => {
    add(...(await benchApi(lab, 'one node', { create: 4000, get: 8000, list: 600 })));
  });
  await onLab('bench1', 1, async (lab) => add(...(await benchReaders(lab))));
  await onLab('bench3', 3, async (lab) => {
    add(...(await benchApi(lab, 'three nodes', { create: 1000 })));
  });
  await publish('API throughput', 'api', rows);
}

async function onLab(
  name: string,
  nodes: number,
  work: (lab: Awaited<ReturnType<typeof startBenchLab>>) => Promise<void>,
): Promise<void> {
  const lab = await startBenchLab(name, nodes);
  try {
    await work(lab);
  } finally {
    await lab.end();
  }
}
