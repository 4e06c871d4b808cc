/**
 * The kubelet's metrics: the process's own, and those that dashboards of volumes and pods use.
 * Pure.
 */

import type { NodeDetails } from '../../../contracts/node-details.ts';
import type { PersistentVolumeClaim, Pod } from '../../../resources/generated/kinds.ts';
import { type Family, type Labels, prometheusText } from './prometheus.ts';
import { claimedVolumes } from './stats-summary.ts';

/** @param own the process's own metrics, as text. */
export function kubeletMetrics(own: string, details: NodeDetails, objects: KnownObjects): string {
  const containers = details.pods.reduce((sum, pod) => sum + pod.containers.length, 0);
  const gauge = (name: string, help: string, value: number, labels: Labels = {}): Family => {
    return { name, type: 'gauge', help, samples: [{ labels, value }] };
  };
  return `${own.trimEnd()}\n${prometheusText([
    gauge('kubelet_node_name', "The node's name. The count is always 1.", 1, {
      node: details.node,
    }),
    gauge(
      'kubelet_running_pods',
      'Number of pods that have a running pod sandbox',
      details.pods.length,
    ),
    gauge('kubelet_running_containers', 'Number of containers currently running', containers, {
      container_state: 'running',
    }),
    ...volumeFamilies(details, objects),
  ])}`;
}

type KnownObjects = {
  readonly pods: readonly Pod[];
  readonly claims: readonly PersistentVolumeClaim[];
};

function volumeFamilies(details: NodeDetails, { pods, claims }: KnownObjects): readonly Family[] {
  const used = details.pods.flatMap((pod) => {
    const object = pods.find(({ metadata }) => metadata.uid === pod.uid);
    return claimedVolumes(pod, object, { ...details, claims }).map((volume) => ({
      disk: details.disk,
      ...volume,
      labels: { namespace: pod.namespace, persistentvolumeclaim: volume.claim },
    }));
  });
  // Several pods may use one claim.
  const claimed = [
    ...new Map(used.map((one) => [`${one.labels.namespace}/${one.claim}`, one])).values(),
  ];
  const family = (
    name: string,
    help: string,
    read: (volume: (typeof claimed)[number]) => number,
  ): Family => ({
    name: `kubelet_volume_stats_${name}`,
    type: 'gauge',
    help: `${help} in the volume`,
    samples: claimed.map((volume) => ({ labels: volume.labels, value: read(volume) })),
  });
  return [
    family('capacity_bytes', 'Capacity in bytes', ({ disk }) => disk.capacityBytes),
    family('available_bytes', 'Number of available bytes', ({ disk }) => disk.availableBytes),
    family('used_bytes', 'Number of used bytes', ({ bytes }) => bytes),
    family('inodes', 'Maximum number of inodes', ({ disk }) => disk.inodes),
    family('inodes_free', 'Number of free inodes', ({ disk }) => disk.inodesFree),
    family('inodes_used', 'Number of used inodes', ({ files }) => files),
  ];
}
