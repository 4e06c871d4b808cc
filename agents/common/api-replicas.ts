/** Which replicas get the clients of the API. Pure. */

import { findCondition } from '../../src/resources/common/conditions.ts';
import { isNodeReady, preferPodNetwork } from './host-state.ts';
import type { Node } from './kinds.ts';
import { isWorker } from './node-role.ts';

/**
 * A replica keeps its open connections for this long after it has stopped getting new ones, so that
 * a short stall breaks no request.
 */
export const API_RESET_DELAY_MS = 2000;

/**
 * The ready replicas. Without any, the replicas that report a fault: their API may well work, as
 * with a hung Docker, while the last ready replica may be off. A replica without its pod network is
 * left out unless all lack it, since its address may be the cause.
 */
export function apiReplicas(nodes: readonly Node[]): readonly Node[] {
  const replicas = nodes.filter((node) => !isWorker(node));
  const ready = replicas.filter(isNodeReady);
  const reporting = replicas.filter((node) => findCondition(node, 'Ready')?.status === 'False');
  return preferPodNetwork(ready.length > 0 ? ready : reporting);
}
