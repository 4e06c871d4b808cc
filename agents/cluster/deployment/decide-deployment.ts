/**
 * One step of a Deployment: the changes to its ReplicaSets, and the status. Steps are small on
 * purpose: scale up or down, observe the result, decide again. So a step that is repeated,
 * interrupted or taken by another leader does no harm. Pure.
 */

import { invariant } from '../../../src/lib/invariant.ts';
import { REVISION } from '../../../src/resources/apps/revision-annotations.ts';
import { compareInt64 } from '../../../src/resources/common/int64.ts';
import type { Deployment, DeploymentStatus, ReplicaSet } from '../../common/kinds.ts';
import { controllerReference } from '../../common/owners.ts';
import { isComplete } from '../common/deployments.ts';
import {
  type Conditions,
  msToDeadline,
  withAvailability,
  withNewReplicaSet,
  withPause,
  withProgress,
  withReplicaFailure,
} from './conditions.ts';
import {
  currentAnnotations,
  HASH_LABEL,
  nextRevision,
  revisionOf,
  sameTemplate,
  templateHash,
  withSizes,
} from './metadata.ts';
import {
  byCreation,
  isRecreate,
  limitsOf,
  rescale,
  type Sizes,
  scaleDownOld,
  scaleUpNew,
  sizeOf,
  sum,
  wantedReplicas,
  wasScaled,
} from './sizes.ts';

export type RolloutInputs = {
  readonly deployment: Deployment;
  /** The ReplicaSets it controls. */
  readonly replicaSets: readonly ReplicaSet[];
  /** Pods of old ReplicaSets still run (only used for Recreate). */
  readonly oldPodsRunning: boolean;
  readonly nowMs: number;
};

export type Action =
  | { readonly kind: 'create'; readonly replicaSet: ReplicaSet }
  /** Updates `before` to `replicaSet`; a change of size is reported as an event. */
  | { readonly kind: 'update'; readonly replicaSet: ReplicaSet; readonly before: ReplicaSet }
  | { readonly kind: 'delete'; readonly replicaSet: ReplicaSet };

export type RolloutDecision = {
  /** In order of execution. */
  readonly actions: readonly Action[];
  readonly status: DeploymentStatus;
  /** The Deployment's new revision annotation, written with the status. Undefined: unchanged. */
  readonly revision: string | undefined;
  /** Time until the progress deadline. */
  readonly againMs: number | undefined;
};

/** Decides the next step. */
export function decideRollout(inputs: RolloutInputs): RolloutDecision {
  const { deployment, nowMs } = inputs;
  const current = findCurrent(deployment, inputs.replicaSets);
  const old = inputs.replicaSets.filter((replicaSet) => replicaSet !== current);
  const start = withPause(deployment, deployment.status?.conditions ?? [], nowMs);
  const dying = deployment.metadata.deletionTimestamp !== undefined;
  if (dying) return report(inputs, current, { actions: [], conditions: start });
  const rescaled = !isRecreate(deployment) && wasScaled(deployment, inputs.replicaSets);
  if (deployment.spec.paused === true || rescaled) {
    const actions = [
      ...resize(deployment, rescale(deployment, current, old)),
      ...(deployment.spec.paused === true ? cleanUp(deployment, old) : []),
    ];
    return report(inputs, current, { actions, conditions: start });
  }
  const step = isRecreate(deployment)
    ? stepRecreate(inputs, current, old, start)
    : stepRolling(inputs, current, old, start);
  return report(inputs, current, step);
}

/** The ReplicaSet with the Deployment's current template; the oldest if there are several. */
export function findCurrent(
  deployment: Deployment,
  replicaSets: readonly ReplicaSet[],
): ReplicaSet | undefined {
  return [...replicaSets]
    .sort(byCreation)
    .find((replicaSet) => sameTemplate(replicaSet.spec.template, deployment.spec.template));
}

type Step = {
  readonly actions: readonly Action[];
  readonly conditions: Conditions;
  readonly revision?: string | undefined;
};

function stepRolling(
  inputs: RolloutInputs,
  current: ReplicaSet | undefined,
  old: readonly ReplicaSet[],
  start: Conditions,
): Step {
  const { deployment } = inputs;
  const begun = beginCurrent(inputs, current, old, start);
  if (!current) return begun;
  const size = sizeOf(current);
  const wanted = wantedReplicas(deployment);
  const grown = size > wanted ? wanted : scaleUpNew(deployment, size, [...old, current]);
  if (grown !== size) return withSize(begun, deployment, current, grown);
  const shrunk = resize(deployment, scaleDownOld(deployment, current, old));
  if (shrunk.length > 0) return { ...begun, actions: [...begun.actions, ...shrunk] };
  return whenComplete(inputs, current, old, begun);
}

