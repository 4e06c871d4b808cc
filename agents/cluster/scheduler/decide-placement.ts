/**
 * One scheduling decision: filters the nodes, scores the feasible ones, or explains why there is
 * none. Pure: the snapshot is read, never changed; the caller's randomness breaks ties.
 */

import type { Random } from '../../../src/lib/random.ts';
import type { Node } from '../../common/kinds.ts';
import type { NodeInfo } from './node-info.ts';
import { enoughToScore, type NodeSearch } from './node-search.ts';
import {
  type ClusterView,
  type FilterPlugin,
  PASSES,
  type Refusal,
  type ScorePlugin,
} from './plugin.ts';
import { FILTERS } from './plugins/filters.ts';
import { SCORES } from './plugins/scores.ts';
import type { PodInfo } from './requests.ts';
import { claimsFor } from './storage.ts';

export type Decision =
  | {
      readonly kind: 'fits';
      readonly node: string;
      /** The number of nodes that passed the filters before the search had enough. */
      readonly feasible: number;
      /** The chosen node and the next best. */
      readonly best: readonly Scored[];
    }
  | {
      readonly kind: 'unschedulable';
      /** Upstream's message, without the part about preemption. */
      readonly message: string;
      /** Nodes where preemption could help. */
      readonly candidates: readonly string[];
      /** The refusals by node; absent if the reason does not depend on the node. */
      readonly refused?: ReadonlyMap<string, readonly Refusal[]>;
    };

export type DecideOptions = { readonly random: Random; readonly search: NodeSearch };

type Scored = { readonly node: string; readonly score: number };

const RUNNERS_UP_MAX = 2;

/** The message for a cluster without nodes. */
const NO_NODES = 'no nodes available to schedule pods';

/**
 * Chooses a node for `info`, or explains why none is feasible. In a large cluster it scores only
 * the first feasible nodes of `search`.
 */
export function decide(
  info: PodInfo,
  cluster: ClusterView,
  { random, search }: DecideOptions,
): Decision {
  if (cluster.nodeCount === 0) return { kind: 'unschedulable', message: NO_NODES, candidates: [] };
  const everywhere = unschedulableReason(info, cluster);
  if (everywhere !== undefined) return refuseAll(cluster, everywhere);
  const refusalsOf = beginFilters(info, cluster);
  const fitting: NodeInfo[] = [];
  const fits = (node: NodeInfo) => refusalsOf(node).length === 0 && fitting.push(node) > 0;
  search.visit(namedNodes(info, cluster), enoughToScore(info.pod, cluster.nodeCount), fits);
  if (fitting.length === 0) {
    const refused = new Map(cluster.nodes().map((node) => [node.name, refusalsOf(node)]));
    const candidates = [...refused].filter(([, why]) => why.every((r) => r.resolvable));
    return {
      kind: 'unschedulable',
      message: explainRefusals(cluster.nodeCount, [...refused.values()]),
      candidates: candidates.map(([name]) => name),
      refused,
    };
  }
  const totals = scoreNodes(info, cluster, fitting);
  const score = highestOf(totals);
  const node = random.pick(fitting.filter((_, index) => (totals[index] ?? 0) >= score)).name;
  const best = [{ node, score }, ...runnersUp(fitting, totals, node)];
  return { kind: 'fits', node, feasible: fitting.length, best };
}

/** Returns the function that gives a node's first refusals by `plugins` (default all), if any. */
export function beginFilters(
  info: PodInfo,
  cluster: ClusterView,
  plugins: readonly FilterPlugin[] = FILTERS,
): (node: NodeInfo) => readonly Refusal[] {
  const filters = plugins.flatMap((plugin) => plugin.begin(info, cluster) ?? []);
  return (node) => {
    for (const filter of filters) {
      const refusals = filter(node);
      if (refusals.length > 0) return refusals;
    }
    return PASSES;
  };
}

/** The nodes that pass the filters, or might after preemption. */
export function possibleNodes(info: PodInfo, cluster: ClusterView): readonly Node[] {
  const refusalsOf = beginFilters(info, cluster);
  const isPossible = (node: NodeInfo) => refusalsOf(node).every((why) => why.resolvable);
  return cluster
    .nodes()
    .filter(isPossible)
    .map(({ node }) => node);
}

