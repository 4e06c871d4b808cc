/**
 * The pod garbage collector: deletes pods of nodes that no longer exist. A node may be registered
 * again a moment after its deletion, so its pods are left alone for a while, and the API is asked
 * for the node before they are deleted.
 */

import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { NODE_GONE } from '../../../src/resources/core/pod/disruption.ts';
import { deleteIfPresent, getIfPresent } from '../../common/writes.ts';
import { inBatches } from '../common/batches.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { addNodeIndex, allPodsOn, hasPodsOn } from '../common/pod-index.ts';

export type PodGcOptions = {
  /** How long pods of a missing node are kept. Default 40 s. */
  readonly quarantineMs?: number;
};

const NAME = 'pod-gc';

/** Creates the pod garbage collector. */
export function createPodGcController(deps: ControllerDeps, options: PodGcOptions = {}) {
  const quarantineMs = options.quarantineMs ?? 40_000;
  return controller(deps, { name: NAME, component: 'pod-garbage-collector' }, (context) => {
    addNodeIndex(context.client.informer('Pod'));
    /** When each missing node was first missed, by the monotonic clock. */
    const missing = new Map<string, number>();
    return runReconciler({
      ...context,
      name: NAME,
      watches: [
        { kind: 'Node', keys: OWN_KEY },
        {
          kind: 'Pod',
          keys: ({ spec }) => (spec.nodeName ? [spec.nodeName] : []),
          filter: ({ type, object }) =>
            type !== 'deleted' &&
            !context.client.informer('Node').get({ name: object.spec.nodeName ?? '' }),
        },
      ],
      reconcile: (node) => reconcile(context, missing, quarantineMs, node),
    }).stopped;
  });
}

async function reconcile(
  context: ControllerContext,
  missing: Map<string, number>,
  quarantineMs: number,
  node: string,
): Promise<ReconcileResult> {
  const { client, clock, logger } = context;
  const exists = client.informer('Node').get({ name: node }) !== undefined;
  if (exists || !hasPodsOn(client.informer('Pod'), node)) {
    missing.delete(node);
    return { kind: 'done' };
  }
  const nowMs = clock.monotonicMs();
  const sinceMs = missing.get(node) ?? nowMs;
  missing.set(node, sinceMs);
  const leftMs = sinceMs + quarantineMs - nowMs;
  if (leftMs > 0) return { kind: 'again', afterMs: leftMs };
  // Read the pods before asking the API for the Node. Pods read later could belong to a node that
  // has been registered again in between.
  const pods = await runInSharedBudget(context, collect(allPodsOn(client.informer('Pod'), node)));
  if (await getIfPresent(client, 'Node', { name: node })) {
    return { kind: 'retry', reason: 'the node exists, and the cache does not show it yet' };
  }
  logger.info({ node, pods: pods.length }, 'removing pods of a node that does not exist');
  const options = { gracePeriodSeconds: 0, disruption: NODE_GONE };
  await inBatches(pods, (pod) => deleteIfPresent(client, 'Pod', pod, options));
  return { kind: 'done' };
}
