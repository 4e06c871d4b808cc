/** Explains a Deployment: its pods, and the state of its roll-out. */

import { findCurrent } from '../../../../agents/cluster/deployment/decide-deployment.ts';
import { revisionOf } from '../../../../agents/cluster/deployment/metadata.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { isConditionTrue } from '../../../resources/common/conditions.ts';
import type { Deployment, Pod } from '../../../resources/generated/kinds.ts';
import { kubectl } from '../common/commands.ts';
import type { Finding } from '../common/diagnosis.ts';
import { fine } from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { countOf, refOf, titleOf } from '../common/refs.ts';
import { findRollBack, type Revision, withRollBack } from './roll-back.ts';
import {
  conditionOf,
  diagnoseWorkload,
  explainPods,
  ownedOf,
  progressOf,
  replicasOf,
  unreplacedRejections,
} from './workload.ts';

export const deploymentExplainer: Explainer<Deployment> = {
  mayHaveProblem(deployment) {
    const { spec, status = {} } = deployment;
    const { replicas = 0, readyReplicas = 0, updatedReplicas = 0 } = status;
    const isSettled = [replicas, readyReplicas, updatedReplicas].every(
      (count) => count === spec.replicas,
    );
    return !isSettled || isConditionTrue(deployment, 'ReplicaFailure');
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
  let pods: Pod[] = current ? yield* replicasOf(current, world) : [];
  const rejected = unreplacedRejections(pods, current?.spec.replicas ?? 0);
  const earlier: Revision[] = [];
  for (const one of old) {
    const own = yield* replicasOf(one, world);
    earlier.push({ number: revisionOf(one), pods: own, podPrefix: `${one.metadata.name}-` });
    pods = pods.concat(own);
  }
  const { replicas: wanted = 1, template, paused } = spec;
  const workload = {
    object: deployment,
    spec: template.spec,
    pods,
    rejected,
    wanted,
    ready: status.readyReplicas ?? 0,
  };
  const updated = `${status.updatedReplicas ?? 0} of ${countOf(wanted, 'pod')} updated`;
  const resume = {
    text: 'Resume the roll-out',
    command: kubectl('rollout resume', refOf(deployment)),
  };
  const found = yield* explainPods(workload, world);
  const stalled = conditionOf(deployment, 'Progressing', 'False');
  const needsUndo = !paused && (found ?? stalled) !== undefined;
  const undo = needsUndo ? yield* findRollBack(deployment, earlier, world) : undefined;
  if (found) {
    const remedies = [...(found.remedies ?? []), ...(paused ? [resume] : [])];
    // A rollback does not fix a node or a claim, so offer it only if the Deployment is the culprit.
    const isOwn = (found.culprit?.kind ?? 'Deployment') === 'Deployment';
    if (!isOwn) return { ...found, remedies };
    if (!undo?.isRunning) return { ...found, remedies: withRollBack(remedies, undo) };
    const cause = found.cause.replace(
      /^.*? ready: /,
      `${title} is stuck in its roll-out, with ${updated}: `,
    );
    return { ...found, cause, remedies: withRollBack(remedies, undo) };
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
  if (stalled) {
    const cause = `${title} makes no progress, with ${updated}: ${stalled.message}`;
    return {
      severity: 'error',
      reason: stalled.reason ?? 'NoProgress',
      cause,
      remedies: withRollBack([], undo),
    };
  }
  if (!isRolling || old.length === 0) return yield* progressOf(workload, world);
  return fine('RollingOut', `${title} is rolling out, with ${updated}`);
}