/** The nodes to which the pod's affinity limits it by name, as a DaemonSet's does; otherwise all. */
function namedNodes({ pod }: PodInfo, cluster: ClusterView): readonly NodeInfo[] {
  const required = pod.spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  const named = required?.nodeSelectorTerms.map(
    ({ matchFields }) => matchFields?.find(({ operator }) => operator === 'In')?.values,
  );
  if (named === undefined || named.includes(undefined)) return cluster.nodes();
  const names = new Set(named.flat());
  return cluster.nodes().filter(({ name }) => names.has(name));
}

/** Reasons that exclude every node: a claim for devices or for a volume that cannot be used. */
function unschedulableReason(
  { pod, claims }: PodInfo,
  { storage, devices }: ClusterView,
): string | undefined {
  if (devices?.refusal !== undefined) return devices.refusal;
  const found = claims.length === 0 ? undefined : claimsFor(pod, storage);
  return found?.kind === 'refused' ? found.reason : undefined;
}

function refuseAll(cluster: ClusterView, reason: string): Decision {
  const message = `0/${cluster.nodeCount} nodes are available: ${reason}.`;
  return { kind: 'unschedulable', message, candidates: [] };
}

/** The total weighted score of each node in `fitting`, in the same order. */
function scoreNodes(info: PodInfo, cluster: ClusterView, fitting: readonly NodeInfo[]): number[] {
  const totals = fitting.map(() => 0);
  for (const plugin of fitting.length > 1 ? SCORES : []) {
    const score = plugin.begin(info, cluster, fitting);
    if (!score) continue;
    const raw = fitting.map(score);
    const highest = highestOf(raw);
    for (let index = 0; index < raw.length; index++) {
      const scaled = scale(plugin.scale, raw[index] ?? 0, highest);
      totals[index] = (totals[index] ?? 0) + plugin.weight * scaled;
    }
  }
  return totals;
}

const highestOf = (values: readonly number[]): number =>
  values.reduce((one, other) => Math.max(one, other));

/**
 * The best nodes after `chosen`, found in one pass. Sorting all nodes for each pod would cost more
 * than some plugins do.
 */
function runnersUp(
  fitting: readonly NodeInfo[],
  totals: readonly number[],
  chosen: string,
): Scored[] {
  const best: Scored[] = [];
  fitting.forEach(({ name }, index) => {
    const score = totals[index] ?? 0;
    if (score <= (best[RUNNERS_UP_MAX - 1]?.score ?? -1) || name === chosen) return;
    best.push({ node: name, score });
    best.sort((a, b) => b.score - a.score).splice(RUNNERS_UP_MAX);
  });
  return best;
}

function scale(how: ScorePlugin['scale'], value: number, highest: number): number {
  if (how === 'none') return value;
  if (highest <= 0) return how === 'lowest' ? 100 : 0;
  const relative = (value / highest) * 100;
  return how === 'lowest' ? 100 - relative : relative;
}

/** `0/3 nodes are available: 1 node(s) were unschedulable, 2 Insufficient cpu.` */
function explainRefusals(nodeCount: number, refused: readonly (readonly Refusal[])[]): string {
  const reasons = refused.flatMap((refusals) => refusals.map((refusal) => refusal.reason));
  return `0/${nodeCount} nodes are available: ${histogram(reasons)}.`;
}

/**
 * The suffix about preemption: ` preemption: 0/3 nodes are available: 3 Preemption is not helpful
 * for scheduling.`
 */
export function explainPreemption(nodeCount: number, reasons: readonly string[]): string {
  return ` preemption: 0/${nodeCount} nodes are available: ${histogram(reasons)}.`;
}

/** Each reason with its number of nodes, sorted by the resulting text. */
function histogram(reasons: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const reason of reasons) counts.set(reason, (counts.get(reason) ?? 0) + 1);
  return [...counts]
    .map(([reason, count]) => `${count} ${reason}`)
    .sort()
    .join(', ');
}
