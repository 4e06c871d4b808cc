/** Indexes of the shared pod informer by label and by node. */

import type { Informer } from '../../../src/client/types.ts';
import type { Pod } from '../../common/kinds.ts';
import { rarest } from './owner-index.ts';
import { isPodFinished } from './pods.ts';

type Labels = Readonly<Record<string, string>>;

/** Index of pods by namespace and each of their labels. */
const LABEL_INDEX = 'cluster/labels';

/** Registers the index. Idempotent. */
export function addLabelIndex(pods: Informer<Pod>): void {
  pods.addIndex(LABEL_INDEX, labelIndex);
}

/**
 * Pods of `namespace`, parsed lazily, among which are all that have `labels`. The caller selects:
 * a filter here would parse all that it drops in one step.
 */
export function candidatePods(
  pods: Informer<Pod>,
  namespace: string,
  labels: Labels = {},
): IteratorObject<Pod> {
  const values = Object.entries(labels).map((label) => labelled(namespace, label));
  return values.length > 0 ? rarest(pods, LABEL_INDEX, values) : pods.scan(namespace);
}

/** The approximate number of `candidatePods` for at least one label. Reads none of them. */
export function countCandidates(pods: Informer<Pod>, namespace: string, labels: Labels): number {
  const values = Object.entries(labels).map((label) => labelled(namespace, label));
  return Math.min(...values.map((value) => pods.countByIndex(LABEL_INDEX, value)));
}

function labelIndex({ metadata: { namespace = '', labels = {} } }: Pod): readonly string[] {
  return Object.entries(labels).map((label) => labelled(namespace, label));
}

const labelled = (namespace: string, [key, value]: readonly [string, string]) =>
  `${namespace}/${key}=${value}`;

/** Index of pods by spec.nodeName; finished ones, which may be thousands, apart. */
const NODE_INDEX = 'cluster/node-name';

/** Registers the index. Idempotent. */
export function addNodeIndex(pods: Informer<Pod>): void {
  pods.addIndex(NODE_INDEX, nodeIndex);
}

/** The pods of a node that are not finished, parsed lazily. */
export function podsOn(pods: Informer<Pod>, node: string): IteratorObject<Pod> {
  return pods.scanIndex(NODE_INDEX, node);
}

/** Those, and then the finished ones. */
export function* allPodsOn(pods: Informer<Pod>, node: string): Generator<Pod> {
  // Both are looked up at once: a pod that finishes during the scan is in only one.
  for (const some of [podsOn(pods, node), pods.scanIndex(NODE_INDEX, finishedOn(node))])
    yield* some;
}

/** True if any pod is bound to the node. */
export function hasPodsOn(pods: Informer<Pod>, node: string): boolean {
  return [node, finishedOn(node)].some((value) => pods.countByIndex(NODE_INDEX, value) > 0);
}

function nodeIndex(pod: Pod): readonly string[] {
  const { nodeName } = pod.spec;
  if (!nodeName) return [];
  return [isPodFinished(pod) ? finishedOn(nodeName) : nodeName];
}

const finishedOn = (node: string) => `finished on ${node}`;
