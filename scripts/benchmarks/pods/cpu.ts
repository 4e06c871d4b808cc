/**
 * The CPU time of a pod's start and of an exec probe: this checkout with crun and with runc, beside
 * release 0.5.0 with runc. Three labs of one host take turns.
 */

import { stat } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { LabCluster, labDown } from '../../../src/lab/index.ts';
import { installRelease } from '../../../test/e2e/support/releases.ts';
import { buildProgram } from '../common/built-program.ts';
import { type BenchLabOptions, startBenchLab } from '../common/lab.ts';
import { isReady } from '../common/pod-watch.ts';
import { median, type Row } from '../common/report.ts';
import { endAtDisposalOrSignal } from '../common/signals.ts';
import { type HostCpu, meterHost } from './host-cpu.ts';
import { DEADLINE_MS, HOST, PODS, SPEC, Workload } from './workload.ts';

const RELEASE = '0.5.0';
const PODS_PER_ROUND = 10;
const PROBING_MS = 10_000;
/** Time for the events and the status that follow a pod's start, or its deletion. */
const SETTLE_MS = 1_000;
/** A directory of the host. Each probe appends one byte to the file `count` in it. */
const COUNTER = '/var/probes';
const PROBED_SPEC = {
  ...SPEC,
  volumes: [{ name: 'counter', hostPath: { path: COUNTER, type: 'DirectoryOrCreate' } }],
  containers: SPEC.containers.map((container) => ({
    ...container,
    volumeMounts: [{ name: 'counter', mountPath: COUNTER }],
    readinessProbe: {
      exec: { command: ['sh', '-c', `echo >>${COUNTER}/count`] },
      periodSeconds: 1,
      timeoutSeconds: 10,
    },
  })),
};

type SideName = 'release' | 'runc' | 'crun';
type Side = {
  readonly name: SideName;
  readonly workload: Workload;
  readonly readCpu: () => Promise<HostCpu>;
};
/** The cost of one start or probe on each side. */
type Round = ReadonlyMap<SideName, HostCpu>;

/** Throws if crun does not work on this machine. */
export async function benchPodCpu(quick: boolean): Promise<Row[]> {
  const release = (await installRelease(RELEASE)).program;
  const program = await buildProgram();
  const cleanup = new AsyncDisposableStack();
  await using _ = endAtDisposalOrSignal(() => cleanup.disposeAsync());
  const sides = [
    await startSide(cleanup, 'crun', { program, ociRuntime: 'crun' }),
    await startSide(cleanup, 'runc', { program, ociRuntime: 'runc' }),
    await startSide(cleanup, 'release', { program: release, ociRuntime: 'runc' }),
  ];
  const count = quick ? 1 : 7;
  // The first pods pay for what is loaded and cached at first use.
  await costOfStarts(sides);
  const starts: Round[] = [];
  while (starts.length < count) starts.push(await costOfStarts(sides));
  await startPods(sides, PROBED_SPEC);
  await costOfProbes(sides);
  const probes: Round[] = [];
  while (probes.length < count) probes.push(await costOfProbes(sides));
  return [...rowsOf("a pod's start", 0.7, starts), ...rowsOf('an exec probe', 0.5, probes)];
}

async function startSide(
  cleanup: AsyncDisposableStack,
  name: SideName,
  options: BenchLabOptions,
): Promise<Side> {
  const lab = `cpu-${name}`;
  cleanup.defer(() => labDown(lab, () => {}));
  const client = await ApiClient.fromKubeconfig((await startBenchLab(lab, 1, options)).kubeconfig);
  const workload = new Workload(client, await LabCluster.open(lab));
  cleanup.defer(() => {
    workload.endWatch();
    client.close();
  });
  return { name, workload, readCpu: await meterHost(lab, HOST) };
}

async function costOfStarts(sides: readonly Side[]): Promise<Round> {
  const ends = sides.map(async ({ name, readCpu }) => {
    const before = await readCpu();
    return async () => [name, each(before, await readCpu(), PODS_PER_ROUND)] as const;
  });
  const begun = await Promise.all(ends);
  await startPods(sides, SPEC);
  const round = new Map(await Promise.all(begun.map((end) => end())));
  await Promise.all(sides.map(({ workload }) => deletePods(workload)));
  return round;
}

/** The pods of all sides are being probed. */
async function costOfProbes(sides: readonly Side[]): Promise<Round> {
  const costs = sides.map(async ({ name, workload, readCpu }) => {
    const file = `${workload.lab.directory(HOST)}/root${COUNTER}/count`;
    const read = async () => ({ cpu: await readCpu(), probes: (await stat(file)).size });
    const before = await read();
    await pause(PROBING_MS);
    const after = await read();
    return [name, each(before.cpu, after.cpu, after.probes - before.probes)] as const;
  });
  return new Map(await Promise.all(costs));
}

/** One pod at a time, each until it is Ready. The sides take turns. */
async function startPods(sides: readonly Side[], spec: object): Promise<void> {
  for (let index = 0; index < PODS_PER_ROUND; index++) {
    const name = `pod-${index}`;
    for (const { workload } of index % 2 === 0 ? sides : sides.toReversed()) {
      const { client, watch } = workload;
      await client.json(HOST, PODS, { method: 'POST', body: { metadata: { name }, spec } });
      if (!(await watch.until(name, isReady, DEADLINE_MS))) throw new Error(`${name} is not Ready`);
    }
  }
  await pause(SETTLE_MS);
}

async function deletePods({ client, watch }: Workload): Promise<void> {
  await client.json(HOST, PODS, { method: 'DELETE' });
  const isGone = await watch.untilAll((pods) => pods.length === 0, DEADLINE_MS);
  if (!isGone) throw new Error('the pods are not deleted');
  await pause(SETTLE_MS);
}

function each(before: HostCpu, after: HostCpu, count: number): HostCpu {
  const of = (part: keyof HostCpu) => (after[part] - before[part]) / count;
  return { all: of('all'), skein: of('skein'), docker: of('docker') };
}

function rowsOf(what: string, goal: number, rounds: readonly Round[]): Row[] {
  const costsOf = (side: SideName) => rounds.flatMap((round) => round.get(side) ?? []);
  const ms = (side: SideName, part: (cost: HostCpu) => number) =>
    `${median(costsOf(side).map(part)).toFixed(1)} ms`;
  const total = (side: SideName) => ms(side, ({ all }) => all);
  const parts = (side: SideName) =>
    `Skein ${ms(side, ({ skein }) => skein)}, Docker ${ms(side, ({ docker }) => docker)}, ` +
    `in pods ${ms(side, ({ all, skein, docker }) => all - skein - docker)}`;
  return (['crun', 'runc'] as const).map((side) => {
    const ratios = costsOf(side).map(
      ({ all }, at) => all / (costsOf('release')[at]?.all ?? Number.NaN),
    );
    const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
    return {
      what: `CPU of ${what}, with ${side}`,
      measured: `${total(side)}, ${median(ratios).toFixed(2)} of ${RELEASE} (${range})`,
      peer: `${RELEASE} with runc: ${total('release')}`,
      goal: side === 'crun' ? `${goal} of ${RELEASE}` : 'none',
      profile: `${parts(side)}${side === 'runc' ? `; ${RELEASE}: ${parts('release')}` : ''}`,
    };
  });
}
