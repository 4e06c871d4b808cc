/**
 * The pod garbage collector: deletes pods of nodes that no longer exist, and finished pods beyond a
 * threshold. A node may be registered again a moment after its deletion, so its pods are left alone
 * for a while, and the API is asked for the node before they are deleted.
 */

import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { NODE_GONE } from '../../../src/resources/core/pod/disruption.ts';
import type { Pod } from '../../common/kinds.ts';
import { deleteIfPresent, getIfPresent } from '../../common/writes.ts';
import { inBatches } from '../common/batches.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { addNodeIndex, allPodsOn, hasPodsOn } from '../common/pod-index.ts';
import { isPodFinished } from '../common/pods.ts';
import { surplusPods } from './finished-pods.ts';

export type PodGcOptions = {
  /** How long pods of a missing node are kept. Default 40 s. */
  readonly quarantineMs?: number;
  /** The most finished pods that are kept. Default 0, which keeps all. */
  readonly terminatedPodThreshold?: number;
};

type Surplus = { sinceMs: number | undefined };

const NAME = 'pod-gc';
/**
 * The index of finished pods, its only value, and their key in the queue. No node has this name.
 */
const FINISHED = 'pod-gc/finished';
const FINISHED_PHASES = ['Succeeded', 'Failed'];
/** A surplus of finished pods is collected after this time, so that one round serves many pods. */
const COLLECT_AFTER_MS = 20_000;

/** Creates the pod garbage collector. */
export function createPodGcController(deps: ControllerDeps, options: PodGcOptions = {}) {
  const { quarantineMs = 40_000, terminatedPodThreshold = 0 } = options;
  const threshold = terminatedPodThreshold > 0 ? terminatedPodThreshold : Number.POSITIVE_INFINITY;
  return controller(deps, { name: NAME, component: 'pod-garbage-collector' }, (context) => {
    const pods = context.client.informer('Pod');
    addNodeIndex(pods);
    pods.addIndex(FINISHED, finishedIndex, FINISHED_PHASES);
    /** When each missing node was first missed, by the monotonic clock. */
    const missing = new Map<string, number>();
    /** When the finished pods were first seen to exceed the threshold. */
    const surplus: Surplus = { sinceMs: undefined };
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
        {
          kind: 'Pod',
          keys: finishedIndex,
          prefilter: FINISHED_PHASES,
          filter: ({ type }) => type !== 'deleted',
        },
      ],
      reconcile: (key, signal) =>
        key === FINISHED
          ? collectFinished({ ...context, signal }, surplus, threshold)
          : reconcileNode(context, missing, quarantineMs, key),
    }).stopped;
  });
}

function finishedIndex(pod: Pod): readonly string[] {
  return isPodFinished(pod) ? [FINISHED] : [];
}

async function collectFinished(
  context: ControllerContext,
  surplus: Surplus,
  threshold: number,
): Promise<ReconcileResult> {
  const { client, clock, logger, signal } = context;
  const informer = client.informer('Pod');
  if (informer.countByIndex(FINISHED, FINISHED) <= threshold) {
    surplus.sinceMs = undefined;
    return { kind: 'done' };
  }
  surplus.sinceMs ??= clock.monotonicMs();
  const leftMs = surplus.sinceMs + COLLECT_AFTER_MS - clock.monotonicMs();
  if (leftMs > 0) return { kind: 'again', afterMs: leftMs };
  surplus.sinceMs = undefined;
  const finished = informer.scanIndex(FINISHED, FINISHED);
  const pods = await runInSharedBudget(context, surplusPods(finished, threshold));
  if (pods.length === 0) return { kind: 'done' };
  logger.info({ pods: pods.length, threshold }, 'removing finished pods beyond the threshold');
  // A pod whose deletion a webhook refuses must not keep the pods behind it in the order.
  const errors: string[] = [];
  await inBatches(pods, (pod) => {
    signal.throwIfAborted();
    return deleteIfPresent(client, 'Pod', pod, { gracePeriodSeconds: 0 }).catch((error: unknown) =>
      errors.push(messageOf(error)),
    );
  });
  if (errors.length === 0) return { kind: 'done' };
  logger.warn({ pods: errors.length, error: errors[0] }, 'finished pods could not be removed');
  return { kind: 'retry', reason: 'finished pods could not be removed' };
}

async function reconcileNode(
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
  logger.info({ nodeName: node, pods: pods.length }, 'removing pods of a node that does not exist');
  const options = { gracePeriodSeconds: 0, disruption: NODE_GONE };
  await inBatches(pods, (pod) => deleteIfPresent(client, 'Pod', pod, options));
  return { kind: 'done' };
}
