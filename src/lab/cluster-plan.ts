/** The clusters of a lab as plain data: which hosts form one. Pure. */

import { SkeinError } from '../lib/errors.ts';
import { type HostPlan, type LabPlan, nodesOf } from './plan.ts';

/** A cluster beside the main one. */
export type FurtherCluster = { readonly name: string; readonly hosts: readonly string[] };

/**
 * The default cluster. It has every host that no other cluster names, the witness, and the hollow
 * workers.
 */
export const MAIN_CLUSTER = 'main';
const NAME = /^[a-z]([a-z0-9-]{0,30}[a-z0-9])?$/;

/**
 * Returns the plan with `clusters`. Throws config-invalid for a bad name, a host that is unknown or
 * named twice, and a cluster that no host could create.
 */
export function withClusters(plan: LabPlan, clusters: readonly FurtherCluster[]): LabPlan {
  const nodes = nodesOf(plan).map(({ name }) => name);
  const names = new Set([MAIN_CLUSTER]);
  const byHost = new Map<string, string>();
  for (const { name, hosts } of clusters) {
    if (!NAME.test(name)) {
      refuse(`"${name}" is no name: use up to 32 lower-case letters, digits and dashes`);
    }
    if (names.has(name)) refuse(`there is a cluster "${name}" already`);
    names.add(name);
    for (const host of hosts) {
      if (!nodes.includes(host)) refuse(`the nodes are ${nodes.join(', ')}, not "${host}"`);
      if (byHost.has(host)) refuse(`${host} is named twice`);
      byHost.set(host, name);
    }
  }
  const replicas = nodesOf(plan).flatMap(({ name, isWorker }) => (isWorker ? [] : name));
  for (const name of names) {
    if (replicas.some((host) => (byHost.get(host) ?? MAIN_CLUSTER) === name)) continue;
    refuse(`the cluster "${name}" needs one of the hosts ${replicas.join(', ')}`);
  }
  const hosts = plan.hosts.map((host) => {
    const cluster = byHost.get(host.name);
    return cluster ? { ...host, cluster } : host;
  });
  return { ...plan, hosts };
}

const clusterOf = ({ cluster = MAIN_CLUSTER }: HostPlan): string => cluster;

/** Returns the names of a lab's clusters, the main one first. */
export function clustersOf({ hosts }: LabPlan): readonly string[] {
  return [...new Set([MAIN_CLUSTER, ...hosts.map(clusterOf)])];
}

/** Returns the plan with the hosts of one cluster only. Throws config-invalid if there is none such. */
export function onlyCluster(plan: LabPlan, cluster = MAIN_CLUSTER): LabPlan {
  const hosts = plan.hosts.filter((host) => clusterOf(host) === cluster);
  if (hosts.length > 0) return { ...plan, hosts };
  throw new SkeinError(
    'config-invalid',
    `lab ${plan.name} has no cluster "${cluster}"; its clusters are ${clustersOf(plan).join(', ')}`,
  );
}

export function kubeconfigPath({ dir }: LabPlan, cluster = MAIN_CLUSTER): string {
  return cluster === MAIN_CLUSTER ? `${dir}/kubeconfig` : `${dir}/kubeconfig-${cluster}`;
}

function refuse(why: string): never {
  throw new SkeinError('config-invalid', `--cluster: ${why}`);
}
