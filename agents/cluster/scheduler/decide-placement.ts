/**
 * One scheduling decision: filters the nodes, scores the feasible ones, or explains why there is
 * none. Pure: the snapshot is read, never changed; the caller's randomness breaks ties.
 */

import type { Random } from '../../../src/lib/random.ts';
import type { Node } from '../../common/kinds.ts';
import type { NodeInfo } from './node-info.ts';
import type { ClusterView, Refusal, ScorePlugin } from './plugin.ts';
import { FILTERS } from './plugins/filters.ts';
import { SCORES } from './plugins/scores.ts';
import type { PodInfo } from './requests.ts';
import { claimsFor } from './storage.ts';

export type Decision =
  | {
      readonly kind: 'fits';
      readonly node: string;
      /** The number of nodes that passed the filters. */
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
      /** By node; absent if the reason is not a node's. */
      readonly refused?: ReadonlyMap<string, readonly Refusal[]>;
    };

type Scored = { readonly node: string; readonly score: number };

const RUNNERS_UP_MAX = 2;

/** The message for a cluster without nodes. */
const NO_NODES = 'no nodes available to schedule pods';

/** Chooses a node for `info`, or explains why none is feasible. */
export function decide(info: PodInfo, cluster: ClusterView, random: Random): Decision {
  if (cluster.nodeCount === 0) return { kind: 'unschedulable', message: NO_NODES, candidates: [] };
  const everywhere = unschedulableReason(info, cluster);
  if (everywhere !== undefined) return refuseAll(cluster, everywhere);
  const { fitting, refused } = filterNodes(info, cluster);
  if (fitting.length === 0) {
    const candidates = [...refused].filter(([, why]) => why.every((r) => r.resolvable));
    return {
      kind: 'unschedulable',
      message: explainRefusals(cluster.nodeCount, [...refused.values()]),
      candidates: candidates.map(([name]) => name),
      refused,
    };
  }
  const totals = scoreNodes(info, cluster, fitting);
  const score = Math.max(...totals.values());
  const node = random.pick(fitting.filter((one) => (totals.get(one) ?? 0) >= score)).name;
  const best = [{ node, score }, ...runnersUp(totals, node)];
  return { kind: 'fits', node, feasible: fitting.length, best };
}

/** Splits the nodes into feasible ones and others, with the reasons. */
export function filterNodes(
  info: PodInfo,
  cluster: ClusterView,
): { readonly fitting: readonly NodeInfo[]; readonly refused: Map<string, readonly Refusal[]> } {
  const filters = FILTERS.flatMap((plugin) => plugin.begin(info, cluster) ?? []);
  const fitting: NodeInfo[] = [];
  const refused = new Map<string, readonly Refusal[]>();
  for (const node of cluster.nodes()) {
    const refusals = firstRefusals(filters, node);
    if (refusals === undefined) fitting.push(node);
    else refused.set(node.name, refusals);
  }
  return { fitting, refused };
}

/** The nodes that pass the filters, or might after preemption. */
export function possibleNodes(info: PodInfo, cluster: ClusterView): readonly Node[] {
  const { refused } = filterNodes(info, cluster);
  const isPossible = ({ name }: NodeInfo) =>
    (refused.get(name) ?? []).every((why) => why.resolvable);
  return [...cluster.nodes()].filter(isPossible).map(({ node }) => node);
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

function firstRefusals(
  filters: readonly ((node: NodeInfo) => readonly Refusal[])[],
  node: NodeInfo,
): readonly Refusal[] | undefined {
  for (const filter of filters) {
    const refusals = filter(node);
    if (refusals.length > 0) return refusals;
  }
  return undefined;
}

function refuseAll(cluster: ClusterView, reason: string): Decision {
  const message = `0/${cluster.nodeCount} nodes are available: ${reason}.`;
  return { kind: 'unschedulable', message, candidates: [] };
}

function scoreNodes(
  info: PodInfo,
  cluster: ClusterView,
  fitting: readonly NodeInfo[],
): ReadonlyMap<NodeInfo, number> {
  const totals = new Map<NodeInfo, number>(fitting.map((node) => [node, 0]));
  if (fitting.length > 1) {
    for (const plugin of SCORES) addScores(totals, plugin, info, cluster, fitting);
  }
  return totals;
}

/** One pass: sorting all nodes for each pod would cost more than some plugins do. */
function runnersUp(totals: ReadonlyMap<NodeInfo, number>, chosen: string): Scored[] {
  const best: Scored[] = [];
  for (const [{ name }, score] of totals) {
    if (name === chosen || score <= (best[RUNNERS_UP_MAX - 1]?.score ?? -1)) continue;
    best.push({ node: name, score });
    best.sort((a, b) => b.score - a.score).splice(RUNNERS_UP_MAX);
  }
  return best;
}

function addScores(
  totals: Map<NodeInfo, number>,
  plugin: ScorePlugin,
  info: PodInfo,
  cluster: ClusterView,
  fitting: readonly NodeInfo[],
): void {
  const score = plugin.begin(info, cluster, fitting);
  if (!score) return;
  const raw = fitting.map((node) => score(node));
  const highest = Math.max(...raw);
  fitting.forEach((node, index) => {
    const scaled = scale(plugin.scale, raw[index] ?? 0, highest);
    totals.set(node, (totals.get(node) ?? 0) + plugin.weight * scaled);
  });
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
