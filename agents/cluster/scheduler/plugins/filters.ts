/**
 * The list of filter plugins, and those that read one node: name, taints, labels, free resources,
 * host ports.
 */

import {
  featuresOfPod,
  missingFeatures,
} from '../../../../src/resources/core/declared-features.ts';
import { admitsNode } from '../../../common/node-selectors.ts';
import { firstUntolerated, TAINT_UNSCHEDULABLE, tolerates } from '../../../common/taints.ts';
import {
  type ClusterEvent,
  type FilterPlugin,
  ON_NODE_LABELS,
  ON_NODE_TAINTS,
  onEvent,
  onNodeChange,
  PASSES,
  type Refusal,
  refuse,
  refuseForNow,
} from '../plugin.ts';
import type { PodInfo } from '../requests.ts';
import { interPodAffinity } from './pod-affinity.ts';
import { topologySpread } from './topology-spread.ts';
import { replicatedVolumeUsers, volumeBinding, volumeRestrictions } from './volume-filters.ts';
import { nodeVolumeLimits } from './volume-limits.ts';

/** Filters by `spec.nodeName`; bound pods never reach the scheduler. */
const nodeName: FilterPlugin = {
  name: 'NodeName',
  requeueOn: [],
  begin(info) {
    const wanted = info.pod.spec.nodeName;
    if (!wanted) return undefined;
    return (node) =>
      node.name === wanted ? PASSES : refuse("node(s) didn't match the requested node name");
  },
};

/** Excludes cordoned nodes, unless the pod tolerates the unschedulable taint. */
const nodeUnschedulable: FilterPlugin = {
  name: 'NodeUnschedulable',
  requeueOn: [onNodeChange(({ spec }) => spec.unschedulable)],
  begin(info) {
    const taint = { key: TAINT_UNSCHEDULABLE, effect: 'NoSchedule' };
    const tolerated = (info.pod.spec.tolerations ?? []).some((t) => tolerates(t, taint));
    if (tolerated) return undefined;
    return ({ node }) =>
      node.spec.unschedulable === true ? refuse('node(s) were unschedulable') : PASSES;
  },
};

/** NoSchedule and NoExecute taints; they also exclude dead and starting nodes. */
const taintToleration: FilterPlugin = {
  name: 'TaintToleration',
  requeueOn: [ON_NODE_TAINTS],
  begin(info) {
    const tolerations = info.pod.spec.tolerations ?? [];
    const effects = ['NoSchedule', 'NoExecute'];
    return ({ node }) => {
      const taint = node.spec.taints && firstUntolerated(node.spec.taints, tolerations, effects);
      if (!taint) return PASSES;
      return refuse(`node(s) had untolerated taint {${taint.key}: ${taint.value ?? ''}}`);
    };
  },
};

/** nodeSelector and required node affinity. */
const nodeAffinity: FilterPlugin = {
  name: 'NodeAffinity',
  requeueOn: [ON_NODE_LABELS],
  begin(info) {
    if (!asksForNodes(info)) return undefined;
    return ({ node }) =>
      admitsNode(info.pod.spec, node)
        ? PASSES
        : refuse("node(s) didn't match Pod's node affinity/selector");
  },
};

/** During an upgrade, nodes of the earlier release lack what some pods need. */
const nodeDeclaredFeatures: FilterPlugin = {
  name: 'NodeDeclaredFeatures',
  requeueOn: [onNodeChange(({ status }) => status?.declaredFeatures)],
  begin(info) {
    const needed = featuresOfPod(info.pod.spec);
    if (needed.length === 0) return undefined;
    return ({ node }) =>
      missingFeatures(node, needed).length === 0
        ? PASSES
        : refuse("node(s) didn't match Pod's required features");
  },
};

