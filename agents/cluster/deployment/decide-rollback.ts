/**
 * The rollback that `spec.rollbackTo` of a v1beta1 Deployment requests, or the annotation in which
 * that field is stored. The rollback only edits the Deployment; a normal rollout follows. Pure.
 */

import type { EventType } from '../../../src/client/events.ts';
import { ROLLBACK_ANNOTATION } from '../../../src/resources/apps/legacy-workloads.ts';
import { compareInt64, parseInt64 } from '../../../src/resources/common/int64.ts';
import type { Deployment, ReplicaSet } from '../../common/kinds.ts';
import { type Action, findCurrent, newReplicaSet, upToDate } from './decide-deployment.ts';
import {
  HASH_LABEL,
  nextRevision,
  restoredAnnotations,
  revisionOf,
  sameTemplate,
} from './metadata.ts';

export type RollbackStep =
  /** The present template gets its revision first, since revision 0 means the one before it. */
  | { readonly kind: 'prepare'; readonly action: Action }
  | {
      readonly kind: 'answer';
      /** To be written. It no longer has the request. */
      readonly deployment: Deployment;
      readonly event: readonly [type: EventType, reason: string, message: string];
    };

/** The next step of a requested rollback; undefined if there is none, or it must wait. */
export function decideRollback(
  deployment: Deployment,
  replicaSets: readonly ReplicaSet[],
): RollbackStep | undefined {
  const { metadata, spec, status } = deployment;
  const { [ROLLBACK_ANNOTATION]: request, ...annotations } = metadata.annotations ?? {};
  const asked = parseInt64(request);
  if (asked === undefined || spec.paused === true || metadata.deletionTimestamp !== undefined)
    return undefined;
  const cleared = { ...deployment, metadata: { ...metadata, annotations } };
  const decline = (reason: string, message: string): RollbackStep => ({
    kind: 'answer',
    deployment: cleared,
    event: ['Warning', `DeploymentRollback${reason}`, message],
  });
  // A request starts a new generation, which is not reported as observed until the request is
  // answered. Releases up to 0.5.0 stored requests and ignored them. Obeying such a request now
  // would replace the pods in the middle of an upgrade of Skein.
  if ((status?.observedGeneration ?? 0) >= (metadata.generation ?? 1)) {
    const message = `An earlier release of Skein ignored the rollback to revision ${asked}; if you still want it, run kubectl rollout undo`;
    return decline('Expired', message);
  }
  const action = recordTemplate(deployment, replicaSets);
  if (action !== undefined) return { kind: 'prepare', action };
  const revision = asked === 0n ? previousRevision(replicaSets) : asked;
  if (revision === 0n) return decline('RevisionNotFound', 'There is no earlier revision');
  const target = replicaSets.find((replicaSet) => revisionOf(replicaSet) === revision);
  if (target === undefined) return decline('RevisionNotFound', `There is no revision ${revision}`);
  if (sameTemplate(target.spec.template, spec.template))
    return decline('TemplateUnchanged', `Revision ${revision} has the current template`);
  const message = `Rolled back deployment "${metadata.name}" to revision ${revision}`;
  return {
    kind: 'answer',
    deployment: restored(cleared, target),
    event: ['Normal', 'DeploymentRollback', message],
  };
}

/** Gives the present template a ReplicaSet with the newest revision; undefined if it has one. */
function recordTemplate(
  deployment: Deployment,
  replicaSets: readonly ReplicaSet[],
): Action | undefined {
  const current = findCurrent(deployment, replicaSets);
  const old = replicaSets.filter((replicaSet) => replicaSet !== current);
  if (current === undefined) {
    // The template is probably about to be replaced, so it gets no pods yet.
    const created = newReplicaSet(deployment, old, nextRevision(old));
    return { kind: 'create', replicaSet: { ...created, spec: { ...created.spec, replicas: 0 } } };
  }
  const replicaSet = upToDate(deployment, current, nextRevision(old));
  return replicaSet && { kind: 'update', replicaSet, before: current };
}

/** The second highest revision; 0 if there is none. */
function previousRevision(replicaSets: readonly ReplicaSet[]): bigint {
  return replicaSets.map(revisionOf).sort(compareInt64).at(-2) ?? 0n;
}

function restored(deployment: Deployment, target: ReplicaSet): Deployment {
  const { template } = target.spec;
  const { [HASH_LABEL]: _hash, ...labels } = template.metadata?.labels ?? {};
  return {
    ...deployment,
    metadata: { ...deployment.metadata, annotations: restoredAnnotations(deployment, target) },
    spec: {
      ...deployment.spec,
      template: { ...template, metadata: { ...template.metadata, labels } },
    },
  };
}
