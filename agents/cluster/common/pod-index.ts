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
 * A superset of the pods in `namespace` that have all `labels`, parsed lazily. The caller applies
 * the selector: a filter here would parse any number of non-matching pods in a single iteration
 * step.
 */
export function candidatePods(
  pods: Informer<Pod>,
  namespace: string,
  labels: Labels = {},
): IteratorObject<Pod> {
  const values = Object.entries(labels).map((label) => labelled(namespace, label));
  return values.length > 0 ? rarest(pods, LABEL_INDEX, values) : pods.scan(namespace);
}

/** The approximate number of `candidatePods`, without reading any. `labels` must not be empty. */
export function countCandidates(pods: Informer<Pod>, namespace: string, labels: Labels): number {
  const values = Object.entries(labels).map((label) => labelled(namespace, label));
  return Math.min(...values.map((value) => pods.countByIndex(LABEL_INDEX, value)));
}

function labelIndex({ metadata: { namespace = '', labels = {} } }: Pod): readonly string[] {
  return Object.entries(labels).map((label) => labelled(namespace, label));
}

const labelled = (namespace: string, [key, value]: readonly [string, string]) =>
  `${namespace}/${key}=${value}`;

/** Index of pods by spec.nodeName. Finished pods, which may be thousands, have a separate key. */
const NODE_INDEX = 'cluster/node-name';

/** Registers the index. Idempotent. */
export function addNodeIndex(pods: Informer<Pod>): void {
  pods.addIndex(NODE_INDEX, nodeIndex);
}

/** The pods of a node that are not finished, parsed lazily. */
export function podsOn(pods: Informer<Pod>, node: string): IteratorObject<Pod> {
  return pods.scanIndex(NODE_INDEX, node);
}

/** All pods of a node: first the unfinished pods, then the finished ones. */
export function* allPodsOn(pods: Informer<Pod>, node: string): Generator<Pod> {
  // Start both lookups before yielding, so that a pod that finishes during the scan appears in only
  // one of them.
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
