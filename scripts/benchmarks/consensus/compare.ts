/**
 * Compares Skein's consensus and store with etcd in one run, with the same hosts, disks and client.
 * A group of each product is running, and the two get each load in turn. Both are sent the same
 * bytes.
 */

import { etcdVersion } from '../common/etcd.ts';
import { type Hardware, measureHardware, measureSync } from '../common/hardware.ts';
import { type BenchHosts, startBenchHosts } from '../common/hosts.ts';
import { endAtDisposalOrSignal } from '../common/signals.ts';
import { type LoadFigures, measureLoad, warmUp } from './load.ts';
import { Group, type GroupOptions, PRODUCTS, type Product } from './peers.ts';
import { type Call, type Plan, SLOW_SYNC_MS, type Stage } from './plan.ts';
import { measureFailover, measureRestart } from './recovery.ts';
import { mountSlowDisk } from './slow-disk.ts';

export type ConsensusBenchOptions = {
  /** The name of the lab. */
  readonly name: string;
  /** Path of the etcd server. */
  readonly etcd: string;
  readonly report: (line: string) => void;
};

/** Each product's measurements, in the order of the rounds. */
export type Turns<Figure> = Readonly<Record<Product, Figure[]>>;

export type Comparison = {
  readonly setup: Stage['setup'];
  readonly call: Call;
  readonly clients: number;
  readonly turns: Turns<LoadFigures>;
};

/** Median times on a slow disk: etcd calls fdatasync, and Skein writes with O_DSYNC. */
export type SlowSyncs = { readonly fdatasyncMs: number; readonly dsyncMs: number };

export type ConsensusFigures = {
  readonly etcdVersion: string;
  readonly hardware: Hardware;
  readonly slowSyncs: SlowSyncs | undefined;
  readonly comparisons: readonly Comparison[];
  /** From SIGKILL of the leader to the next acknowledged write. */
  readonly failoverMs: Turns<number>;
  readonly logBytes: number;
  readonly restartSeconds: Turns<number>;
};

type Scene = ConsensusBenchOptions & {
  readonly lab: BenchHosts;
  readonly plan: Plan;
  /** Holds what the current stage has started. */
  stage: AsyncDisposableStack;
};

/** Measures what `plan` names. Stops everything that it started before it returns. */
export async function measureConsensus(
  plan: Plan,
  options: ConsensusBenchOptions,
): Promise<ConsensusFigures> {
  const lab = await startBenchHosts(options.name, 3);
  const scene: Scene = { ...options, lab, plan, stage: new AsyncDisposableStack() };
  await using _ = endAtDisposalOrSignal(() => scene.stage.disposeAsync().finally(() => lab.end()));
  return await measureStages(scene);
}

async function measureStages(scene: Scene): Promise<ConsensusFigures> {
  const { lab, plan, report } = scene;
  const hardware = await measureHardware(lab);
  const comparisons: Comparison[] = [];
  const [failoverMs, restartSeconds] = [noTurns<number>(), noTurns<number>()];
  let slowSyncs: SlowSyncs | undefined;
  for (const stage of plan.stages) {
    const slow = stage.setup === 'slow-disk' ? await mountSlowDisks(scene) : undefined;
    slowSyncs ??= slow?.syncs;
    const groups = await startGroups(scene, {
      reads: stage.setup === 'lease' ? 'lease' : 'quorum',
      ...(slow && { disks: slow.disks }),
    });
    comparisons.push(...(await compareLoads(scene, groups, stage)));
    for (let kill = 0; stage.setup === 'default' && kill < plan.kills; kill++) {
      for (const group of groups) failoverMs[group.product].push(await measureFailover(group));
    }
    await scene.stage.disposeAsync();
    scene.stage = new AsyncDisposableStack();
  }
  const lone = plan.logBytes > 0 ? await startGroups(scene, { members: 1, keepLog: true }) : [];
  for (const group of lone) {
    report(`${group.product}: writing a log for the restart`);
    restartSeconds[group.product].push(await measureRestart(group, plan.logBytes));
    await group.end();
  }
  return {
    etcdVersion: await etcdVersion(scene.etcd),
    hardware,
    slowSyncs,
    comparisons,
    failoverMs,
    logBytes: plan.logBytes,
    restartSeconds,
  };
}

/** Gives each host a slow disk. Throws if fdatasync or O_DSYNC is not slowed down. */
async function mountSlowDisks(scene: Scene): Promise<{ disks: string[]; syncs: SlowSyncs }> {
  const disks: string[] = [];
  while (disks.length < scene.lab.hosts.length) {
    const disk = scene.stage.adopt(await mountSlowDisk(SLOW_SYNC_MS), (one) => one.end());
    disks.push(disk.directory);
  }
  const [first = ''] = disks;
  const fdatasyncMs = (await measureSync(first, 'fdatasync')).p50;
  const dsyncMs = (await measureSync(first, 'O_DSYNC')).p50;
  if (Math.min(fdatasyncMs, dsyncMs) < SLOW_SYNC_MS) {
    throw new Error(`a slow disk took ${fdatasyncMs} ms for fdatasync, ${dsyncMs} ms with O_DSYNC`);
  }
  return { disks, syncs: { fdatasyncMs, dsyncMs } };
}

async function startGroups(scene: Scene, options: Omit<GroupOptions, 'etcd'>): Promise<Group[]> {
  const groups = PRODUCTS.map(
    (product) => new Group(product, scene.lab, { ...options, etcd: scene.etcd }),
  );
  for (const group of groups) scene.stage.defer(() => group.end());
  for (const group of groups) await group.start();
  return groups;
}

async function compareLoads(
  { plan, report }: Scene,
  groups: readonly Group[],
  { setup, calls }: Stage,
): Promise<Comparison[]> {
  const heaviest = { clients: Math.max(...plan.clients), seconds: plan.warmUpSeconds };
  for (const group of groups) await warmUp(group, calls, heaviest);
  const comparisons = calls.flatMap((call) =>
    plan.clients.map((clients) => ({ setup, call, clients, turns: noTurns<LoadFigures>() })),
  );
  for (let round = 0; round < plan.rounds; round++) {
    for (const { call, clients, turns } of comparisons) {
      for (const group of round % 2 === 0 ? groups : groups.toReversed()) {
        const figures = await measureLoad(group, { call, clients, seconds: plan.seconds });
        turns[group.product].push(figures);
        const text = `${figures.perSecond.toFixed(0)}/s, ${figures.cpuMs.toFixed(2)} ms of CPU each`;
        report(`${group.product}, ${setup}, ${call} by ${clients}: ${text}`);
      }
    }
  }
  return comparisons;
}

const noTurns = <Figure>(): Turns<Figure> => ({ etcd: [], Skein: [] });
