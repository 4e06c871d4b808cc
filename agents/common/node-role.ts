/** The role of a node, as its Node's label shows it. */

import type { Node } from './kinds.ts';

/** NodeRestriction keeps a node from changing labels of this prefix, so pods can rely on it. */
export const ROLE_LABEL = 'node-restriction.kubernetes.io/skein-role';

export type NodeRole = 'replica' | 'worker' | 'untrusted-worker';

/** False for a Node that has no label yet. */
export function isWorker({ metadata }: Pick<Node, 'metadata'>): boolean {
  const role = metadata.labels?.[ROLE_LABEL];
  return role === 'worker' || role === 'untrusted-worker';
}
