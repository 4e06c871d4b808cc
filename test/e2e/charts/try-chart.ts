/** Tries the shape of a chart with Helm: install, upgrade, a check of each need, uninstall. */

import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { stockProgram } from '../../support/stock-program.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { buildNodeImage } from '../support/node-image.ts';

export type Chart = {
  /** Of the release and its namespace. */
  readonly name: string;
  readonly needs: readonly string[];
  /** It takes this port of the nodes and the next. */
  readonly port: number;
};

const STAND_IN = join(import.meta.dirname, '../../fixtures/charts/stand-in');
const TABLE = join(import.meta.dirname, '../../../docs/reference/helm-charts.md');
export const FIRST_PORT = 21_000;
/** These are checked in a pod of the DaemonSet, all others in the first of WORKLOADS. */
const OF_NODES = ['daemonset', 'host', 'logs', 'csi', 'devices'];
const WORKLOADS = ['statefulset', 'deployment', 'daemonset'];

/** The charts of the table in docs/reference/helm-charts.md. */
export async function readCharts(): Promise<Chart[]> {
  const rows = (await readFile(TABLE, 'utf8')).matchAll(/^\| [\w-]+\/([\w-]+) +\|([^|]+)\|/gm);
  return Array.from(rows, ([, name = '', needs = ''], index) => ({
    name,
    needs: needs.trim().split(', '),
    port: FIRST_PORT + 2 * index,
  }));
}

/** Loads the image of the stand-in on all hosts. */
export async function loadStandIn(cluster: TestCluster): Promise<void> {
  await cluster.load(await buildNodeImage('stand-in:1', new URL('./stand-in.ts', import.meta.url)));
}

/** Rejects if Helm fails or warns, or a need is not met. */
export async function tryChart(cluster: TestCluster, chart: Chart): Promise<void> {
  const { name, needs, port } = chart;
  const HOME = await mkdtemp(join(tmpdir(), 'skein-helm-'));
  const helm = async (...args: string[]) => {
    const env = { HOME, KUBECONFIG: cluster.kubeconfig, HELM_NAMESPACE: name };
    const { stderr } = await promisify(execFile)(
      stockProgram('helm'),
      [...args, '--wait', '--timeout=90s'],
      { env },
    );
    if (stderr !== '') throw new Error(`helm ${args[0]}: ${stderr}`);
  };
  const values = `--set=port=${port},${needs.map((need) => `needs.${need}=true`)}`;
  try {
    await helm('install', name, STAND_IN, values, '--create-namespace');
    await helm('upgrade', name, STAND_IN, values);
    await checkNeeds(cluster, chart);
  } finally {
    await helm('uninstall', name, '--ignore-not-found').finally(() =>
      rm(HOME, { recursive: true }),
    );
    await cluster.kubectl(['delete', 'namespace', name, '--wait=false', '--ignore-not-found']);
  }
}

async function checkNeeds(cluster: TestCluster, { name, needs }: Chart): Promise<void> {
  const main = WORKLOADS.find((kind) => needs.includes(kind));
  const byWorkload = Map.groupBy(needs, (need) => (OF_NODES.includes(need) ? 'daemonset' : main));
  for (const [kind, own] of byWorkload) {
    const exec = ['-n', name, 'exec', `${kind}/${kind}`, '--', '/bin/node', '/program.mjs', ...own];
    // Endpoints, DNS and metrics follow a new pod with a delay.
    await waitFor(`the needs of ${name}`, () => cluster.kubectl(exec));
  }
}
