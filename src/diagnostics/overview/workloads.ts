/** Counts the workloads that a user may list. */

import type { Client, KindMap, KindName } from '../../client/types.ts';
import type { WorkloadCount } from '../../contracts/diagnostics.ts';
import { endsStep, type Steps } from '../../lib/event-loop/time-budget.ts';
import { isConditionTrue } from '../../resources/common/conditions.ts';
import type { ReadAccess } from '../types.ts';
import { refTo } from '../why/common/refs.ts';

/** Leaves out the kinds of which the user sees nothing. A Pod or Job that succeeded is ready. */
export function* countWorkloads(
  client: Pick<Client, 'informer'>,
  access: ReadAccess,
): Steps<WorkloadCount[]> {
  function* count<K extends KindName>(kind: K, isReady: (object: KindMap[K]) => boolean) {
    const informer = client.informer(kind);
    const counted = { kind, total: 0, ready: 0 };
    for (const key of informer.keys()) {
      const object = access.mayList(refTo(kind, key.namespace, '')) ? informer.get(key) : undefined;
      if (object !== undefined) counted.total++;
      if (object !== undefined && isReady(object)) counted.ready++;
      // An object may be large, and is parsed here.
      if (object !== undefined || endsStep()) yield;
    }
    return counted;
  }
  const hasReplicas = ({ spec, status }: KindMap['Deployment' | 'StatefulSet']) =>
    (status?.readyReplicas ?? 0) >= (spec.replicas ?? 1);
  return [
    yield* count(
      'Pod',
      (pod) => pod.status?.phase === 'Succeeded' || isConditionTrue(pod, 'Ready'),
    ),
    yield* count('Deployment', hasReplicas),
    yield* count('StatefulSet', hasReplicas),
    yield* count(
      'DaemonSet',
      ({ status }) => status !== undefined && status.numberReady >= status.desiredNumberScheduled,
    ),
    yield* count('Job', (job) => !isConditionTrue(job, 'Failed')),
    yield* count('CronJob', ({ spec }) => spec.suspend !== true),
  ].filter(({ total }) => total > 0);
}
