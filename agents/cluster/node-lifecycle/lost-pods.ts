/**
 * Marks the pods of a node that is down or out of service as not ready, whatever they last reported,
 * so that Services stop sending to them. It has a queue of its own: the pods of a lost zone take
 * minutes, and the conditions and taints of its nodes must not wait for them.
 */

import { isConflict, isNotFound } from '../../../src/client/errors.ts';
import { OWN_KEY, type Reconciler, runReconciler } from '../../../src/client/reconciler.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { isHostUp } from '../../common/host-state.ts';
import type { Pod } from '../../common/kinds.ts';
import {
  isOutOfService,
  isReadyButForItsNode,
  POD_ON_IMPAIRED_NODE,
  POD_ON_LOST_NODE,
} from '../../common/node-health.ts';
import type { ControllerContext } from '../common/controller.ts';
import { podsOn } from '../common/pod-index.ts';
import { isPodReady } from '../common/pods.ts';

/** Runs until the context's signal fires. Needs the index of pods by node. */
export function markLostPods(context: ControllerContext): Reconciler {
  const { client } = context;
  const isDown = (name: string): boolean => {
    const node = client.informer('Node').get({ name });
    return node !== undefined && !isHostUp(node);
  };
  return runReconciler({
    ...context,
    name: 'lost-pods',
    watches: [
      { kind: 'Node', keys: OWN_KEY },
      {
        kind: 'Pod',
        keys: ({ spec: { nodeName } }) => (nodeName && isDown(nodeName) ? [nodeName] : []),
        since: 'now',
      },
    ],
    async reconcile(node) {
      const pods = isDown(node) ? podsOn(client.informer('Pod'), node) : [];
      const mayWork = isOutOfService(client.informer('Node').get({ name: node }));
      const isUnmarked = (pod: Pod) => isPodReady(pod) || (!mayWork && isReadyButForItsNode(pod));
      const unmarked = await runInSharedBudget(context, collect(pods, isUnmarked));
      const reason = mayWork ? POD_ON_IMPAIRED_NODE : POD_ON_LOST_NODE;
      if (isDown(node))
        await Promise.all(unmarked.map((pod) => markNotReady(context, pod, reason)));
      return { kind: 'done' };
    },
  });
}

async function markNotReady(
  { client, clock, events }: ControllerContext,
  pod: Pod,
  reason: string,
): Promise<void> {
  const { namespace = '', name, uid, resourceVersion } = pod.metadata;
  const condition = {
    ...findCondition(pod, 'Ready'),
    type: 'Ready',
    status: 'False',
    lastTransitionTime: isoSeconds(clock.nowMs()),
    reason,
    message: `Node ${pod.spec.nodeName} is not ready`,
  };
  const body = { metadata: { uid, resourceVersion }, status: { conditions: [condition] } };
  try {
    const patch = { type: 'strategic' as const, body };
    await client.patch('Pod', { namespace, name }, patch, { subresource: 'status' });
  } catch (error) {
    // The pod has changed in the meantime: that change queues the node again.
    if (isConflict(error) || isNotFound(error)) return;
    throw error;
  }
  const subject = { apiVersion: 'v1', kind: 'Pod', metadata: pod.metadata };
  events.event(subject, 'Warning', 'NodeNotReady', 'Node is not ready');
}
