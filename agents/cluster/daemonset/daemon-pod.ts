/** The pod of a DaemonSet: assigned to one node, with tolerations that keep it there. Pure. */

import type { DaemonSet, Pod, Toleration } from '../../common/kinds.ts';
import { controllerReference, type PodOwner } from '../../common/owners.ts';
import { podFromTemplate, REVISION_LABEL } from '../common/pods.ts';

const GENERATION = 'deprecated.daemonset.template.generation';
const NODE_NAME = 'metadata.name';

/** Tolerations of all DaemonSet pods: they stay on and start on nodes that other pods leave. */
const TOLERATED: readonly Toleration[] = [
  ...['not-ready', 'unreachable'].map((name) => tolerating(name, 'NoExecute')),
  ...['disk-pressure', 'memory-pressure', 'pid-pressure', 'unschedulable'].map((name) =>
    tolerating(name, 'NoSchedule'),
  ),
];

/** How the DaemonSet's pods name their owner. */
export function ownerOf({ metadata }: DaemonSet): PodOwner {
  return { apiVersion: 'apps/v1', kind: 'DaemonSet', metadata };
}

/** A pod of the current template with the DaemonSet tolerations, not assigned to a node. */
export function toleratingPod(daemonSet: DaemonSet): Pod {
  const owner = ownerOf(daemonSet);
  const reference = controllerReference(owner, owner.apiVersion, owner.kind);
  const pod = podFromTemplate(daemonSet, daemonSet.spec.template, reference);
  const network = pod.spec.hostNetwork ? [tolerating('network-unavailable', 'NoSchedule')] : [];
  const given = pod.spec.tolerations ?? [];
  const added = [...TOLERATED, ...network];
  // The template's own tolerationSeconds for one of these taints does not apply.
  const isSame = (a: Toleration, b: Toleration) =>
    a.key === b.key && a.effect === b.effect && a.operator === b.operator;
  pod.spec.tolerations = [
    ...given.map((one) => added.find((other) => isSame(one, other)) ?? one),
    ...added.filter((one) => !given.some((other) => isSame(one, other))),
  ];
  return pod;
}

/** The pod for `node`. Its node affinity lets the scheduler bind it to that node only. */
export function daemonPod(daemonSet: DaemonSet, node: string, hash: string): Pod {
  const pod = toleratingPod(daemonSet);
  const generation = daemonSet.metadata.annotations?.[GENERATION];
  pod.metadata.labels = {
    ...pod.metadata.labels,
    [REVISION_LABEL]: hash,
    ...(generation === undefined ? {} : { 'pod-template-generation': generation }),
  };
  const here = { key: NODE_NAME, operator: 'In', values: [node] };
  // The node was found to match already, so this replaces the template's own terms.
  const required = { nodeSelectorTerms: [{ matchFields: [here] }] };
  const { affinity } = pod.spec;
  pod.spec.affinity = {
    ...affinity,
    nodeAffinity: {
      ...affinity?.nodeAffinity,
      requiredDuringSchedulingIgnoredDuringExecution: required,
    },
  };
  return pod;
}

/** The node that a pod runs on or is assigned to by affinity. */
export function nodeNameOf({ spec }: Pod): string | undefined {
  if (spec.nodeName) return spec.nodeName;
  const required = spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  const fields = required?.nodeSelectorTerms.flatMap(({ matchFields = [] }) => matchFields) ?? [];
  return fields.find(({ key }) => key === NODE_NAME)?.values?.[0];
}

function tolerating(name: string, effect: string): Toleration {
  return { key: `node.kubernetes.io/${name}`, operator: 'Exists', effect };
}