function stepRecreate(
  inputs: RolloutInputs,
  current: ReplicaSet | undefined,
  old: readonly ReplicaSet[],
  start: Conditions,
): Step {
  const { deployment } = inputs;
  const stopping = resize(
    deployment,
    new Map(old.filter((replicaSet) => sizeOf(replicaSet) > 0).map((rs) => [rs, 0])),
  );
  if (stopping.length > 0) return { actions: stopping, conditions: start };
  if (inputs.oldPodsRunning) return { actions: [], conditions: start };
  const begun = beginCurrent(inputs, current, old, start);
  if (!current) return begun;
  const wanted = wantedReplicas(deployment);
  if (sizeOf(current) !== wanted) return withSize(begun, deployment, current, wanted);
  return whenComplete(inputs, current, old, begun);
}

/** Creates the current ReplicaSet, or updates its revision and annotations. */
function beginCurrent(
  inputs: RolloutInputs,
  current: ReplicaSet | undefined,
  old: readonly ReplicaSet[],
  start: Conditions,
): Step {
  const { deployment, nowMs } = inputs;
  const revision = nextRevision(old);
  if (!current) {
    const replicaSet = newReplicaSet(deployment, old, revision);
    const { name } = replicaSet.metadata;
    const conditions = withNewReplicaSet(deployment, start, name, 'created', nowMs);
    const actions: Action[] = [{ kind: 'create', replicaSet }];
    return { actions, conditions, revision: newRevision(deployment, replicaSet) };
  }
  const conditions = withNewReplicaSet(deployment, start, current.metadata.name, 'found', nowMs);
  const updated = upToDate(deployment, current, revision);
  const actions: Action[] = updated
    ? [{ kind: 'update', replicaSet: updated, before: current }]
    : [];
  return { actions, conditions, revision: newRevision(deployment, updated ?? current) };
}

/** The current ReplicaSet with a new size, in one write with the changes in `begun`. */
function withSize(begun: Step, deployment: Deployment, current: ReplicaSet, size: number): Step {
  const pending = begun.actions.find(
    (action) => action.kind === 'update' && action.before === current,
  );
  const others = begun.actions.filter((action) => action !== pending);
  const basis = pending?.kind === 'update' ? pending.replicaSet : current;
  const replicaSet = withReplicas(deployment, basis, size);
  return { ...begun, actions: [{ kind: 'update', replicaSet, before: current }, ...others] };
}

function whenComplete(
  inputs: RolloutInputs,
  current: ReplicaSet,
  old: readonly ReplicaSet[],
  step: Step,
): Step {
  const counts = countsOf(inputs, current, step.actions);
  if (!isComplete(inputs.deployment, counts)) return step;
  return { ...step, actions: [...step.actions, ...cleanUp(inputs.deployment, old)] };
}

/** The ReplicaSet for the Deployment's template, as large as the rollout's limits allow. */
export function newReplicaSet(
  deployment: Deployment,
  old: readonly ReplicaSet[],
  revision: bigint,
): ReplicaSet {
  const { name, namespace } = deployment.metadata;
  const { template, selector, minReadySeconds } = deployment.spec;
  const hash = templateHash(template, deployment.status?.collisionCount);
  const labels = { ...template.metadata?.labels, [HASH_LABEL]: hash };
  const size = scaleUpNew(deployment, 0, old);
  const annotations = currentAnnotations(deployment, {}, revision);
  const wanted = wantedReplicas(deployment);
  return {
    apiVersion: 'apps/v1',
    kind: 'ReplicaSet',
    metadata: {
      name: `${name}-${hash}`,
      ...(namespace === undefined ? {} : { namespace }),
      labels,
      annotations: withSizes(annotations, wanted, wanted + limitsOf(deployment).surge),
      ownerReferences: [controllerReference(deployment, 'apps/v1', 'Deployment')],
    },
    spec: {
      replicas: size,
      ...(minReadySeconds === undefined ? {} : { minReadySeconds }),
      selector: { ...selector, matchLabels: { ...selector.matchLabels, [HASH_LABEL]: hash } },
      template: { ...template, metadata: { ...template.metadata, labels } },
    },
  };
}

/** `current` with up-to-date annotations and minReadySeconds; undefined if nothing changes. */
export function upToDate(
  deployment: Deployment,
  current: ReplicaSet,
  revision: bigint,
): ReplicaSet | undefined {
  const present = current.metadata.annotations ?? {};
  const annotations = currentAnnotations(deployment, present, revision);
  const minReadySeconds = deployment.spec.minReadySeconds ?? 0;
  const changed =
    Object.entries(annotations).some(([key, value]) => present[key] !== value) ||
    (current.spec.minReadySeconds ?? 0) !== minReadySeconds;
  if (!changed) return undefined;
  return {
    ...current,
    metadata: { ...current.metadata, annotations },
    spec: { ...current.spec, minReadySeconds },
  };
}

/** The current ReplicaSet's revision; undefined if the Deployment's annotation already has it. */
function newRevision(deployment: Deployment, current: ReplicaSet): string | undefined {
  const revision = current.metadata.annotations?.[REVISION];
  invariant(revision !== undefined, 'the current ReplicaSet has a revision', {
    replicaSet: current.metadata.name,
  });
  return deployment.metadata.annotations?.[REVISION] === revision ? undefined : revision;
}

