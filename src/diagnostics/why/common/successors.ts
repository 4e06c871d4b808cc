/** The reasons for which a pod's controller starts no successor on another node. */

import { countPods } from '../../../../agents/cluster/job/count.ts';
import { decideOutcome } from '../../../../agents/cluster/job/outcome.ts';
import { controllerOf, isControlledBy } from '../../../../agents/common/owners.ts';
import type { Pod } from '../../../resources/generated/kinds.ts';
import type { WhyContext } from './explainer.ts';

type Cluster = Pick<WhyContext, 'client' | 'nowMs'>;

const KINDS_WITH_TEMPLATE = ['ReplicaSet', 'StatefulSet', 'Job', 'ReplicationController'] as const;
const DISRUPTED = { type: 'DisruptionTarget', status: 'True' };

/** True if the template of the pod's controller has a `nodeName`. */
export function hasNamedNode(pod: Pod, { client }: Cluster): boolean {
  const { kind: ownerKind, name = '' } = controllerOf(pod) ?? {};
  const kind = KINDS_WITH_TEMPLATE.find((one) => one === ownerKind);
  const owner = kind && client.informer(kind).get({ namespace: pod.metadata.namespace, name });
  return !!owner?.spec.template?.spec.nodeName;
}

/** True if the eviction of all `evicted` pods fails the Job of `pod`, or one of its indexes. */
export function failsJob(pod: Pod, evicted: Iterable<Pod>, { client, nowMs }: Cluster): boolean {
  const { kind, name = '' } = controllerOf(pod) ?? {};
  const key = { namespace: pod.metadata.namespace, name };
  const job = kind === 'Job' ? client.informer('Job').get(key) : undefined;
  if (job === undefined) return false;
  const own = [...evicted].filter((one) => isControlledBy(one, job));
  const count = countPods(job, own.map(asEvicted));
  return (
    decideOutcome(job, count, { active: [], nowMs }).kind === 'failed' ||
    count.failedIndexes.size > countPods(job, []).failedIndexes.size
  );
}

function asEvicted(pod: Pod): Pod {
  const conditions = [DISRUPTED, ...(pod.status?.conditions ?? [])];
  return { ...pod, status: { ...pod.status, phase: 'Failed', conditions } };
}
