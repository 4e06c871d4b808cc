/**
 * Reads the verdict on a node's health from its Node. The leader's judge writes the verdict
 * (agents/cluster/node-lifecycle/judge.ts); everything that acts on it asks these functions.
 */

import { findCondition } from '../../src/resources/common/conditions.ts';
import type { Node, NodeCondition } from './kinds.ts';

/** The type of the condition that names the broken part of a node. A node that never had one lacks it. */
export const IMPAIRED = 'Impaired';

/** Returns the condition `Impaired` while it holds. */
export function impairmentOf(node: Pick<Node, 'status'> | undefined): NodeCondition | undefined {
  const condition = findCondition(node, IMPAIRED);
  return condition?.status === 'True' ? condition : undefined;
}

/**
 * False if the node should leave the leadership and its vote to other nodes. Ready=Unknown alone
 * does not count, since consensus notices a silent member sooner, and notices its return sooner too.
 */
export function mayLead(node: Pick<Node, 'status'>): boolean {
  return impairmentOf(node) === undefined;
}
