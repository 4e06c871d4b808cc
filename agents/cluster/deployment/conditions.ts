/**
 * The conditions of a Deployment: Available, Progressing, ReplicaFailure, with upstream's messages.
 * Pure.
 */

import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import type {
  Deployment,
  DeploymentCondition,
  DeploymentStatus,
  ReplicaSet,
} from '../../common/kinds.ts';
import { deadlineStartMs } from '../../common/times.ts';
import { isComplete } from '../common/deployments.ts';

export type Conditions = readonly DeploymentCondition[];
type News = Pick<DeploymentCondition, 'type' | 'status'> & { reason: string; message: string };

/** The progressDeadlineSeconds that means no deadline, as upstream's clients write it. */
const NO_DEADLINE = 2_147_483_647;
const NEW_AVAILABLE = 'NewReplicaSetAvailable';
const TIMED_OUT = 'ProgressDeadlineExceeded';

/** progressDeadlineSeconds; undefined for no deadline. */
function deadlineSeconds(deployment: Deployment): number | undefined {
  const seconds = deployment.spec.progressDeadlineSeconds;
  return seconds === undefined || seconds === NO_DEADLINE ? undefined : seconds;
}

/** The condition of a type, if reported. */
function find(conditions: Conditions, type: string): DeploymentCondition | undefined {
  return conditions.find((condition) => condition.type === type);
}

/** Sets a condition; an unchanged one keeps its times. */
function set(conditions: Conditions, news: News, nowMs: number): Conditions {
  const known = find(conditions, news.type);
  if (known?.status === news.status && known.reason === news.reason) return conditions;
  return replace(conditions, news, nowMs);
}

/** Removes the condition of a type. */
function remove(conditions: Conditions, type: string): Conditions {
  return conditions.filter((condition) => condition.type !== type);
}

/**
 * Sets a condition and its lastUpdateTime even if it is unchanged: the progress deadline counts
 * from there.
 */
function replace(conditions: Conditions, news: News, nowMs: number): Conditions {
  const known = find(conditions, news.type);
  const now = isoSeconds(nowMs);
  const since = known?.status === news.status ? (known.lastTransitionTime ?? now) : now;
  const condition = { ...news, lastUpdateTime: now, lastTransitionTime: since };
  return [...remove(conditions, news.type), condition];
}

/** Available: enough pods are available. */
export function withAvailability(
  conditions: Conditions,
  enough: boolean,
  nowMs: number,
): Conditions {
  const news = enough
    ? {
        status: 'True',
        reason: 'MinimumReplicasAvailable',
        message: 'Deployment has minimum availability.',
      }
    : {
        status: 'False',
        reason: 'MinimumReplicasUnavailable',
        message: 'Deployment does not have minimum availability.',
      };
  return set(conditions, { type: 'Available', ...news }, nowMs);
}

/** Progressing when the rollout is paused or resumed. A missed deadline stays reported. */
export function withPause(
  deployment: Deployment,
  conditions: Conditions,
  nowMs: number,
): Conditions {
  if (deadlineSeconds(deployment) === undefined) return conditions;
  const known = find(conditions, 'Progressing');
  if (known?.reason === TIMED_OUT) return conditions;
  const paused = deployment.spec.paused === true;
  if (paused === (known?.reason === 'DeploymentPaused')) return conditions;
  const news = paused
    ? { reason: 'DeploymentPaused', message: 'Deployment is paused' }
    : { reason: 'DeploymentResumed', message: 'Deployment is resumed' };
  return set(conditions, { type: 'Progressing', status: 'Unknown', ...news }, nowMs);
}

/** Progressing when the current ReplicaSet was created or found. */
export function withNewReplicaSet(
  deployment: Deployment,
  conditions: Conditions,
  name: string,
  made: 'created' | 'found',
  nowMs: number,
): Conditions {
  if (deadlineSeconds(deployment) === undefined) return conditions;
  if (made === 'found' && find(conditions, 'Progressing')) return conditions;
  const news =
    made === 'created'
      ? { reason: 'NewReplicaSetCreated', message: `Created new replica set "${name}"` }
      : { reason: 'FoundNewReplicaSet', message: `Found new replica set "${name}"` };
  return replace(conditions, { type: 'Progressing', status: 'True', ...news }, nowMs);
}

