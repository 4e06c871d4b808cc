/**
 * Marks the pods of a node whose host is down as not ready, whatever they last reported, so that
 * Services stop sending to them. It has a queue of its own: the pods of a lost zone take minutes, and
 * the conditions and taints of its nodes must not wait for them.
 */

import { isConflict, isNotFound } from '../../../src/client/errors.ts';
import { OWN_KEY, type Reconciler, runReconciler } from '../../../src/client/reconciler.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { isHostUp } from '../../common/host-state.ts';
import type { Pod } from '../../common/kinds.ts';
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
      const ready = await runInSharedBudget(context, collect(pods, isPodReady));
      if (isDown(node)) await Promise.all(ready.map((pod) => markNotReady(context, pod, node)));
      return { kind: 'done' };
    },
  });
}

async function markNotReady(
  { client, clock, events }: ControllerContext,
  pod: Pod,
  node: string,
): Promise<void> {
  const { namespace = '', name, uid, resourceVersion } = pod.metadata;
  const condition = {
    ...findCondition(pod, 'Ready'),
    type: 'Ready',
    status: 'False',
    lastTransitionTime: isoSeconds(clock.nowMs()),
    reason: 'NodeNotReady',
    message: `Node ${node} is not ready`,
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
