/** The objects in which users write the specs of pods. Pure. */

import { controllerOf } from '../../../../../agents/common/owners.ts';
import type { PodSpec } from '../../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import type { Cluster } from './cluster.ts';

type Workload = { readonly object: KubeObject; readonly spec: PodSpec };

export const WORKLOAD_LISTS = [
  'deployments',
  'statefulsets',
  'daemonsets',
  'replicasets',
  'replicationcontrollers',
  'jobs',
  'cronjobs',
  'pods',
] as const;

/**
 * Returns each workload with the spec of its pods. An object whose controller is a workload too,
 * such as the ReplicaSet of a Deployment, is left out, because the user changes the controller.
 */
export function workloadsOf(cluster: Cluster<(typeof WORKLOAD_LISTS)[number]>): Workload[] {
  const { deployments, statefulsets, daemonsets, replicasets, replicationcontrollers } = cluster;
  const all = [
    ...[deployments, statefulsets, daemonsets, replicasets, replicationcontrollers, cluster.jobs]
      .flat()
      .map((object) => ({ object, spec: object.spec?.template?.spec })),
    ...cluster.cronjobs.map((object) => ({
      object,
      spec: object.spec?.jobTemplate?.spec?.template?.spec,
    })),
    ...cluster.pods.map((object) => ({ object, spec: object.spec })),
  ];
  const uids = new Set(all.map(({ object }) => object.metadata.uid));
  return all.flatMap(({ object, spec }) => {
    const controller = controllerOf(object);
    return spec === undefined || (controller && uids.has(controller.uid)) ? [] : [{ object, spec }];
  });
}

/** The init containers and the other containers. */
export const containersOf = (spec: PodSpec) => [...(spec.initContainers ?? []), ...spec.containers];
