/**
 * What the parts of `scripts/bench failover` share: a lab of three nodes, and the measurement of a
 * gap, which is a time without a successful request.
 */

import type { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import type { LabCluster } from '../../../src/lab/cluster.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import type { Row } from '../common/report.ts';

export type Scene = {
  readonly cluster: LabCluster;
  readonly client: ApiClient;
  /** If true, each fault is measured only once. */
  readonly quick: boolean;
};

export type FailoverPart = (scene: Scene) => AsyncGenerator<Row>;

/** One request; true if it has succeeded. A rejection counts as false. */
export type Probe = () => Promise<boolean>;

export type Roles = { readonly leader: string; readonly followers: readonly [string, string] };

export const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';

const PACE_MS = 10;
/** The most probes in flight. No new probe starts while this many are pending. */
const OPEN_MAX = 64;
/** A measurement ends after this many successes of probes that started after `fault` resolved. */
const SUCCESSES = 10;

/** Waits until all hosts follow one leader. */
export async function rolesOf(cluster: LabCluster): Promise<Roles> {
  await cluster.settled();
  const leader = await cluster.leader();
  const [one = '', other = ''] = cluster.hosts.filter((host) => host !== leader);
  return { leader, followers: [one, other] };
}

/** Creates a ConfigMap through `host`. */
export function writeProbe(client: ApiClient, host: string): Probe {
  const call = { method: 'POST', body: { metadata: { generateName: 'probe-' } } };
  return async () => (await client.call(host, CONFIG_MAPS, call)).code === 201;
}

/**
 * Starts a probe every 10 ms, from before `fault` until probes that began after its end succeed.
 * Returns the longest time without a success, in milliseconds.
 */
export async function longestGap(probe: Probe, fault: () => Promise<unknown>): Promise<number> {
  await waitUntil('a success before the fault', probe);
  const open = new Set<Promise<void>>();
  let lastMs = performance.now();
  let longestMs = 0;
  let isFaultOver = false;
  let successes = 0;
  const send = async () => {
    const counts = isFaultOver;
    if (!(await probe().catch(() => false))) return;
    const nowMs = performance.now();
    if (successes < SUCCESSES) longestMs = Math.max(longestMs, nowMs - lastMs);
    lastMs = nowMs;
    if (counts) successes++;
  };
  const timer = setInterval(() => {
    if (open.size >= OPEN_MAX) return;
    const sent = send().finally(() => open.delete(sent));
    open.add(sent);
  }, PACE_MS);
  try {
    await fault();
    isFaultOver = true;
    await waitUntil('successes after the fault', async () => successes >= SUCCESSES);
  } finally {
    clearInterval(timer);
    await Promise.all(open);
  }
  return longestMs;
}

/** Ends every fault, and starts the hosts that are down. */
export async function mend(cluster: LabCluster): Promise<void> {
  await cluster.heal();
  for (const host of cluster.hosts) {
    // Retry, because a process that a fault has killed may still be exiting at the first attempt.
    await waitUntil(`${host} to run`, async () => {
      await cluster.startHost(host);
      return cluster.status(host);
    });
  }
}
