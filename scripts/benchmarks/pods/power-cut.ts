/** How soon the pods of a host are back after a power cut, beside plain Docker after the same cut. */

import { waitUntil } from '../../../src/lab/wait.ts';
import { isReady, type WatchedPod } from '../common/pod-watch.ts';
import type { Row } from '../common/report.ts';
import { DEADLINE_MS, HOST, PODS, type Workload } from './workload.ts';

/** Seconds since the power came back. */
type Return = {
  readonly docker: number;
  readonly first: number;
  readonly half: number;
  readonly all: number;
};

type ContainerStatuses = { readonly containerStatuses?: readonly { restartCount: number }[] };

const WAIT = { deadlineMs: DEADLINE_MS };

/** The host must run `count` replicas that have never restarted; it is left without pods. */
export async function benchPowerCut(workload: Workload, count: number): Promise<readonly Row[]> {
  const { docker, first, half, all } = await podsReturn(workload, count);
  await workload.undeploy();
  const raw = await containersReturn(workload, count);
  return [
    {
      what: `${count} pods after a power cut, from the host's start until all are Ready again`,
      measured: `${all.toFixed(1)} s, ${(all / raw).toFixed(2)} times raw Docker`,
      peer: `raw Docker: ${raw.toFixed(1)} s`,
      goal: 'none',
    },
    {
      what: 'of that, until Docker answers; until the first pod is Ready again; until half are',
      measured: `${docker.toFixed(1)} s; ${first.toFixed(1)} s; ${half.toFixed(1)} s`,
      goal: 'none',
    },
  ];
}

async function podsReturn(workload: Workload, count: number): Promise<Return> {
  workload.endWatch();
  const since = await cutPower(workload);
  const docker = since();
  await workload.lab.startHost(HOST);
  // The control socket may answer before the API, and a watch ends if its list fails.
  await waitUntil('the API', () => workload.client.json(HOST, `${PODS}?limit=1`), WAIT);
  const whenBack = async (wanted: number) => {
    const areBack = (pods: readonly WatchedPod[]) => pods.filter(isBack).length >= wanted;
    if (await workload.watch.untilAll(areBack, DEADLINE_MS)) return since();
    throw new Error(`fewer than ${wanted} of ${count} pods have returned after a power cut`);
  };
  const first = await whenBack(1);
  const half = await whenBack(count / 2);
  return { docker, first, half, all: await whenBack(count) };
}

/**
 * The baseline with plain Docker. It restarts the existing containers, whereas Skein, like a
 * kubelet, creates new ones.
 */
async function containersReturn(workload: Workload, count: number): Promise<number> {
  await workload.raw('create', count);
  workload.endWatch();
  const since = await cutPower(workload);
  const seconds = since() + (await workload.raw('restart', count));
  await workload.raw('remove', count);
  await workload.lab.startHost(HOST);
  return seconds;
}

/**
 * Cuts the host's power and boots it. Resolves when Docker answers, with a function that returns
 * the seconds since the power came back.
 */
async function cutPower({ lab }: Workload): Promise<() => number> {
  await lab.kill(HOST, true);
  const started = performance.now();
  // With hundreds of dead containers, Docker may take longer to start than `bootHost` waits.
  await waitUntil('Docker', () => lab.bootHost(HOST).then(() => true), WAIT);
  return () => (performance.now() - started) / 1000;
}

/**
 * Also requires a restart, because a pod keeps its Ready status from before the power cut until the
 * node reports again.
 */
function isBack(pod: WatchedPod): boolean {
  const [main] = (pod.status as ContainerStatuses | undefined)?.containerStatuses ?? [];
  return isReady(pod) && (main?.restartCount ?? 0) > 0;
}
