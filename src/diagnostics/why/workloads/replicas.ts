/** Explains ReplicaSets, ReplicationControllers, StatefulSets and DaemonSets. */

import { REVISION_LABEL } from '../../../../agents/cluster/common/pods.ts';
import { toleratingPod } from '../../../../agents/cluster/daemonset/daemon-pod.ts';
import { controllerOf } from '../../../../agents/common/owners.ts';
import { isPodRejected } from '../../../../agents/common/rejected-pods.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type {
  DaemonSet,
  ReplicaSet,
  ReplicationController,
  StatefulSet,
} from '../../../resources/generated/kinds.ts';
import { kubectl, patching } from '../common/commands.ts';
import type { Finding } from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { countOf, refOf, titleOf } from '../common/refs.ts';
import { explainVerdicts } from '../pods/unscheduled.ts';
import { earlierRevisions, findRollBack, withRollBack } from './roll-back.ts';
import {
  diagnoseWorkload,
  explainPods,
  ownedOf,
  progressOf,
  replicasOf,
  unreplacedRejections,
  type Workload,
} from './workload.ts';

type Replicated = ReplicaSet | ReplicationController | StatefulSet;

export const replicaSetExplainer: Omit<
  Explainer<ReplicaSet | ReplicationController>,
  'candidates'
> = {
  // A Deployment reports for its ReplicaSets.
  mayHaveProblem: (object) => controllerOf(object)?.kind !== 'Deployment' && lacksReplicas(object),
  *explain(object, world) {
    const workload = yield* workloadOf(object, world);
    return diagnoseWorkload(
      object,
      (yield* explainPods(workload, world)) ?? (yield* progressOf(workload, world)),
      world,
    );
  },
};

export const statefulSetExplainer: Explainer<StatefulSet> = {
  mayHaveProblem: lacksReplicas,
  *explain(object, world) {
    const workload = yield* workloadOf(object, world);
    const found = yield* explainPods(workload, world);
    const finding = found
      ? yield* withStuckUpdate(object, workload, { found, world })
      : (heldUpdate(object) ?? (yield* progressOf(workload, world)));
    return diagnoseWorkload(object, finding, world);
  },
};

export const daemonSetExplainer: Explainer<DaemonSet> = {
  mayHaveProblem: ({ status }) =>
    (status?.numberReady ?? 0) < (status?.desiredNumberScheduled ?? 0),
  *explain(object, world) {
    return diagnoseWorkload(object, yield* explainDaemons(object, world), world);
  },
};

function lacksReplicas({ spec, status }: Replicated): boolean {
  return (status?.readyReplicas ?? 0) < (spec.replicas ?? 1);
}

function* workloadOf(object: Replicated, world: World): Steps<Workload> {
  const { replicas: wanted = 1, template } = object.spec;
  const pods = yield* replicasOf(object, world);
  const rejected = unreplacedRejections(pods, wanted);
  const ready = object.status?.readyReplicas ?? 0;
  return { object, spec: template?.spec, pods, rejected, wanted, ready };
}

/**
 * A StatefulSet waits for a broken pod even after its template is fixed, so the remedies delete the
 * pod.
 */
function* withStuckUpdate(
  object: StatefulSet,
  { pods }: Workload,
  { found, world }: { readonly found: Finding; readonly world: World },
): Steps<Finding> {
  const { updateRevision } = object.status ?? {};
  const name = found.evidence?.[0]?.object?.name;
  const pod = pods.find(({ metadata }) => metadata.name === name);
  if (!pod || found.culprit?.kind !== 'StatefulSet') return found;
  const remove = kubectl('delete', refOf(pod));
  if (pod.metadata.labels?.[REVISION_LABEL] !== updateRevision) {
    const remedy = { text: 'The template has changed since; replace the pod', command: remove };
    return { ...found, remedies: [remedy, ...(found.remedies ?? [])] };
  }
  const undo = yield* findRollBack(object, yield* earlierRevisions(object, pods, world), world);
  const replacing = undo && { ...undo, command: `${undo.command} && ${remove}` };
  return { ...found, remedies: withRollBack(found.remedies, replacing) };
}

function heldUpdate(object: StatefulSet): Finding | undefined {
  const { replicas = 1, updateStrategy } = object.spec;
  const updated = object.status?.updatedReplicas ?? 0;
  const partition = updateStrategy?.rollingUpdate?.partition ?? 0;
  const isOnDelete = updateStrategy?.type === 'OnDelete';
  if (updated >= replicas || lacksReplicas(object) || (!isOnDelete && partition === 0))
    return undefined;
  const rolling = { type: 'RollingUpdate', rollingUpdate: { partition: 0 } };
  const change = patching(refOf(object), { spec: { updateStrategy: rolling } });
  const why = isOnDelete ? 'its updateStrategy is OnDelete' : `its partition is ${partition}`;
  return {
    severity: 'ok',
    reason: 'RolloutHeld',
    cause: `${titleOf(object)} has ${updated} of ${countOf(replicas, 'pod')} updated, because ${why}`,
    remedies: [{ text: 'Update all pods', ...change }],
  };
}

function* explainDaemons(object: DaemonSet, world: World): Steps<Finding> {
  const { desiredNumberScheduled: wanted = 0, numberReady: ready = 0 } = object.status ?? {};
  const pods = yield* ownedOf(world, 'Pod', object);
  // The controller deletes a rejected pod when it creates the successor.
  const rejected = pods.filter(isPodRejected);
  const workload = { object, spec: object.spec.template.spec, pods, rejected, wanted, ready };
  const found = yield* explainPods(workload, world);
  if (found) {
    if (found.culprit?.kind !== 'DaemonSet') return found;
    const undo = yield* findRollBack(object, yield* earlierRevisions(object, pods, world), world);
    return { ...found, remedies: withRollBack(found.remedies, undo) };
  }
  if (wanted > 0) return yield* progressOf(workload, world);
  // This is not a problem: DaemonSets for special hardware are often installed where there is none.
  const title = titleOf(object);
  const refused = yield* explainVerdicts({
    world,
    title,
    pod: toleratingPod(object),
    source: refOf(object),
    events: [],
  });
  return {
    reason: 'NoNodeSelected',
    cause: `${title} selects no node`,
    ...refused,
    severity: 'unknown',
  };
}
