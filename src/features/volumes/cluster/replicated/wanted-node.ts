/** Finds the node to which all volumes of an unschedulable pod should move. */

import { podsOn } from '../../../../../agents/cluster/common/pod-index.ts';
import { isNodeReady } from '../../../../../agents/common/host-state.ts';
import type { Node, Pod } from '../../../../../agents/common/kinds.ts';
import type { Client } from '../../../../client/types.ts';
import type { Steps } from '../../../../lib/event-loop/time-budget.ts';
import { addAmounts, podAmounts, readAmounts } from '../../../../resources/common/amounts.ts';
import { exceeds, ZERO } from '../../../../resources/common/quantity.ts';
import { copyOn } from '../../../../resources/storage/replicated/replicated-volume.ts';
import { isFailed } from '../../../../resources/storage/replicated/summary.ts';
import type { NodeFacts } from './facts.ts';
import type { Context } from './objects.ts';
import { observeNodes } from './observe-nodes.ts';
import { couldRunOn, storageOf } from './observe-pods.ts';
import { whyUnable } from './placement.ts';

/**
 * At most this many nodes are checked for room, since each check sums the requests of all pods on
 * the node.
 */
const SEARCHED_MAX = 50;

/** True if the scheduler has found no node for the pod, not even by preemption. */
export function isUnschedulable({ metadata, spec, status }: Pod): boolean {
  if (spec.nodeName || metadata.deletionTimestamp || status?.nominatedNodeName) return false;
  return status?.conditions?.some(({ reason }) => reason === 'Unschedulable') ?? false;
}

/**
 * Among the nodes that could run `pod`, returns the node that lacks copies of the fewest of its
 * volumes. All volumes of the pod get the same answer, and adding a copy on that node does not
 * change the answer. `lacksOf` lets the caller rule out a node for a volume.
 */
export function* wantedNode(
  context: Context,
  pod: Pod,
  lacksOf: (volume: string, node: Node) => Pick<NodeFacts, 'lacks'>,
): Steps<string | undefined> {
  const { client } = context;
  const storage = storageOf(client, pod);
  const volumes = storage.flatMap(({ volume }) =>
    volume
      ? {
          ...volume,
          nodes: observeNodes(context, volume, (node) => lacksOf(volume.metadata.name, node)),
        }
      : [],
  );
  const options: { readonly node: Node; readonly cost: number }[] = [];
  for (const node of client.informer('Node').scan()) {
    yield;
    if (!isNodeReady(node) || node.spec.unschedulable || !couldRunOn(pod, storage, node)) continue;
    const { name } = node.metadata;
    const copies = volumes.flatMap(({ status }) => copyOn(status, name) ?? []);
    const missing = volumes.filter(({ status }) => !copyOn(status, name));
    const bytes = missing.reduce((sum, { spec }) => sum + spec.sizeBytes, 0);
    const seen = missing.map(({ nodes }) => nodes.get(name));
    if (copies.some(isFailed) || seen.some((one) => one?.isExcluded || whyUnable(one, bytes)))
      continue;
    // An untrusted worker or a metered node gets the data only if the pod can run nowhere else.
    const penalty = Math.max(0, ...seen.map(penaltyOf)) * volumes.length;
    options.push({ node, cost: missing.length + penalty });
  }
  options.sort((a, b) => a.cost - b.cost || (a.node.metadata.name < b.node.metadata.name ? -1 : 1));
  for (const { node } of options.slice(0, SEARCHED_MAX)) {
    if (yield* hasRoom(client, node, pod)) return node.metadata.name;
  }
  return undefined;
}

/**
 * An untrusted worker is penalized more than a metered node: keeping the data off an untrusted
 * worker is worth the cost of the traffic.
 */
const penaltyOf = (node: NodeFacts | undefined): number =>
  (node?.isUntrusted ? 2 : 0) + (node?.isMetered ? 1 : 0);

function* hasRoom(client: Client, { metadata, status }: Node, pod: Pod): Steps<boolean> {
  const allocatable = readAmounts(status?.allocatable);
  const needsOf = ({ spec }: Pod) =>
    addAmounts(podAmounts(spec, 'requests'), readAmounts({ ...spec.overhead, pods: 1 }));
  let total = needsOf(pod);
  for (const other of podsOn(client.informer('Pod'), metadata.name)) {
    yield;
    if (!other.metadata.deletionTimestamp) total = addAmounts(total, needsOf(other));
  }
  const isShort = (name: string) => exceeds(total.get(name), allocatable.get(name) ?? ZERO);
  return !needsOf(pod).keys().some(isShort);
}
