/**
 * Topology spread constraints: DoNotSchedule filters, ScheduleAnyway scores. A domain is one value
 * of the topology key; the skew of a node is how much its domain would exceed the smallest one with
 * the pod in it.
 */

import { matchesLabelSelector } from '../../../../src/resources/common/labels.ts';
import type { Pod, TopologySpreadConstraint } from '../../../common/kinds.ts';
import { admitsNode } from '../../../common/node-selectors.ts';
import { firstUntolerated } from '../../../common/taints.ts';
import { selectorOf } from '../label-keys.ts';
import type { NodeInfo, PodTest } from '../node-info.ts';
import type { ScorePlugin } from '../plugin.ts';
import {
  type ClusterView,
  type FilterPlugin,
  ON_NODE_LABELS,
  ON_NODE_TAINTS,
  onEvent,
  PASSES,
  refuse,
  refuseForNow,
} from '../plugin.ts';
import type { PodInfo } from '../requests.ts';

type Domains = ReadonlyMap<string, number>;

export const topologySpread: FilterPlugin = {
  name: 'PodTopologySpread',
  requeueOn: [
    ON_NODE_LABELS,
    ON_NODE_TAINTS,
    onEvent('pod-left'),
    onEvent('pod-placed', ({ pod }) => (pod.spec.topologySpreadConstraints ?? []).length > 0),
  ],
  begin(info, cluster) {
    const hard = constraints(info.pod, 'DoNotSchedule');
    if (hard.length === 0) return undefined;
    const checks = hard.map((constraint) => {
      const domains = countDomains(constraint, info, cluster);
      const floor = domains.size < (constraint.minDomains ?? 1) ? 0 : Math.min(...domains.values());
      const self = selects(constraint, info.pod, info.pod) ? 1 : 0;
      return { constraint, domains, floor, self };
    });
    return (node) => {
      for (const { constraint, domains, floor, self } of checks) {
        const value = node.labels[constraint.topologyKey];
        if (value === undefined) {
          return refuse(
            "node(s) didn't match pod topology spread constraints (missing required label)",
          );
        }
        if ((domains.get(value) ?? 0) + self - floor > constraint.maxSkew) {
          return refuseForNow("node(s) didn't match pod topology spread constraints");
        }
      }
      return PASSES;
    };
  },
};

export const topologySpreadScore: ScorePlugin = {
  name: 'PodTopologySpread',
  weight: 2,
  scale: 'lowest',
  begin(info, cluster) {
    const soft = constraints(info.pod, 'ScheduleAnyway');
    if (soft.length === 0) return undefined;
    const counts = soft.map((constraint) => ({
      key: constraint.topologyKey,
      domains: countDomains(constraint, info, cluster),
    }));
    const worst = counts.map(({ domains }) => Math.max(0, ...domains.values()));
    return (node) =>
      counts.reduce((sum, { key, domains }, index) => {
        const value = node.labels[key];
        // A node without the topology key is the last choice, not the smallest domain.
        return sum + (value === undefined ? (worst[index] ?? 0) + 1 : (domains.get(value) ?? 0));
      }, 0);
  },
};

function constraints(pod: Pod, action: string): readonly TopologySpreadConstraint[] {
  return (pod.spec.topologySpreadConstraints ?? []).filter((c) => c.whenUnsatisfiable === action);
}

/** Matching pods per domain, over the nodes that the constraint includes. */
function countDomains(
  constraint: TopologySpreadConstraint,
  info: PodInfo,
  cluster: ClusterView,
): Domains {
  const domains = new Map<string, number>();
  const isCounted = countedPods(constraint, info.pod);
  for (const node of cluster.nodes()) {
    const value = node.labels[constraint.topologyKey];
    if (value === undefined || !counts(constraint, info, node)) continue;
    domains.set(value, (domains.get(value) ?? 0) + node.count(isCounted));
  }
  return domains;
}

function countedPods(constraint: TopologySpreadConstraint, { metadata }: Pod): PodTest {
  return {
    key: JSON.stringify(['spread', metadata.namespace, selectorOf(constraint, { metadata })]),
    holds: ({ pod }) =>
      pod.metadata.deletionTimestamp === undefined && selects(constraint, { metadata }, pod),
  };
}

function counts(constraint: TopologySpreadConstraint, info: PodInfo, node: NodeInfo): boolean {
  const honoursAffinity = (constraint.nodeAffinityPolicy ?? 'Honor') === 'Honor';
  if (honoursAffinity && !admitsNode(info.pod.spec, node.node)) return false;
  if (constraint.nodeTaintsPolicy !== 'Honor') return true;
  const tolerations = info.pod.spec.tolerations ?? [];
  const taints = node.node.spec.taints ?? [];
  return firstUntolerated(taints, tolerations, ['NoSchedule', 'NoExecute']) === undefined;
}

function selects(
  constraint: TopologySpreadConstraint,
  owner: Pick<Pod, 'metadata'>,
  other: Pick<Pod, 'metadata'>,
): boolean {
  if (owner.metadata.namespace !== other.metadata.namespace) return false;
  return matchesLabelSelector(selectorOf(constraint, owner), other.metadata.labels ?? {});
}
