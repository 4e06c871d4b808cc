/**
 * Finds the workload that uses a claim. Its pod spec shows on which nodes, and as which user, the
 * helper pods can run.
 */

import { isFinished, type Saved } from '../../../extension/portable.ts';
import type { Pod, PodSpec } from '../../../resources/generated/kinds.ts';
import type { Cluster } from '../clusters/cluster.ts';
import { CRON_JOBS, JOBS, listPath } from '../clusters/resources.ts';
import { claimsOfReplica, ordinalOf, podSpecOf } from '../plan/writers.ts';

export type Workload = {
  readonly pod: PodSpec;
  /** All claims of that pod. */
  readonly claims: readonly string[];
  /** True for a claim that only another replica of the same StatefulSet has. */
  isOfOtherReplica(claim: string): boolean;
};

const OWNERS = [
  ['apps/v1', 'statefulsets.apps'],
  ['apps/v1', 'deployments.apps'],
  ['apps/v1', 'daemonsets.apps'],
  ['batch/v1', CRON_JOBS],
  ['batch/v1', JOBS],
  ['v1', 'pods'],
] as const;

export function listPods(cluster: Cluster, namespace: string): Promise<Pod[]> {
  return cluster.list<Pod>(listPath('v1', 'pods', namespace));
}

/** The workloads of a namespace, then its pods, and last the Jobs and pods that have finished. */
export async function listOwners(cluster: Cluster, namespace: string): Promise<Saved[]> {
  const lists = OWNERS.map(async ([version, resource]) => {
    const objects = await cluster.list(listPath(version, resource, namespace));
    return objects.map((object) => ({ resource, object }));
  });
  const all = (await Promise.all(lists)).flat();
  return all.sort((a, b) => Number(isFinished(a)) - Number(isFinished(b)));
}

/** The first of `owners` that uses the claim. Pure. */
export function workloadOf(claim: string, owners: readonly Saved[]): Workload | undefined {
  for (const owner of owners) {
    const pod = podSpecOf(owner);
    const claims = claimsOfReplica(owner, ordinalOf(claim));
    if (pod === undefined || !claims.includes(claim)) continue;
    const isOfOtherReplica = (name: string) =>
      !claims.includes(name) && claimsOfReplica(owner, ordinalOf(name)).includes(name);
    return { pod, claims, isOfOtherReplica };
  }
  return undefined;
}
