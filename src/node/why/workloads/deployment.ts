/** Explains a Deployment: its pods, and the state of its roll-out. */

import { findCurrent } from '../../../../agents/cluster/deployment/decide-deployment.ts';
import { revisionOf } from '../../../../agents/cluster/deployment/metadata.ts';
import type { Remedy } from '../../../lib/insight.ts';
import type { Steps } from '../../../lib/slices.ts';
import type { Deployment, Pod, ReplicaSet } from '../../../resources/generated/kinds.ts';
import { kubectl } from '../common/commands.ts';
import type { Finding } from '../common/diagnosis.ts';
import { fine } from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { countOf, refOf, titleOf } from '../common/refs.ts';
import { conditionOf, diagnoseWorkload, explainPods, ownedOf, progressOf } from './workload.ts';

export const deploymentExplainer: Explainer<Deployment> = {
  mayHaveProblem(deployment) {
    const { spec, status = {} } = deployment;
    const { replicas = 0, readyReplicas = 0, updatedReplicas = 0 } = status;
    const isSettled = [replicas, readyReplicas, updatedReplicas].every(
      (count) => count === spec.replicas,
    );
    return !isSettled || conditionOf(deployment, 'ReplicaFailure') !== undefined;
  },
  *explain(deployment, world) {
    return diagnoseWorkload(deployment, yield* findCause(deployment, world), world);
  },
};

function* findCause(deployment: Deployment, world: World): Steps<Finding> {
  const { spec, status = {} } = deployment;
  const title = titleOf(deployment);
  const replicaSets = yield* ownedOf(world, 'ReplicaSet', deployment);
  const current = findCurrent(deployment, replicaSets);
  const old = replicaSets.filter((one) => one !== current);
  // The pods of the new template come first: only a limited number is examined.
  let pods: Pod[] = [];
  for (const one of [current ?? [], old].flat())
    pods = pods.concat(yield* ownedOf(world, 'Pod', one));
  const { replicas: wanted = 1, template, paused } = spec;
  const workload = {
    object: deployment,
    spec: template.spec,
    pods,
    wanted,
    ready: status.readyReplicas ?? 0,
  };
  const updated = `${status.updatedReplicas ?? 0} of ${countOf(wanted, 'pod')} updated`;
  const resume = {
    text: 'Resume the roll-out',
    command: kubectl('rollout resume', refOf(deployment)),
  };
  const undo = paused ? [] : rollBack(deployment, old);
  const found = yield* explainPods(workload, world);
  if (found) {
    const remedies = [...(found.remedies ?? []), ...(paused ? [resume] : [])];
    // A roll-back mends neither a node nor a claim.
    const isOwn = (found.culprit?.kind ?? 'Deployment') === 'Deployment';
    if (!isOwn || undo.length === 0) return { ...found, remedies };
    const cause = found.cause.replace(
      /^.*? ready: /,
      `${title} is stuck in its roll-out, with ${updated}: `,
    );
    return { ...found, cause, remedies: [...undo, ...remedies] };
  }
  const isRolling = (status.updatedReplicas ?? 0) < Math.max(wanted, status.replicas ?? 0);
  if (paused) {
    const cause = `${title} is paused, with ${updated}`;
    return {
      severity: isRolling ? 'warning' : 'ok',
      reason: 'RolloutPaused',
      cause,
      remedies: [resume],
    };
  }
  const stalled = conditionOf(deployment, 'Progressing', 'False');
  if (stalled) {
    const cause = `${title} makes no progress, with ${updated}: ${stalled.message}`;
    return { severity: 'error', reason: stalled.reason ?? 'NoProgress', cause, remedies: undo };
  }
  if (!isRolling || old.length === 0) return progressOf(workload);
  return fine('RollingOut', `${title} is rolling out, with ${updated}`);
}

/** A roll-back to the newest old revision that still has ready pods: the previous one may be broken too. */
function rollBack(deployment: Deployment, old: readonly ReplicaSet[]): Remedy[] {
  const working = old.filter(({ status }) => (status?.readyReplicas ?? 0) > 0);
  // Recreate stops the old pods first, so nothing shows whether they worked.
  const isRecreate = deployment.spec.strategy?.type === 'Recreate';
  const isComplete = conditionOf(deployment, 'Progressing')?.reason === 'NewReplicaSetAvailable';
  const revisions = (isRecreate && !isComplete ? old : working).map(revisionOf);
  const [revision] = revisions.sort((a, b) => Number(b - a));
  if (revision === undefined) return [];
  const command = kubectl('rollout undo', refOf(deployment), `--to-revision=${revision}`);
  return [{ text: `Roll back to revision ${revision}`, command }];
}
