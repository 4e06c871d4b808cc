/**
 * The labels on every container that the agent creates. They suffice to adopt it after a restart;
 * log shippers and monitors read the io.kubernetes ones from Docker.
 */

import { appendTo } from '../../../../src/lib/append-to.ts';
import type { ContainerSummary } from '../ports.ts';

export const LABEL = {
  node: 'dev.skein.node',
  podUid: 'io.kubernetes.pod.uid',
  podName: 'io.kubernetes.pod.name',
  podNamespace: 'io.kubernetes.pod.namespace',
  container: 'io.kubernetes.container.name',
  type: 'io.kubernetes.docker.type',
  sandboxId: 'io.kubernetes.sandbox.id',
  restartCount: 'io.kubernetes.container.restartCount',
  hash: 'io.kubernetes.container.hash',
  /** How often RestartAllContainers had restarted the pod before this container; absent for 0. */
  round: 'dev.skein.round',
  /** The uid of the pod's namespace, for the log that is kept after removal. Absent if unknown. */
  namespaceUid: 'dev.skein.namespace-uid',
} as const;

export const TYPE_SANDBOX = 'podsandbox';
export const TYPE_CONTAINER = 'container';

/** The parsed labels of a managed container. */
export type Owned = {
  readonly podUid: string;
  readonly podName: string;
  readonly podNamespace: string;
  /** undefined for the sandbox. */
  readonly container: string | undefined;
  readonly restartCount: number;
  readonly hash: string;
  readonly sandboxId: string;
};

/** Parses the labels; undefined for a container that the agent does not manage. */
export function ownedBy(labels: Readonly<Record<string, string>>): Owned | undefined {
  const podUid = labels[LABEL.podUid];
  const podName = labels[LABEL.podName];
  const podNamespace = labels[LABEL.podNamespace];
  if (!podUid || !podName || !podNamespace) return undefined;
  const sandbox = labels[LABEL.type] === TYPE_SANDBOX;
  return {
    podUid,
    podName,
    podNamespace,
    container: sandbox ? undefined : labels[LABEL.container],
    restartCount: Number(labels[LABEL.restartCount] ?? 0),
    hash: labels[LABEL.hash] ?? '',
    sandboxId: labels[LABEL.sandboxId] ?? '',
  };
}

/** The filter for all containers of a node's agent. */
export function nodeFilter(nodeName: string): string {
  return `${LABEL.node}=${nodeName}`;
}

/** Containers by the uid of their pod; those that belong to none are left out. */
export function groupByUid(
  containers: readonly ContainerSummary[],
): Map<string, readonly ContainerSummary[]> {
  const groups = new Map<string, ContainerSummary[]>();
  for (const container of containers) {
    const uid = ownedBy(container.labels)?.podUid;
    if (uid === undefined) continue;
    appendTo(groups, uid, container);
  }
  return groups;
}
