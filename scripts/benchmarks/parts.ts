/** The parts of `scripts/bench`, in the order in which they run. */

import type { ReleaseName } from '../../test/e2e/support/releases.ts';
import { benchFairness } from './api/fairness.ts';
import { benchMemory } from './api/memory.ts';
import { benchReaders } from './api/readers.ts';
import { measureStalls, pastLimit, stallsSection } from './api/stalls.ts';
import { benchApi } from './api/throughput.ts';
import { benchWatches } from './api/watches.ts';
import { benchChaos } from './chaos/index.ts';
import { findEtcd } from './common/etcd.ts';
import { describeMachine } from './common/hardware.ts';
import { onBenchLab } from './common/lab.ts';
import { stallRow } from './common/limits.ts';
import type { Part, PartOptions, Report } from './common/part.ts';
import type { Row } from './common/report.ts';
import { measureConsensus } from './consensus/compare.ts';
import { FULL, QUICK } from './consensus/plan.ts';
import { consensusSection } from './consensus/table.ts';
import { benchEveryday } from './everyday/index.ts';
import { benchFailover, FAILOVER_PARTS } from './failover/index.ts';
import { benchIdle } from './idle/index.ts';
import { benchIngress } from './ingress/index.ts';
import { compareWithKubernetes } from './kubernetes/compare.ts';
import { findKubePrograms } from './kubernetes/kube-apiserver.ts';
import { kubernetesSection } from './kubernetes/table.ts';
import { NETWORK_PARTS } from './network/index.ts';
import { benchPressure } from './node/pressure.ts';
import { benchPods } from './pods/startup.ts';
import { parseSizes } from './scale/figures.ts';
import { benchScale } from './scale/index.ts';

/** Parts that need a browser, the package's builder or the tests' labs are loaded when they run. */
export const PARTS: readonly Part[] = [
  part('three-nodes', 'Three nodes beside Kubernetes', async (options) =>
    (await import('./three-nodes/index.ts')).benchThreeNodes(options),
  ),
  part('idle', 'Idle node', benchIdle),
  part('footprint', 'Memory of a whole node', async ({ quick }) =>
    (await import('./node/footprint.ts')).benchFootprint(quick),
  ),
  part('everyday', 'Everyday work', benchEveryday),
  part('scale', 'Scale', scale),
  part('growth', 'Growth of the cost of a pod', async ({ quick }) =>
    (await import('./growth/index.ts')).benchGrowth(quick),
  ),
  part('api', 'API throughput', api),
  part('pods', 'Pods', pods),
  part('pod-cpu', 'CPU of pods', async ({ quick }) =>
    (await import('./pods/cpu.ts')).benchPodCpu(quick),
  ),
  part('start', 'Start', async ({ quick }) => (await import('./node/start.ts')).benchStart(quick)),
  part('failover applications', 'Applications after a power cut', async (options) =>
    (await import('./applications/index.ts')).benchApplications(options),
  ),
  ...Object.entries(FAILOVER_PARTS).map(([name, faults]) =>
    part(`failover ${name}`, `Fail-over: ${name}`, ({ quick }) => benchFailover(faults, quick)),
  ),
  part('witness', 'Witness', async ({ quick }) =>
    (await import('./witness/index.ts')).benchWitness(quick),
  ),
  part('consensus', 'Consensus and store beside etcd', consensus),
  part('console', 'Console', async ({ quick }) => {
    const { benchConsole } = await import('./console/index.ts');
    return onBenchLab('benchui', 1, (lab) => benchConsole(lab, quick));
  }),
  part('memory', 'Many objects, many watches', async () => [
    // Use a fresh node for each, so that memory left over from ten thousand connections is not
    // counted for the pods.
    ...(await onBenchLab('bench1', 1, benchWatches)),
    ...(await onBenchLab('bench1', 1, benchMemory)),
  ]),
  part('churn', 'Memory after many pods', async ({ quick }) =>
    (await import('./soak/churn.ts')).benchChurn(quick),
  ),
  part('fairness', 'Fairness', ({ quick }) => benchFairness(quick)),
  part('pressure', 'The machine under pressure', ({ quick }) => benchPressure(quick)),
  part('stalls', 'Stalls of the event loop', stalls),
  ...Object.entries(NETWORK_PARTS).map(([name, measure]) =>
    part(`network ${name}`, `Network: ${name}`, measure),
  ),
  part('ingress', 'Ingress', benchIngress),
  part('chaos', 'Chaos', benchChaos),
  part('logs', 'Logs', async ({ quick }) => (await import('./pods/logs.ts')).benchLogs(quick)),
  part('volumes', 'Replicated volumes', async ({ quick }) =>
    (await import('./volumes/index.ts')).benchVolumes(quick),
  ),
  part('volumes-nbd', 'Replicated volumes on NBD devices', async ({ quick }) =>
    (await import('./volumes/guest.ts')).benchVolumesInGuest(quick),
  ),
  part('fleet', 'Fleet', async ({ quick }) => (await import('./fleet/index.ts')).benchFleet(quick)),
  part('fleet', 'Fleet: fail-over', async ({ quick }) =>
    (await import('./fleet/index.ts')).benchFleetFailover(quick),
  ),
  // This part must be last, because it takes over SIGINT and SIGTERM.
  part('kubernetes', 'The API beside kube-apiserver', kubernetes),
];