/** Progressing when the current ReplicaSet could not be created. */
export function withFailedCreate(
  deployment: Deployment,
  conditions: Conditions,
  message: string,
  nowMs: number,
): Conditions {
  if (deadlineSeconds(deployment) === undefined) return conditions;
  const news = { reason: 'ReplicaSetCreateError', message };
  return set(conditions, { type: 'Progressing', status: 'False', ...news }, nowMs);
}

export type ProgressInputs = {
  readonly deployment: Deployment;
  readonly conditions: Conditions;
  /** The new counts of the status. */
  readonly counts: DeploymentStatus;
  readonly newReplicaSet: ReplicaSet | undefined;
  readonly nowMs: number;
};

/** Progressing by the counts: complete, progressing, or past the deadline. */
export function withProgress(inputs: ProgressInputs): Conditions {
  const { deployment, conditions, counts, newReplicaSet, nowMs } = inputs;
  if (deadlineSeconds(deployment) === undefined) return remove(conditions, 'Progressing');
  const known = find(conditions, 'Progressing');
  const settled = counts.replicas === counts.updatedReplicas && known?.reason === NEW_AVAILABLE;
  if (settled) return conditions;
  const who = newReplicaSet
    ? `ReplicaSet "${newReplicaSet.metadata.name}"`
    : `Deployment "${deployment.metadata.name}"`;
  const type = 'Progressing';
  if (isComplete(deployment, counts)) {
    const message = `${who} has successfully progressed.`;
    return set(conditions, { type, status: 'True', reason: NEW_AVAILABLE, message }, nowMs);
  }
  if (hasMoved(deployment.status ?? {}, counts)) {
    const message = `${who} is progressing.`;
    const news = { type, status: 'True', reason: 'ReplicaSetUpdated', message };
    return replace(conditions, news, nowMs);
  }
  if ((msToDeadline(deployment, conditions, nowMs) ?? 1) > 0) return conditions;
  const message = `${who} has timed out progressing.`;
  return set(conditions, { type, status: 'False', reason: TIMED_OUT, message }, nowMs);
}

/** ReplicaFailure is copied from a ReplicaSet, the current one first. */
export function withReplicaFailure(
  conditions: Conditions,
  replicaSets: readonly ReplicaSet[],
  nowMs: number,
): Conditions {
  for (const replicaSet of replicaSets) {
    const failure = findCondition(replicaSet, 'ReplicaFailure');
    if (failure?.status !== 'True') continue;
    const { status, reason = '', message = '' } = failure;
    return set(conditions, { type: 'ReplicaFailure', status, reason, message }, nowMs);
  }
  return remove(conditions, 'ReplicaFailure');
}

/** Milliseconds until the progress deadline; undefined if there is none. */
export function msToDeadline(
  deployment: Deployment,
  conditions: Conditions,
  nowMs: number,
): number | undefined {
  const deadline = deadlineSeconds(deployment);
  const known = find(conditions, 'Progressing');
  if (deadline === undefined || !known || known.reason === NEW_AVAILABLE) return undefined;
  if (known.reason === TIMED_OUT) return 0;
  const movedMs = deadlineStartMs(
    deployment,
    known.lastUpdateTime ?? known.lastTransitionTime,
    nowMs,
  );
  return Number.isNaN(movedMs) ? 0 : Math.max(0, movedMs + deadline * 1000 - nowMs);
}

function hasMoved(before: DeploymentStatus, after: DeploymentStatus): boolean {
  const old = ({ replicas = 0, updatedReplicas = 0 }: DeploymentStatus) =>
    replicas - updatedReplicas;
  return (
    (after.updatedReplicas ?? 0) !== (before.updatedReplicas ?? 0) ||
    old(after) < old(before) ||
    (after.readyReplicas ?? 0) > (before.readyReplicas ?? 0) ||
    (after.availableReplicas ?? 0) > (before.availableReplicas ?? 0)
  );
}
