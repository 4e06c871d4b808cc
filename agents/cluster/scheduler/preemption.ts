/**
 * Preemption: which pods of lower priority must be evicted from which node so that a pod fits. On
 * each node, all pods of lower priority are removed first; those that still fit are added back,
 * highest priority first. The node with the cheapest victims wins. Pure: works on copies.
 */

import { beginFilters, explainPreemption } from './decide-placement.ts';
import type { NodeInfo, PodTest } from './node-info.ts';
import { enoughToPreempt, type NodeSearch } from './node-search.ts';
import type { ClusterView, FilterPlugin } from './plugin.ts';
import { FILTERS } from './plugins/filters.ts';
import type { PlacedInfo, PodInfo } from './requests.ts';

export type Preemption =
  | { readonly kind: 'evict'; readonly node: string; readonly victims: readonly PlacedInfo[] }
  | { readonly kind: 'none'; readonly message: string };

const NOT_HELPFUL = 'Preemption is not helpful for scheduling';
const NO_VICTIMS = 'No preemption victims found for incoming pod';
const NOT_ELIGIBLE = ' preemption: not eligible due to preemptionPolicy=Never.';

/**
 * Decides whether preemption on one of `candidates` makes `info` schedulable, and the victims. In a
 * large cluster it compares only the first nodes of `search` where it does.
 */
export function decidePreemption(
  info: PodInfo,
  cluster: ClusterView,
  { candidates, search }: { readonly candidates: readonly string[]; readonly search: NodeSearch },
): Preemption {
  if (info.pod.spec.preemptionPolicy === 'Never') return { kind: 'none', message: NOT_ELIGIBLE };
  const isLesser = below(info.priority);
  // Skip the filters that do not apply now. Removing pods cannot make such a filter apply.
  const plugins = FILTERS.filter((plugin) => plugin.begin(info, cluster) !== undefined);
  const names = new Set(candidates);
  const reasons: string[] = [];
  let best: { node: string; victims: readonly PlacedInfo[] } | undefined;
  search.visit(cluster.nodes(), enoughToPreempt(cluster.nodeCount), (node) => {
    const isCandidate = names.has(node.name);
    const victims =
      isCandidate && node.count(isLesser) > 0 && victimsOn(node, info, { cluster, plugins });
    if (!victims) reasons.push(isCandidate ? NO_VICTIMS : NOT_HELPFUL);
    else if (!best || isCheaper(victims, best.victims)) best = { node: node.name, victims };
    return Boolean(victims);
  });
  if (best) return { kind: 'evict', ...best };
  return { kind: 'none', message: explainPreemption(cluster.nodeCount, reasons) };
}

function below(priority: number): PodTest {
  return { key: `below ${priority}`, holds: (pod) => pod.priority < priority };
}

function victimsOn(
  node: NodeInfo,
  info: PodInfo,
  {
    cluster,
    plugins,
  }: { readonly cluster: ClusterView; readonly plugins: readonly FilterPlugin[] },
): readonly PlacedInfo[] | undefined {
  const lesser = [...node.pods.values()].filter((pod) => pod.priority < info.priority);
  const trial = node.clone();
  for (const pod of lesser) trial.remove(pod.uid);
  const view = withNode(cluster, trial);
  const fits = () => beginFilters(info, view, plugins)(trial).length === 0;
  if (!fits()) return undefined;
  const victims: PlacedInfo[] = [];
  for (const pod of lesser.sort((a, b) => b.priority - a.priority)) {
    trial.add(pod);
    if (fits()) continue;
    trial.remove(pod.uid);
    victims.push(pod);
  }
  return victims;
}

/** The cluster with `trial` in place of its node. */
function withNode(cluster: ClusterView, trial: NodeInfo): ClusterView {
  let nodes: readonly NodeInfo[] | undefined;
  const replace = (node: NodeInfo) => (node.name === trial.name ? trial : node);
  return {
    ...cluster,
    nodes() {
      nodes ??= cluster.nodes().map(replace);
      return nodes;
    },
  };
}

/** Compares victims: lower highest priority, then lower sum, then fewer. */
function isCheaper(a: readonly PlacedInfo[], b: readonly PlacedInfo[]): boolean {
  const keys = (victims: readonly PlacedInfo[]) => [
    Math.max(...victims.map((victim) => victim.priority)),
    victims.reduce((sum, victim) => sum + victim.priority, 0),
    victims.length,
  ];
  const [left, right] = [keys(a), keys(b)];
  for (let index = 0; index < left.length; index++) {
    const difference = (left[index] ?? 0) - (right[index] ?? 0);
    if (difference !== 0) return difference < 0;
  }
  return false;
}