/** A pod with `hostUsers: false` needs a node whose runtime handler has user namespaces. */
const userNamespaces: FilterPlugin = {
  name: 'UserNamespaces',
  requeueOn: [onNodeChange(({ status }) => status?.runtimeHandlers)],
  begin({ pod: { spec } }, view) {
    if (spec.hostUsers !== false) return undefined;
    const handler = spec.runtimeClassName ? view.runtimeHandler?.(spec.runtimeClassName) : '';
    // A leader of release 0.5.0 drops the default handler's empty name.
    return ({ node }) =>
      node.status?.runtimeHandlers?.some(
        ({ name = '', features }) => name === handler && features?.userNamespaces,
      )
        ? PASSES
        : refuse(
            'node(s) had no user namespaces for hostUsers: false (they need containerd 2.0 or newer)',
          );
  },
};

/** Cpu, memory, extended resources, and the node's limit of pods. */
const nodeResourcesFit: FilterPlugin = {
  name: 'NodeResourcesFit',
  requeueOn: [
    onNodeChange(({ status }) => [status?.allocatable, status?.capacity]),
    onEvent('pod-left'),
  ],
  begin(info) {
    const wanted = [...info.requests].flatMap(([name, value]) =>
      value > 0 ? { name, value } : [],
    );
    return (node) => {
      const refusals: Refusal[] = [];
      if (node.pods.size + 1 > node.podsMax) {
        refusals.push({ reason: 'Too many pods', resolvable: true });
      }
      for (const { name, value } of wanted) {
        if (value <= node.free(name)) continue;
        // More than the node's allocatable: preemption cannot help.
        const resolvable = value <= (node.allocatable.get(name) ?? 0);
        refusals.push({ reason: `Insufficient ${name}`, resolvable });
      }
      return refusals;
    };
  },
};

/** A host port, with its protocol and address, can be used by one pod per node. */
const nodePorts: FilterPlugin = {
  name: 'NodePorts',
  requeueOn: [onEvent('pod-left')],
  begin(info) {
    if (info.hostPorts.length === 0) return undefined;
    return (node) =>
      info.hostPorts.some((port) => node.portTaken(port))
        ? refuseForNow("node(s) didn't have free ports for the requested pod ports")
        : PASSES;
  },
};

/** The search for devices may take long, so it has run before the filters (`../devices`). */
const dynamicResources: FilterPlugin = {
  name: 'DynamicResources',
  requeueOn: [
    ON_NODE_LABELS,
    (event) =>
      event.kind === 'devices-changed'
        ? ({ pod }) => pod.spec.resourceClaims !== undefined && event.helps(pod)
        : undefined,
  ],
  begin(_, { devices }) {
    if (devices === undefined) return undefined;
    return ({ name }) => {
      const plan = devices.byNode.get(name) ?? 'node(s) changed during the search for devices';
      return typeof plan === 'string' ? refuse(plan) : PASSES;
    };
  },
};

/** Cheap filters that exclude most nodes come first: a node's first refusal is its explanation. */
export const FILTERS: readonly FilterPlugin[] = [
  nodeUnschedulable,
  nodeName,
  taintToleration,
  nodeAffinity,
  nodeDeclaredFeatures,
  userNamespaces,
  nodePorts,
  nodeResourcesFit,
  volumeRestrictions,
  nodeVolumeLimits,
  volumeBinding,
  replicatedVolumeUsers,
  topologySpread,
  interPodAffinity,
  dynamicResources,
];

/** Selects the waiting pods that `event` can help by any filter's hints; undefined for none. */
export function helpedBy(event: ClusterEvent): ((info: PodInfo) => boolean) | undefined {
  const selectors = FILTERS.flatMap(({ requeueOn }) =>
    requeueOn.flatMap((hint) => hint(event) ?? []),
  );
  return selectors.length === 0 ? undefined : (info) => selectors.some((selects) => selects(info));
}

function asksForNodes(info: PodInfo): boolean {
  const selector = info.pod.spec.nodeSelector;
  return (selector && Object.keys(selector).length > 0) || requiredAffinity(info) !== undefined;
}

function requiredAffinity(info: PodInfo) {
  return info.pod.spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
}
