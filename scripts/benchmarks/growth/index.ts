/** `scripts/bench growth`: a leader's CPU time for a pod in a large cluster, beside a small one. */

import { type ChildProcess, fork } from 'node:child_process';
import { thresholdOf } from '../../../src/consensus/snapshot/threshold.ts';
import { launcherRuntime, type Runtime } from '../../lib/launcher.ts';
import type { Row } from '../common/report.ts';
import type { Size } from '../scale/figures.ts';
import type { Cost, Order } from './cluster.ts';

type Cluster = { readonly size: Size; readonly process: ChildProcess; readonly runs: Cost[] };
type Figures = Record<'podMs' | 'snapshotShareMs' | 'snapshotShareKib', number>;

const PROGRAM = new URL('./cluster.ts', import.meta.url);
const SMALL = { nodes: 10, pods: 1000 };
const PLANS = {
  full: { large: { nodes: 1000, pods: 100_000 }, warmUps: 1, rounds: 6 },
  quick: { large: { nodes: 15, pods: 1500 }, warmUps: 0, rounds: 1 },
} as const;
/**
 * The pods that each round creates. On average half of them exist during a round, so that half
 * counts toward the cluster's size.
 */
const PODS_OF_ROUND = 1000;

/** The two clusters take turns, so that a disturbance of the machine hits both. */
export async function benchGrowth(quick: boolean): Promise<Row[]> {
  const { large, warmUps, rounds } = PLANS[quick ? 'quick' : 'full'];
  const runtime = await launcherRuntime();
  const clusters = [start(SMALL, runtime), start(large, runtime)] as const;
  try {
    for (const one of clusters) {
      await ask(one, { kind: 'fill', ...one.size, pods: one.size.pods - PODS_OF_ROUND / 2 });
    }
    for (let round = -warmUps; round < rounds; round++) {
      for (const one of clusters) {
        const cost = await ask(one, { kind: 'run', pods: PODS_OF_ROUND });
        if (round >= 0) one.runs.push(cost);
      }
    }
    return rowsOf(large, await figuresOf(clusters[1]), await figuresOf(clusters[0]));
  } finally {
    for (const { process } of clusters) process.kill();
  }
}

function start(size: Size, { flags, env }: Runtime): Cluster {
  const options = { execArgv: [...flags], env: { ...process.env, ...env } };
  return { size, process: fork(PROGRAM, options), runs: [] };
}

/** Rejects if the process has ended, or does so first. */
function ask({ process, size }: Cluster, order: Order): Promise<Cost> {
  return new Promise((resolve, reject) => {
    const fail = () => reject(new Error(`the leader of ${size.nodes} nodes has ended`));
    process.once('exit', fail).once('message', (cost: Cost) => {
      process.off('exit', fail);
      resolve(cost);
    });
    process.send(order, (error) => error && fail());
  });
}

/**
 * Snapshots are too rare to occur in a short run. So one snapshot is taken, and its cost is divided
 * among the number of pods whose writes would trigger it.
 */
async function figuresOf(cluster: Cluster): Promise<Figures> {
  const { runs } = cluster;
  const perPod = (field: keyof Cost) =>
    runs.reduce((sum, cost) => sum + cost[field], 0) / (runs.length * PODS_OF_ROUND);
  const snapshot = await ask(cluster, { kind: 'snapshot' });
  const { snapshotEntries, snapshotBytes } = thresholdOf('replica', snapshot.bytes);
  const share = Math.max(perPod('entries') / snapshotEntries, perPod('bytes') / snapshotBytes);
  return {
    podMs: perPod('cpuMs') + share * snapshot.cpuMs,
    snapshotShareMs: share * snapshot.cpuMs,
    snapshotShareKib: (share * snapshot.bytes) / 1024,
  };
}

function rowsOf(size: Size, large: Figures, small: Figures): Row[] {
  const among = ({ pods }: Size) => `among ${pods.toLocaleString('en-US')}`;
  const row = (what: string, text: (figures: Figures) => string): Row => ({
    what,
    measured: text(large),
    peer: `${among(SMALL)}: ${text(small)}`,
    goal: 'none',
  });
  const cpu = row(
    `CPU of a leader for a pod ${among(size)}`,
    (one) => `${one.podMs.toFixed(2)} ms`,
  );
  const ratio = (large.podMs / small.podMs).toFixed(2);
  return [
    { ...cpu, measured: `${cpu.measured} (${ratio} x)`, goal: '1.5 x' },
    row('of that, its share of snapshots', (one) => `${one.snapshotShareMs.toFixed(2)} ms`),
    row('its share of their bytes', (one) => `${one.snapshotShareKib.toFixed(1)} KiB`),
  ];
}
