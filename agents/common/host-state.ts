/**
 * Tells a dead Skein process from a dead host. Both make a Node's Ready condition Unknown, but
 * containers, Service rules and the resolver outlive the process.
 */

import { findCondition } from '../../src/resources/common/conditions.ts';
import type { Node } from './kinds.ts';

/** The Ready condition's message while a silent node's host has never stopped answering. */
export const SKEIN_DOWN_MESSAGE =
  'The Skein process stopped posting node status. Its host answers, so its pods stay ready.';

/** The Ready condition's message while a node's machine shuts down; the kubelet's. */
export const NODE_SHUTTING_DOWN = 'node is shutting down';

/** A node sets it on its own Node: the time at which Skein last stopped in order there. */
export const STOPPED_AT_ANNOTATION = 'skein.io/stopped-at';

/** The type of the condition that a node's probes of the pod network write. */
export const NETWORK_UNAVAILABLE = 'NetworkUnavailable';
/** The reason of that condition while another firewall on the node drops the packets of pods. */
export const FORWARDING_REFUSED = 'ForwardingRefused';

/** True if the node's Ready condition is True. */
export function isNodeReady(node: Pick<Node, 'status'>): boolean {
  return findCondition(node, 'Ready')?.status === 'True';
}

/** True if the node is ready, or only its Skein process is down: it can serve traffic. */
export function isHostUp(node: Pick<Node, 'status'>): boolean {
  const ready = findCondition(node, 'Ready');
  return ready?.status === 'True' || ready?.message === SKEIN_DOWN_MESSAGE;
}

/** As `isHostUp`, but also true for a node that reports, yet is not ready. False without a node. */
export function isHostAlive(node: Pick<Node, 'status'> | undefined): boolean {
  const ready = findCondition(node, 'Ready');
  return ready?.status === 'False' || isHostUp(node ?? {});
}

/** True if the node's pods are cut off from those of the other nodes, by a fault of this node. */
export function lacksPodNetwork(node: Pick<Node, 'status'>): boolean {
  return findCondition(node, NETWORK_UNAVAILABLE)?.status === 'True';
}

/**
 * Returns the nodes whose pod network works. If there are none, returns all nodes, since each can
 * still reach its own pods.
 */
export function preferPodNetwork<T extends Pick<Node, 'status'>>(
  nodes: readonly T[],
): readonly T[] {
  const connected = nodes.filter((node) => !lacksPodNetwork(node));
  return connected.length > 0 ? connected : nodes;
}
