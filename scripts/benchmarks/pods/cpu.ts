/**
 * The CPU time of a pod's start and of an exec probe, and how long the start takes: this checkout on
 * containerd with crun and on Docker with crun and with runc, beside release 0.5.0 on Docker with
 * runc. Four labs of one host take turns.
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

/** The sides that are compared with the release, as their rows name them. */
const OURS = {
  cri: 'containerd and crun',
  crun: 'Docker and crun',
  runc: 'Docker and runc',
} as const;

type SideName = keyof typeof OURS | 'release';
/** The goal of each side, as a share of the release's figure. */
type Goals = Partial<Record<SideName, number>>;
type Side = {
  readonly name: SideName;
  readonly workload: Workload;
  readonly readCpu: () => Promise<HostCpu>;
};
/** The cost of one start or probe on each side. */
type Round<Cost = HostCpu> = ReadonlyMap<SideName, Cost>;
/** `waitMs` lasts from the API call until the pod is seen to be Ready. */
type StartCost = HostCpu & { readonly waitMs: number };

/** Throws if crun does not work on this machine. */
export async function benchPodCpu(quick: boolean): Promise<Row[]> {
  const release = (await installRelease(RELEASE)).program;
  const program = await buildProgram();
  const cleanup = new AsyncDisposableStack();
  await using _ = endAtDisposalOrSignal(() => cleanup.disposeAsync());
  const sides = [
    await startSide(cleanup, 'cri', { program, runtime: 'containerd', ociRuntime: 'crun' }),
    await startSide(cleanup, 'crun', { program, ociRuntime: 'crun' }),
    await startSide(cleanup, 'runc', { program, ociRuntime: 'runc' }),
    await startSide(cleanup, 'release', { program: release, ociRuntime: 'runc' }),
  ];
  const count = quick ? 1 : 7;
  // The first pods pay for what is loaded and cached at first use.
  await costOfStarts(sides);
  const starts: Round<StartCost>[] = [];
  while (starts.length < count) starts.push(await costOfStarts(sides));
  await startPods(sides, PROBED_SPEC);
  await costOfProbes(sides);
  const probes: Round[] = [];
  while (probes.length < count) probes.push(await costOfProbes(sides));
  return [
    ...cpuRows("a pod's start", { cri: 0.5, crun: 0.7 }, starts),
    ...rowsOf("time of a pod's start", { cri: 0.5 }, starts, ({ waitMs }) => waitMs),
    ...cpuRows('an exec probe', { crun: 0.5 }, probes),
  ];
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

async function costOfStarts(sides: readonly Side[]): Promise<Round<StartCost>> {
  const begun = await Promise.all(
    sides.map(async (side) => ({ ...side, before: await side.readCpu() })),
  );
  const waits = await startPods(sides, SPEC);
  const costs = begun.map(async ({ name, readCpu, before }) => {
    const cpu = each(before, await readCpu(), PODS_PER_ROUND);
    return [name, { ...cpu, waitMs: median(waits.get(name) ?? []) }] as const;
  });
  const round = new Map(await Promise.all(costs));
  await Promise.all(sides.map(({ workload }) => deletePods(workload)));
  return round;
}

/**
 * Measures the CPU time of one exec probe. The probed pods must already be running on all sides.
 */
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

/**
 * Starts pods one at a time, and waits until each is Ready. The sides take turns. Returns the
 * waiting times in milliseconds.
 */
async function startPods(sides: readonly Side[], spec: object): Promise<Round<number[]>> {
  const waits = new Map<SideName, number[]>(sides.map(({ name }) => [name, []]));
  for (let index = 0; index < PODS_PER_ROUND; index++) {
    const name = `pod-${index}`;
    for (const { name: side, workload } of index % 2 === 0 ? sides : sides.toReversed()) {
      const { client, watch } = workload;
      const askedMs = performance.now();
      await client.json(HOST, PODS, { method: 'POST', body: { metadata: { name }, spec } });
      if (!(await watch.until(name, isReady, DEADLINE_MS))) throw new Error(`${name} is not Ready`);
      waits.get(side)?.push(performance.now() - askedMs);
    }
  }
  await pause(SETTLE_MS);
  return waits;
}

async function deletePods({ client, watch }: Workload): Promise<void> {
  await client.json(HOST, PODS, { method: 'DELETE' });
  const isGone = await watch.untilAll((pods) => pods.length === 0, DEADLINE_MS);
  if (!isGone) throw new Error('the pods are not deleted');
  await pause(SETTLE_MS);
}

function each(before: HostCpu, after: HostCpu, count: number): HostCpu {
  const of = (part: keyof HostCpu) => (after[part] - before[part]) / count;
  return { all: of('all'), skein: of('skein'), runtime: of('runtime') };
}

function cpuRows(what: string, goals: Goals, rounds: readonly Round[]): Row[] {
  const parts = (side: SideName) => {
    const ms = (part: (cost: HostCpu) => number) => medianMs(figuresOf(rounds, side, part));
    const inPods = ms(({ all, skein, runtime }) => all - skein - runtime);
    return `Skein ${ms(({ skein }) => skein)}, runtime ${ms(({ runtime }) => runtime)}, in pods ${inPods}`;
  };
  const profiles = [
    parts('cri'),
    parts('crun'),
    `${parts('runc')}; ${RELEASE}: ${parts('release')}`,
  ];
  const rows = rowsOf(`CPU of ${what}`, goals, rounds, ({ all }) => all);
  return rows.map((row, at) => ({ ...row, profile: profiles[at] ?? '' }));
}

/** Returns a row for each of `OURS`. The ratios compare figures of the same round. */
function rowsOf<Cost>(
  what: string,
  goals: Goals,
  rounds: readonly Round<Cost>[],
  figure: (cost: Cost) => number,
): Row[] {
  const release = figuresOf(rounds, 'release', figure);
  return (Object.keys(OURS) as (keyof typeof OURS)[]).map((side) => {
    const ours = figuresOf(rounds, side, figure);
    const ratios = ours.map((ms, at) => ms / (release[at] ?? Number.NaN));
    const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
    return {
      what: `${what}, with ${OURS[side]}`,
      measured: `${medianMs(ours)}, ${median(ratios).toFixed(2)} of ${RELEASE} (${range})`,
      peer: `${RELEASE} with Docker and runc: ${medianMs(release)}`,
      goal: goals[side] === undefined ? 'none' : `${goals[side]} of ${RELEASE}`,
    };
  });
}

function figuresOf<Cost>(
  rounds: readonly Round<Cost>[],
  side: SideName,
  figure: (cost: Cost) => number,
): number[] {
  return rounds.flatMap((round) => round.get(side) ?? []).map(figure);
}

const medianMs = (figures: readonly number[]): string => `${median(figures).toFixed(1)} ms`;
