/** The part of an explanation that all workloads share: their pods cannot be created, or fail. */

import { addOwnerIndex, ownedBy } from '../../../../agents/cluster/common/owner-index.ts';
import { isPodActive, isPodReady } from '../../../../agents/cluster/common/pods.ts';
import { isPodRejected } from '../../../../agents/common/rejected-pods.ts';
import { collect, endsStep, type Steps } from '../../../lib/event-loop/time-budget.ts';
import type { KindMap, Pod, PodSpec } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import {
  type Condition,
  causedBy,
  conditionEvidence,
  diagnose,
  type Finding,
  fine,
  isFault,
  unknown,
} from '../common/diagnosis.ts';
import type { Diagnosis, World } from '../common/explainer.ts';
import { eventsOf, mayReadAll } from '../common/lookups.ts';
import { countOf, refOf, titleOf } from '../common/refs.ts';
import { sourceOf } from '../common/source.ts';
import { oneForEachReplica, originalOf } from '../common/stand-ins.ts';
import { isPodTroubled, isUnobserved } from '../pods/pod.ts';
import { REJECTED_BY_NODE } from '../pods/rejection.ts';
import { explainRefusal } from './creation.ts';

export type Conditioned = KubeObject & {
  readonly status?: { readonly conditions?: readonly Condition[] | undefined } | undefined;
};

export type Workload = {
  readonly object: Conditioned;
  readonly spec: PodSpec | undefined;
  readonly pods: readonly Pod[];
  /** Pods that their nodes have rejected, and that have no successors yet. Default none. */
  readonly rejected?: readonly Pod[];
  readonly wanted: number;
  readonly ready: number;
};

/** Failing pods that are explained to find the commonest cause. */
const PODS_EXAMINED_MAX = 30;
const ROLLOUTS_SHOWN_MAX = 3;
const UNDER_WAY = ['Progressing', 'RollingOut', 'RolloutHeld', 'Running'];

/** The objects of a kind that `owner` controls, whether or not the user may get them. */
export function ownedOf<K extends 'Pod' | 'ReplicaSet' | 'Job' | 'ControllerRevision'>(
  world: World,
  kind: K,
  owner: KubeObject,
): Steps<KindMap[K][]> {
  const informer = world.client.informer(kind);
  addOwnerIndex(informer);
  return collect(ownedBy(informer, owner));
}

/** The pods of `owner`, in which an original and its stand-ins count as one. */
export function* replicasOf(owner: KubeObject, world: World): Steps<Pod[]> {
  return oneForEachReplica(yield* ownedOf(world, 'Pod', owner), world);
}

/** The newest rejected pods, one for each that is missing of `wanted`. */
export function unreplacedRejections(pods: readonly Pod[], wanted: number): Pod[] {
  const createdMs = ({ metadata }: Pod) => Date.parse(metadata.creationTimestamp ?? '');
  const missing = Math.max(0, wanted - pods.filter(isPodActive).length);
  return pods
    .filter(isPodRejected)
    .sort((a, b) => createdMs(b) - createdMs(a))
    .slice(0, missing);
}

/** The condition of that type, if it has that status. */
export function conditionOf(
  { status }: Conditioned,
  type: string,
  value = 'True',
): Condition | undefined {
  return status?.conditions?.find((one) => one.type === type && one.status === value);
}

/** The diagnosis of a workload, with its conditions and its last roll-outs as further evidence. */
export function diagnoseWorkload(object: Conditioned, finding: Finding, world: World): Diagnosis {
  const rollouts = world.journal.read({ topic: 'rollout', subject: refOf(object) });
  const evidence = [
    ...(finding.evidence ?? []),
    ...(object.status?.conditions ?? []).map(conditionEvidence),
    ...rollouts.slice(0, ROLLOUTS_SHOWN_MAX).map(({ text, time }) => ({ text, time })),
  ];
  return diagnose(object, {
    culprit: sourceOf(object, world),
    ...unlessPodsHidden(object, finding, world),
    evidence,
  });
}

