/** `scripts/bench churn`: whether nodes return to their size after many pods have come and gone. */

import { setTimeout as pause } from 'node:timers/promises';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { HOLLOW_KEY } from '../../../src/lab/hollow/protocol.ts';
import { labHollow } from '../../../src/lab/index.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import { resident } from '../api/memory.ts';
import { buildProgram } from '../common/built-program.ts';
import { startBenchLab } from '../common/lab.ts';
import type { Row } from '../common/report.ts';
import { pssAmong } from '../node/shared-memory.ts';

/** `real` pods run in containers on the worker and the leader, `hollow` ones on hollow workers. */
type Churn = { readonly real: number; readonly hollow: number };
type Size = Readonly<Record<'nowMib' | 'peakMib' | 'anonymousMib', number>>;

const FULL = { real: 300, hollow: 2550, settleMs: 75_000, quietMs: 900_000 };
const QUICK = { real: 10, hollow: 100, settleMs: 5000, quietMs: 5000 };
const ROLES = { node1: 'the leader', node2: 'a worker' };
const HOST = 'node1';
const NAMESPACES = '/api/v1/namespaces';
const NAMESPACE = 'churn';
const JOBS = `/apis/batch/v1/namespaces/${NAMESPACE}/jobs`;
const PARALLELISM = 20;
const WAIT = { deadlineMs: 900_000 };
const ON_HOLLOW = {
  nodeSelector: { [HOLLOW_KEY]: 'true' },
  tolerations: [{ key: HOLLOW_KEY, operator: 'Exists' }],
};

/** Builds dist/ and measures it. */
export async function benchChurn(quick: boolean): Promise<Row[]> {
  const { settleMs, quietMs, ...pods } = quick ? QUICK : FULL;
  const lab = await startBenchLab('benchchurn', 1, { workers: 1, program: await buildProgram() });
  try {
    await labHollow({ name: lab.name, nodes: 2, report: () => {} });
    const measure = () =>
      Promise.all(Object.keys(ROLES).map(async (host) => sizeOf(await lab.skeinPid(host))));
    await pause(settleMs);
    const before = await measure();
    await churn(lab.kubeconfig, pods);
    await pause(quietMs);
    const after = await measure();
    return Object.values(ROLES).map((role, at) => {
      const [start, end] = [before[at], after[at]] as [Size, Size];
      const change = (key: keyof Size) =>
        `${end[key]} MiB (${(end[key] / start[key]).toFixed(2)} x of ${start[key]})`;
      return {
        what: `resident memory of ${role}, ${quietMs / 1000} s after ${pods.real + pods.hollow} pods (${pods.real} in containers)`,
        measured: `${change('nowMib')}, anonymous ${change('anonymousMib')}; peak ${end.peakMib} MiB`,
        goal: '1.2 x',
      };
    });
  } finally {
    await lab.end();
  }
}

async function sizeOf(pid: number): Promise<Size> {
  const anonymousMib = (await pssAmong([pid])).get(pid)?.anonymousMib ?? Number.NaN;
  return { ...(await resident(pid)), anonymousMib: Math.round(anonymousMib) };
}

/** Runs the pods as two Jobs, and resolves when their namespace is gone with all its Events. */
async function churn(kubeconfig: string, { real, hollow }: Churn): Promise<void> {
  const client = await ApiClient.fromKubeconfig(kubeconfig);
  const path = `${NAMESPACES}/${NAMESPACE}`;
  try {
    const body = { metadata: { name: NAMESPACE } };
    await client.json(HOST, NAMESPACES, { method: 'POST', body });
    await Promise.all([
      runJob(client, job('real', real)),
      runJob(client, job('hollow', hollow, ON_HOLLOW)),
    ]);
    await client.json(HOST, path, { method: 'DELETE' });
    await waitUntil('the deletion', async () => (await client.call(HOST, path)).code === 404, WAIT);
  } finally {
    client.close();
  }
}

async function runJob(client: ApiClient, body: ReturnType<typeof job>): Promise<void> {
  const { name } = body.metadata;
  await client.json(HOST, JOBS, { method: 'POST', body });
  const read = () => client.json<{ status: { completionTime?: string } }>(HOST, `${JOBS}/${name}`);
  await waitUntil(`the Job ${name}`, async () => (await read()).status.completionTime, WAIT);
}

function job(name: string, completions: number, placement: object = {}) {
  const containers = [
    { name, image: 'busybox:latest', imagePullPolicy: 'Never', command: ['true'] },
  ];
  const template = { spec: { restartPolicy: 'Never', containers, ...placement } };
  return { metadata: { name }, spec: { completions, parallelism: PARALLELISM, template } };
}