/** The part that `--against` adds. */
export function partAgainst(release: ReleaseName): Part {
  return part(`--against ${release}`, 'Beside a release', async ({ quick }) =>
    (await import('./against/index.ts')).benchAgainst(release, quick),
  );
}

function part(command: string, heading: string, measure: Part['measure']): Part {
  return { command, heading, measure };
}

async function scale({ sizes, ...options }: PartOptions): Promise<Report> {
  const text = await benchScale(options, sizes === undefined ? undefined : parseSizes(sizes));
  const flags = sizes === undefined ? [] : [`--sizes=${sizes}`];
  return { text: `Machine: ${describeMachine()}. ${text}`, flags };
}

async function api(): Promise<Row[]> {
  const rows: Row[] = [];
  const add = (more: readonly Row[]) => {
    rows.push(...more);
    for (const { what, measured } of more) console.log(`${what}: ${measured}`);
  };
  const goals = { create: 4000, get: 8000, list: 600 };
  add(await onBenchLab('bench1', 1, (lab) => benchApi(lab, 'one node', goals)));
  add(await onBenchLab('bench1', 1, benchReaders));
  add(await onBenchLab('bench3', 3, (lab) => benchApi(lab, 'three nodes', { create: 1000 })));
  return rows;
}

function pods({ quick }: PartOptions): Promise<Row[]> {
  return onBenchLab('bench1', 1, async (lab) => [
    ...(await benchPods(lab, quick ? { singles: 10, replicas: [30], idle: 0 } : {})),
    await stallRow(lab.name, 'meanwhile'),
  ]);
}

async function consensus({ quick, pathOf }: PartOptions): Promise<Report> {
  const options = {
    name: 'benchkv',
    etcd: pathOf('etcd') ?? (await findEtcd()),
    report: console.log,
  };
  return { text: consensusSection(await measureConsensus(quick ? QUICK : FULL, options)) };
}

async function stalls(): Promise<Report> {
  const measured = await measureStalls(console.log);
  return { text: stallsSection(measured, describeMachine()), failures: pastLimit(measured) };
}

async function kubernetes({ pathOf }: PartOptions): Promise<Report> {
  const programs = await findKubePrograms(pathOf('kube-apiserver'), pathOf('etcd'));
  const interrupted = new AbortController();
  // A signal to the whole process group arrives twice.
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interrupted.abort());
  const turns = await onBenchLab('benchkube', 1, (lab) =>
    compareWithKubernetes(lab, { programs, report: console.log, signal: interrupted.signal }),
  );
  return { text: kubernetesSection(turns, programs.versions, describeMachine()) };
}