/** Updates of sizes, and of the size annotations of ReplicaSets. */
function resize(deployment: Deployment, sizes: Sizes): Action[] {
  const actions: Action[] = [];
  for (const [before, size] of sizes) {
    const replicaSet = withReplicas(deployment, before, size);
    const { annotations = {} } = before.metadata;
    const remembered = Object.entries(replicaSet.metadata.annotations ?? {}).every(
      ([key, value]) => annotations[key] === value,
    );
    if (size === sizeOf(before) && remembered) continue;
    actions.push({ kind: 'update', replicaSet, before });
  }
  return actions;
}

function withReplicas(deployment: Deployment, replicaSet: ReplicaSet, size: number): ReplicaSet {
  invariant(size >= 0, 'a ReplicaSet has no fewer than 0 pods', { size });
  const wanted = wantedReplicas(deployment);
  const present = replicaSet.metadata.annotations ?? {};
  const annotations = withSizes(present, wanted, wanted + limitsOf(deployment).surge);
  return {
    ...replicaSet,
    metadata: { ...replicaSet.metadata, annotations },
    spec: { ...replicaSet.spec, replicas: size },
  };
}

/** Deletes old, empty ReplicaSets beyond revisionHistoryLimit, the oldest revisions first. */
function cleanUp(deployment: Deployment, old: readonly ReplicaSet[]): Action[] {
  const limit = deployment.spec.revisionHistoryLimit ?? 10;
  const alive = old.filter((replicaSet) => replicaSet.metadata.deletionTimestamp === undefined);
  const excess = alive.length - limit;
  if (excess <= 0) return [];
  return [...alive]
    .sort((a, b) => compareInt64(revisionOf(a), revisionOf(b)) || byCreation(a, b))
    .slice(0, excess)
    .filter(
      ({ metadata, spec, status }) =>
        (spec.replicas ?? 1) === 0 &&
        (status?.replicas ?? 0) === 0 &&
        (status?.observedGeneration ?? 0) >= (metadata.generation ?? 0),
    )
    .map((replicaSet) => ({ kind: 'delete', replicaSet }));
}

function report(
  inputs: RolloutInputs,
  current: ReplicaSet | undefined,
  step: Step,
): RolloutDecision {
  const { deployment, replicaSets, nowMs } = inputs;
  const counts = countsOf(inputs, current, step.actions);
  const enough =
    (counts.availableReplicas ?? 0) >=
    wantedReplicas(deployment) - limitsOf(deployment).unavailable;
  let conditions = withAvailability(step.conditions, enough, nowMs);
  const progress = { deployment, conditions, counts, newReplicaSet: current, nowMs };
  // A paused rollout is neither late nor complete; a Deployment that was scaled is treated like a
  // rollout.
  if (deployment.spec.paused !== true) conditions = withProgress(progress);
  const ordered = current
    ? [current, ...replicaSets.filter((replicaSet) => replicaSet !== current)]
    : replicaSets;
  conditions = withReplicaFailure(conditions, ordered, nowMs);
  const status = withoutZeros({ ...counts, conditions: [...conditions] });
  const againMs = msToDeadline(deployment, conditions, nowMs);
  const { actions, revision } = step;
  return { actions, revision, status, againMs: againMs === 0 ? undefined : againMs };
}

/**
 * The counts for the status. They include the size changes of `actions`, because the status is
 * written after the actions; otherwise a second status write would be needed.
 */
function countsOf(
  { deployment, replicaSets }: RolloutInputs,
  current: ReplicaSet | undefined,
  actions: readonly Action[],
) {
  const size = actions.reduce(
    (total, action) => total + growthOf(action),
    sum(replicaSets, sizeOf),
  );
  const available = sum(replicaSets, (rs) => rs.status?.availableReplicas ?? 0);
  const collisionCount = deployment.status?.collisionCount;
  return {
    observedGeneration: deployment.metadata.generation ?? 0,
    replicas: sum(replicaSets, (rs) => rs.status?.replicas ?? 0),
    updatedReplicas: current?.status?.replicas ?? 0,
    readyReplicas: sum(replicaSets, (rs) => rs.status?.readyReplicas ?? 0),
    availableReplicas: available,
    terminatingReplicas: sum(replicaSets, (rs) => rs.status?.terminatingReplicas ?? 0),
    unavailableReplicas: Math.max(0, size - available),
    ...(collisionCount === undefined ? {} : { collisionCount }),
  };
}

function growthOf(action: Action): number {
  switch (action.kind) {
    case 'create':
      return sizeOf(action.replicaSet);
    case 'update':
      return sizeOf(action.replicaSet) - sizeOf(action.before);
    case 'delete':
      return -sizeOf(action.replicaSet);
  }
}

/** Omits zero counts, as upstream's encoding does. */
function withoutZeros(status: DeploymentStatus): DeploymentStatus {
  const kept = Object.entries(status).filter(([, value]) => value !== 0);
  return Object.fromEntries(kept) as DeploymentStatus;
}
