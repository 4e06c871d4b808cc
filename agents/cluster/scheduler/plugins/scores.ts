/**
 * Scores of the feasible nodes. Each plugin scores every node; higher is better unless it is
 * normalized otherwise.
 */

import type { Pod } from '../../../common/kinds.ts';
import { matchesNodeSelectorTerm } from '../../../common/node-selectors.ts';
import { controllerOf } from '../../../common/owners.ts';
import { tolerates } from '../../../common/taints.ts';
import { matchesLabels } from '../../common/selector-index.ts';
import type { NodeInfo, PodTest } from '../node-info.ts';
import type { ClusterView, ScorePlugin } from '../plugin.ts';
import type { PodInfo } from '../requests.ts';
import type { ByZone } from '../zone-counts.ts';
import { interPodAffinityScore } from './pod-affinity.ts';
import { spareImages } from './spare-images.ts';
import { topologySpreadScore } from './topology-spread.ts';
import { volumeLink, volumePrimary, volumeSpace } from './volume-scores.ts';

type Related = { readonly countOn: (node: NodeInfo) => number; readonly byZone: ByZone };

const IMAGE_BYTES_MIN = 23 * 1024 * 1024;
const IMAGE_BYTES_MAX = 1000 * 1024 * 1024;

/** Prefers nodes with the larger free share of cpu and memory. */
const leastAllocated: ScorePlugin = {
  name: 'NodeResourcesFit',
  weight: 1,
  scale: 'none',
  begin: (info) => (node) => {
    return ((1 - cpuShare(info, node) + (1 - memoryShare(info, node))) / 2) * 100;
  },
};

/** Prefers nodes whose cpu and memory would be used evenly. */
const balancedAllocation: ScorePlugin = {
  name: 'NodeResourcesBalancedAllocation',
  weight: 1,
  scale: 'none',
  begin: (info) => (node) => {
    return (1 - Math.abs(cpuShare(info, node) - memoryShare(info, node)) / 2) * 100;
  },
};

/** Spreads pods of one owner, or behind one Service: over nodes first, then over zones, if any. */
const selectorSpread: ScorePlugin = {
  name: 'SelectorSpread',
  weight: 2,
  scale: 'lowest',
  begin(info, cluster) {
    if ((info.pod.spec.topologySpreadConstraints ?? []).length > 0) return undefined;
    const related = relatedPods(info.pod, cluster);
    if (!related) return undefined;
    const { countOn, byZone } = related;
    return (node) => countOn(node) + (node.zone === undefined ? 0 : (byZone.get(node.zone) ?? 0));
  },
};

/** Prefers nodes without PreferNoSchedule taints that the pod does not tolerate. */
const taintPreference: ScorePlugin = {
  name: 'TaintToleration',
  weight: 3,
  scale: 'lowest',
  begin(info) {
    const tolerations = info.pod.spec.tolerations ?? [];
    return ({ node }) =>
      node.spec.taints?.filter(
        (taint) =>
          taint.effect === 'PreferNoSchedule' && !tolerations.some((t) => tolerates(t, taint)),
      ).length ?? 0;
  },
};

/** Adds up the weights of the preferred node affinity terms a node meets. */
const nodeAffinityPreference: ScorePlugin = {
  name: 'NodeAffinity',
  weight: 2,
  scale: 'highest',
  begin(info) {
    const preferred =
      info.pod.spec.affinity?.nodeAffinity?.preferredDuringSchedulingIgnoredDuringExecution ?? [];
    if (preferred.length === 0) return undefined;
    return ({ node }) =>
      preferred.reduce(
        (sum, { weight, preference }) =>
          matchesNodeSelectorTerm(preference, node) ? sum + weight : sum,
        0,
      );
  },
};

/** Prefers nodes that have the pod's images, larger ones counting more. */
const imageLocality: ScorePlugin = {
  name: 'ImageLocality',
  weight: 1,
  scale: 'none',
  begin(info, cluster) {
    const images = (info.pod.spec.containers ?? []).map((c) => normalizeImage(c.image ?? ''));
    const spread = new Map(images.map((image) => [image, shareOfNodes(image, cluster)]));
    if (!spread.values().some((share) => share > 0)) return undefined;
    const max = IMAGE_BYTES_MAX * images.length;
    return (node) => {
      // Scaled by the number of nodes with the image, so that pods are not all drawn to the first
      // node that has it.
      const bytes = images.reduce(
        (sum, image) => sum + (node.images.get(image) ?? 0) * (spread.get(image) ?? 0),
        0,
      );
      const bounded = Math.min(Math.max(bytes, IMAGE_BYTES_MIN), max);
      return ((bounded - IMAGE_BYTES_MIN) / (max - IMAGE_BYTES_MIN)) * 100;
    };
  },
};

/** All score plugins; a node's total is the sum of their weighted scores. */
export const SCORES: readonly ScorePlugin[] = [
  leastAllocated,
  balancedAllocation,
  selectorSpread,
  topologySpreadScore,
  interPodAffinityScore,
  taintPreference,
  nodeAffinityPreference,
  imageLocality,
  spareImages,
  volumeSpace,
  volumePrimary,
  volumeLink,
];

const cpuShare = (info: PodInfo, node: NodeInfo): number =>
  share(node.scoringCpu + info.scoring.cpu, node.cpuMax);

const memoryShare = (info: PodInfo, node: NodeInfo): number =>
  share(node.scoringMemory + info.scoring.memory, node.memoryMax);

function share(used: number, total: number): number {
  return total <= 0 ? 1 : Math.min(1, used / total);
}

/**
 * Counts the pods from which `pod` should be spread: those of its controller, else those behind its
 * Services.
 */
function relatedPods(pod: Pod, cluster: ClusterView): Related | undefined {
  const owner = controllerOf(pod);
  if (owner) {
    const countOn = (node: NodeInfo) => node.ofController.get(owner.uid) ?? 0;
    return { countOn, byZone: cluster.zones.ofController(owner.uid) };
  }
  const { namespace = '', labels = {} } = pod.metadata;
  const selectors = cluster
    .services(namespace)
    .map((service) => service.spec.selector ?? {})
    .filter((selector) => Object.keys(selector).length > 0 && matchesLabels(selector, labels));
  if (selectors.length === 0) return undefined;
  const isRelated = {
    key: JSON.stringify(['services', namespace, selectors]),
    holds: ({ pod: { metadata } }) =>
      metadata.namespace === namespace &&
      metadata.deletionTimestamp === undefined &&
      selectors.some((selector) => matchesLabels(selector, metadata.labels)),
  } satisfies PodTest;
  return { countOn: (node) => node.count(isRelated), byZone: cluster.zones.passing(isRelated) };
}

/**
 * Caches the share of nodes that have each image, since all replicas of a workload ask for the same
 * images. Keyed by the list of nodes, which the snapshot replaces when a node changes.
 */
const imageShares = new WeakMap<readonly NodeInfo[], Map<string, number>>();
const IMAGE_SHARES_MAX = 1000;

function shareOfNodes(image: string, cluster: ClusterView): number {
  const nodes = cluster.nodes();
  const shares = imageShares.get(nodes) ?? new Map<string, number>();
  if (shares.size > IMAGE_SHARES_MAX) shares.clear();
  const share =
    shares.get(image) ??
    nodes.filter(({ images }) => images.has(image)).length / Math.max(1, nodes.length);
  imageShares.set(nodes, shares.set(image, share));
  return share;
}

function normalizeImage(image: string): string {
  const lastPart = image.slice(image.lastIndexOf('/') + 1);
  return lastPart.includes(':') || lastPart.includes('@') ? image : `${image}:latest`;
}
