/**
 * Reads the verdict on a node's health from its Node. The leader's judge reaches the verdict
 * (agents/cluster/node-lifecycle/judge.ts); everything that acts on it asks these functions, or
 * follows the Ready condition and the taints.
 */

import type { NodePart } from '../../src/contracts/node-health.ts';
import { findCondition } from '../../src/resources/common/conditions.ts';
import type { Node, NodeCondition, Pod } from './kinds.ts';
import { TAINT_NOT_READY } from './taints.ts';

/** The type of the condition that names the broken part of a node. A node that never had one lacks it. */
export const IMPAIRED = 'Impaired';

/** The reasons of the condition `Impaired`, by the broken part. */
export const IMPAIRED_REASONS = {
  descriptors: 'OutOfFileDescriptors',
  disk: 'DiskFault',
  runtime: 'RuntimeDown',
  sandbox: 'SandboxFails',
  'cluster-state': 'ClusterStateOutdated',
  'service-rules': 'ServiceRulesRefused',
  link: 'LinkFault',
  presence: 'Flapping',
  processor: 'ProcessorStarved',
  clock: 'ClockWrong',
} as const satisfies Record<NodePart, string>;

/** The reason of Ready=Unknown for a live node that may not learn of the cluster's decisions. */
export const CUT_OFF_REASON = 'CutOffFromLeader';

/** The reason of Ready=False for a pod that is ready by its own probes, on a node out of service. */
export const POD_ON_IMPAIRED_NODE = 'NodeImpaired';
/** The reason of Ready=False that the leader gives the pods of a node that is down in any other way. */
export const POD_ON_LOST_NODE = 'NodeNotReady';

type Judged = Pick<Node, 'status'> | undefined;

/** Returns the condition `Impaired` while it holds. */
export function impairmentOf(node: Judged): NodeCondition | undefined {
  const condition = findCondition(node, IMPAIRED);
  return condition?.status === 'True' ? condition : undefined;
}

/**
 * False if the node should leave the leadership and its vote to other nodes. Ready=Unknown alone
 * does not count, since consensus notices a silent member sooner, and notices its return sooner too.
 */
export function mayLead(node: Judged): boolean {
  return impairmentOf(node) === undefined;
}

/** True if the node takes no new pods because of a broken part. */
export function isClosed(node: Node | undefined): boolean {
  const isTainted = node?.spec?.taints?.some(({ key }) => key === TAINT_NOT_READY) === true;
  return isOutOfService(node) || (isTainted && impairmentOf(node) !== undefined);
}

/**
 * True if the node is alive, but not Ready because of a broken part. Unlike the pods of a dead node,
 * its pods may still work.
 */
export function isOutOfService(node: Judged): boolean {
  const ready = findCondition(node, 'Ready');
  const isAlive = ready?.status === 'False' || ready?.reason === CUT_OFF_REASON;
  return isAlive && impairmentOf(node) !== undefined;
}

/** True if the pod would be ready if its node were not out of service. */
export function isReadyButForItsNode(pod: Pick<Pod, 'status'>): boolean {
  return findCondition(pod, 'Ready')?.reason === POD_ON_IMPAIRED_NODE;
}
