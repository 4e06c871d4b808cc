/** The journal's line for a change of an object; undefined if it is not worth one. Pure. */

import type { Deployment, Node, Pod, ReplicaSet } from '../../../agents/common/kinds.ts';
import type { KindMap } from '../../client/types.ts';
import { REVISION, REVISION_HISTORY } from '../../resources/apps/revision-annotations.ts';
import { findCondition, isConditionTrue } from '../../resources/common/conditions.ts';

type Autoscaler = KindMap['HorizontalPodAutoscaler'];

/** A node was lost, or is back. */
export function nodeChange(node: Node, previous: Node): string | undefined {
  const { name } = node.metadata;
  const [ready, before] = [findCondition(node, 'Ready'), findCondition(previous, 'Ready')];
  if (ready === undefined || ready.status === before?.status) return undefined;
  if (ready.status === 'True')
    return `${name} is ${before?.status === 'Unknown' ? 'back' : 'ready'}`;
  const state = ready.status === 'Unknown' ? 'was lost' : 'is not ready';
  return `${name} ${state}: ${ready.message ?? ready.reason ?? 'no reason is given'}`;
}

/** A rollout began, finished or failed. */
export function deploymentChange(deployment: Deployment, previous: Deployment): string | undefined {
  const { name, annotations } = deployment.metadata;
  const revision = annotations?.[REVISION];
  const progress = findCondition(deployment, 'Progressing');
  const isNew = revision !== previous.metadata.annotations?.[REVISION];
  if (revision === undefined) return undefined;
  if (!isNew && progress?.reason === findCondition(previous, 'Progressing')?.reason)
    return undefined;
  if (progress?.status === 'False' && !isNew) {
    return `${name} failed to roll out revision ${revision}: ${progress.message}`;
  }
  if (isNew) return `${name} began to roll out revision ${revision}`;
  const isFinished = progress?.reason === 'NewReplicaSetAvailable';
  return isFinished ? finishedRollout(name, revision) : undefined;
}

/** The text of the entry by which `why` knows that a revision has run. */
export function finishedRollout(name: string, revision: string): string {
  return `${name} finished rolling out revision ${revision}`;
}

/** The revision to which the ReplicaSet's Deployment was rolled back. */
export function restoredRevision(replicaSet: ReplicaSet, previous: ReplicaSet): string | undefined {
  const [now, before] = [replicaSet.metadata.annotations, previous.metadata.annotations];
  return now?.[REVISION_HISTORY] === before?.[REVISION_HISTORY] ? undefined : before?.[REVISION];
}

/** True if every pod of the set has the current template and is available. */
export function isRolledOut(set: KindMap['StatefulSet'] | KindMap['DaemonSet']): boolean {
  const { status, metadata } = set;
  if (status === undefined || status.observedGeneration !== metadata.generation) return false;
  const [wanted, ...counts] =
    'desiredNumberScheduled' in status
      ? [status.desiredNumberScheduled, status.updatedNumberScheduled, status.numberAvailable]
      : [status.replicas, status.updatedReplicas, status.availableReplicas];
  const inSpec = 'replicas' in set.spec ? set.spec.replicas : wanted;
  return [inSpec, ...counts].every((count = 0) => count === wanted);
}

/**
 * The pod was evicted by its node, under pressure or for a critical pod. Evictions by controllers
 * are recorded by those controllers.
 */
export function podChange(pod: Pod, previous: Pod): string | undefined {
  const target = findCondition(pod, 'DisruptionTarget');
  if (target?.reason !== 'TerminationByKubelet') return undefined;
  if (target.status !== 'True' || isConditionTrue(previous, 'DisruptionTarget')) return undefined;
  const { metadata, spec } = pod;
  return `${metadata.name} was evicted from ${spec.nodeName}: ${target.message ?? target.reason}`;
}

/**
 * The autoscaler does not scale, and the reason has changed. When it does scale, the autoscaler
 * records that itself.
 */
export function autoscalerChange(autoscaler: Autoscaler, previous: Autoscaler): string | undefined {
  if (autoscaler.status?.lastScaleTime !== previous.status?.lastScaleTime) return undefined;
  const obstacle = obstacleOf(autoscaler);
  if (obstacle === undefined || obstacle.reason === obstacleOf(previous)?.reason) return undefined;
  return `${autoscaler.metadata.name} does not scale: ${obstacle.message}`;
}

function obstacleOf(autoscaler: Autoscaler) {
  const conditions = autoscaler.status?.conditions ?? [];
  return (
    conditions.find(({ type, status }) => type !== 'ScalingLimited' && status === 'False') ??
    conditions.find(({ reason }) => reason?.endsWith('Stabilized')) ??
    conditions.find(({ type, status }) => type === 'ScalingLimited' && status === 'True')
  );
}
