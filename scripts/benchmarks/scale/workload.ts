/** The pods of `scripts/bench scale`, and the waits for them. */

import { setTimeout as pause } from 'node:timers/promises';
import { HOLLOW_KEY, PHASE_ANNOTATION } from '../../../src/lab/hollow/protocol.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import type { Deployment } from '../../../src/resources/generated/kinds.ts';
import type { ApiClient } from '../common/api-client.ts';
import { cpuSecondsOf } from '../common/hosts.ts';
import { runLoad } from '../common/http-load.ts';
import type { LoadTarget } from '../common/load-request.ts';
import type { Cost } from './figures.ts';

export const PODS = '/api/v1/namespaces/default/pods';
/** For one wait; 100,000 pods take 20 to 40 minutes on two cores. */
export const DEADLINE_MS = 90 * 60_000;

/** These pods are scheduled before the measurement, so that loading the code is not counted. */
export const WARM_UP_PODS = 100;
/** The most replicas of one Deployment. */
export const REPLICAS_MAX = 250;

const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';
const CONNECTIONS = 16;
const CALM_MS = 2000;
const POD_SPEC = {
  nodeSelector: { [HOLLOW_KEY]: 'true' },
  tolerations: [{ key: HOLLOW_KEY, operator: 'Exists' }],
  containers: [
    { name: 'app', image: 'app:1', resources: { requests: { cpu: '100m', memory: '128Mi' } } },
  ],
};

/** The cost of `work` for each of the processes. */
export async function costOf(pids: readonly number[], work: () => Promise<unknown>): Promise<Cost> {
  const read = () => Promise.all(pids.map((pid) => cpuSecondsOf([pid])));
  const before = await read();
  const startMs = performance.now();
  await work();
  const wallMs = performance.now() - startMs;
  return { wallMs, cpuMs: (await read()).map((now, at) => 1000 * (now - (before[at] ?? 0))) };
}

/** Creates pods that stay Pending on their nodes, and resolves when all are bound. */
export async function schedule(
  client: ApiClient,
  target: LoadTarget,
  count: number,
): Promise<void> {
  const metadata = { generateName: 'bound-', annotations: { [PHASE_ANNOTATION]: 'Pending' } };
  const body = JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata, spec: POD_SPEC });
  const request = { method: 'POST', path: PODS, body };
  const { refused } = await runLoad(target, { connections: CONNECTIONS, count }, () => request);
  if (Object.keys(refused).length > 0) throw new Error(`pods refused: ${JSON.stringify(refused)}`);
  await client.watchUntil(`${PODS}?fieldSelector=spec.nodeName%3D`, (pods) => pods.length === 0);
}

/** Creates Deployments to bring the total number of pods from `had` to `pods`. */
export async function deploy(client: ApiClient, pods: number, had = 0): Promise<void> {
  for (const one of deploymentsOf(pods, had)) await client.send('POST', DEPLOYMENTS, one);
}

/** The Deployments that bring the pods from `had` to `pods`. */
export function* deploymentsOf(pods: number, had = 0): Generator<Deployment> {
  for (let made = had; made < pods; made += REPLICAS_MAX) {
    const labels = { app: `app-${made}` };
    yield {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name: labels.app, namespace: 'default' },
      spec: {
        replicas: Math.min(REPLICAS_MAX, pods - made),
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: POD_SPEC },
      },
    };
  }
}

/** Resolves when the number of Ready pods of all Deployments satisfies `isDone`. */
export function readyPods(client: ApiClient, isDone: (ready: number) => boolean): Promise<void> {
  return client.watchUntil(DEPLOYMENTS, (all) =>
    isDone(all.reduce((sum, { status }) => sum + (status?.readyReplicas ?? 0), 0)),
  );
}

/**
 * Resolves when each process uses less than a third of a core, so that earlier work is not counted.
 */
export async function calmDown(pids: readonly number[]): Promise<void> {
  const isCalm = async () => {
    const { cpuMs, wallMs } = await costOf(pids, () => pause(CALM_MS));
    return Math.max(...cpuMs) < wallMs / 3;
  };
  await waitUntil('the servers to finish their work', isCalm, { deadlineMs: DEADLINE_MS });
}