/** Undefined if all pods exist that can, and none has a problem. */
export function* explainPods(workload: Workload, world: World): Steps<Finding | undefined> {
  const { object, pods, rejected = [], wanted, ready } = workload;
  const refusal = yield* explainCreation(workload, world);
  if (refusal) return refusal;
  const troubled = [...rejected];
  // A pod that cannot end keeps its successor from being created, in all kinds but ReplicaSets.
  const isWaiting = pods.filter(isPodActive).length < wanted;
  for (const pod of pods) {
    const isInTheWay = isWaiting && pod.metadata.deletionTimestamp !== undefined;
    if (isInTheWay || (isPodActive(pod) && isPodTroubled(pod, world))) troubled.push(pod);
    if (endsStep()) yield;
  }
  const effect = `${titleOf(object)} has ${ready} of ${countOf(wanted, 'pod')} ready`;
  const found = yield* commonestCause(troubled, effect, world);
  // A rejected pod is by itself only a warning, since its controller replaces it. Here the workload
  // still lacks the pod, so it is an error.
  return found?.reason === REJECTED_BY_NODE ? { ...found, severity: 'error' } : found;
}

/** The problem that most of the pods have, errors before warnings. */
export function* commonestCause(
  pods: readonly Pod[],
  effect: string,
  world: World,
): Steps<Finding | undefined> {
  const found: Diagnosis[] = [];
  for (const pod of pods) {
    if (found.length >= PODS_EXAMINED_MAX) break;
    yield;
    const diagnosis = yield* world.explain(refOf(pod));
    if (diagnosis && isFault(diagnosis)) found.push(diagnosis);
  }
  const isMild = (group: readonly Diagnosis[]) => Number(group[0]?.severity === 'warning');
  const groups = [...Map.groupBy(found, ({ reason }) => reason).values()].sort(
    (a, b) => isMild(a) - isMild(b) || b.length - a.length,
  );
  const root = groups[0]?.[0];
  if (!root) return undefined;
  const counts = groups.flatMap(([first, ...rest]) =>
    first
      ? {
          text: `${first.reason}: ${countOf(rest.length + 1, 'pod')}, such as ${first.subject.name}`,
          object: first.subject,
        }
      : [],
  );
  return { ...causedBy(root, effect), evidence: [...counts, ...root.evidence] };
}

/** The finding of a workload without a known problem. */
export function* progressOf(workload: Workload, world: World): Steps<Finding> {
  const { object, pods, wanted, ready } = workload;
  const title = titleOf(object);
  if (wanted === 0) return fine('ScaledToZero', `${title} is scaled to 0 replicas`);
  const standIns = yield* collect(pods, (pod) => isPodReady(pod) && !!originalOf(pod, world));
  const among = standIns.length > 0 ? `, with ${countOf(standIns.length, 'stand-in')}` : '';
  const cause = `${title} has ${ready} of ${countOf(wanted, 'pod')} ready${among}`;
  if (ready < wanted) return fine('Progressing', `${cause}, and no failure is known of the others`);
  const { length } = yield* collect(pods, (pod) => isPodActive(pod) && isUnobserved(pod, world));
  if (length === 0) return fine('Ready', cause);
  return unknown('NodeSilent', `${cause}, but no node reports on ${length} of them now`);
}

/**
 * Turns a finding of normal progress into `unknown` if the user may not read the pods, which then
 * were not examined.
 */
function unlessPodsHidden(object: KubeObject, finding: Finding, world: World): Finding {
  const isUnderWay = finding.severity === 'ok' && UNDER_WAY.includes(finding.reason);
  if (!isUnderWay || mayReadAll(world, 'Pod', object.metadata.namespace)) return finding;
  return unknown('PodsHidden', `${finding.cause}; you may not read its pods`);
}

function* explainCreation(
  { object, spec, pods, wanted }: Workload,
  world: World,
): Steps<Finding | undefined> {
  const missing = wanted - pods.filter(isPodActive).length;
  const failure = conditionOf(object, 'ReplicaFailure');
  // Only ReplicaSets, ReplicationControllers and Deployments have the condition ReplicaFailure. For
  // other kinds, use the last Event.
  const hasCondition = /^(Replica|Deployment)/.test(object.kind ?? '');
  const last =
    hasCondition || missing <= 0
      ? undefined
      : eventsOf(world, object).find(({ reason }) =>
          /^(Failed|Successful)Create$/.test(reason ?? ''),
        );
  const { reason, message } = failure ?? last ?? {};
  if (reason !== 'FailedCreate' || message === undefined) return undefined;
  const refused = { workload: refOf(object), source: sourceOf(object, world), spec, missing };
  return yield* explainRefusal(message, refused, world);
}
