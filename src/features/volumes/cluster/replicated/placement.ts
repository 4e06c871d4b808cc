/** Which nodes can take a copy of a volume, and which of them is best. Pure. */

import { formatQuantity, quantityFromUnits } from '../../../../resources/common/quantity.ts';
import { copyOn } from '../../../../resources/storage/replicated/replicated-volume.ts';
import { best, type NodeFacts, type VolumeFacts } from './facts.ts';

/** An event names this many nodes for each cause, and this many causes. */
const NAMED_MAX = 5;

/**
 * Why a node cannot hold `sizeBytes` more; undefined if it can. Unlike `whyUnfit`, this ignores
 * placement policy such as cordons and allowedTopologies.
 */
export function whyUnable(node: NodeFacts | undefined, sizeBytes: number): string | undefined {
  if (node === undefined) return 'it is not in the cluster';
  if (node.state !== 'ready') return 'it is not ready';
  if (node.lacks !== undefined) return node.lacks;
  if (node.freeBytes >= sizeBytes) return undefined;
  return `it has less than ${formatSize(sizeBytes)} free for volumes`;
}

/** Why the node gets no new copy of the volume; undefined if it is fit. */
export function whyUnfit(facts: VolumeFacts, name: string): string | undefined {
  const node = facts.nodes.get(name);
  const unable = whyUnable(node, copyOn(facts.status, name) ? 0 : facts.spec.sizeBytes);
  if (node === undefined || unable !== undefined) return unable;
  if (node.isExcluded) return 'the allowedTopologies of the StorageClass exclude it';
  const isPodThere = () => facts.pods.some((pod) => pod.node === name);
  if (node.isCordoned && !isPodThere()) return 'it is cordoned';
  const isForPod = name === facts.selectedNode || name === facts.wantedNode;
  return node.isUntrusted && !isForPod && !isPodThere() ? 'it is an untrusted worker' : undefined;
}

/** The nodes that can take a copy and have none yet. */
export function candidates(facts: VolumeFacts): readonly NodeFacts[] {
  return [...facts.nodes.values()].filter(
    ({ name }) => !copyOn(facts.status, name) && whyUnfit(facts, name) === undefined,
  );
}

/** How well `node` complements the copies on the nodes `beside`, as a rank for `best`. */
export function rankBeside(
  { nodes }: VolumeFacts,
  node: NodeFacts | undefined,
  beside: readonly string[],
): readonly (boolean | undefined)[] {
  const isOtherZone = beside.every((name) => nodes.get(name)?.zone !== node?.zone);
  return [!node?.isMetered, !node?.repelsPod, isOtherZone, node?.hasSibling];
}

/** The best node for a new copy, given that the nodes `beside` keep their copies. */
export function chooseNode(facts: VolumeFacts, beside: readonly string[]): string | undefined {
  const rankOf = (node: NodeFacts) => [...rankBeside(facts, node, beside), node.freeBytes];
  return best(candidates(facts), rankOf)?.name;
}

/** Says why each node without a copy cannot take one. Nodes with the same reason are grouped. */
export function describeShortage(facts: VolumeFacts): string {
  const names = Array.from(facts.nodes.values(), ({ name }) => name);
  const others = names.filter((name) => !copyOn(facts.status, name)).sort();
  const causes = Map.groupBy(others, (name) => whyUnfit(facts, name));
  causes.delete(undefined);
  if (causes.size === 0) return 'The cluster has no other node: add one';
  return [...causes]
    .slice(0, NAMED_MAX)
    .map(([why, nodes]) => {
      const more = nodes.length > NAMED_MAX ? ` and ${nodes.length - NAMED_MAX} more` : '';
      return `${nodes.slice(0, NAMED_MAX).join(', ')}${more}: ${why}`;
    })
    .join('. ');
}

/** A size as a quantity, such as `2Gi`. */
export function formatSize(bytes: number): string {
  return formatQuantity(quantityFromUnits(bytes, 'BinarySI'));
}
