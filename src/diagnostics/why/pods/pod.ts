/** Explains a pod: the first stage of its life that fails, or else why it is on its node. */

import {
  isPodFinished,
  isPodReady,
  lastTransitionOf,
} from '../../../../agents/cluster/common/pods.ts';
import { isNodeReady } from '../../../../agents/common/host-state.ts';
import { isClosed } from '../../../../agents/common/node-health.ts';
import { controllerOf } from '../../../../agents/common/owners.ts';
import type { Evidence } from '../../../contracts/diagnostics.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { findCondition, isConditionTrue } from '../../../resources/common/conditions.ts';
import { claimsOf } from '../../../resources/common/protection.ts';
import type { Pod } from '../../../resources/generated/kinds.ts';
import { isOfCopies } from '../cluster/copies.ts';
import { lacksPodNetwork } from '../cluster/node.ts';
import {
  causedBy,
  diagnose,
  type Finding,
  isFault,
  msSince,
  unknown,
} from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { warningsOf } from '../common/lookups.ts';
import { refOf, refTo } from '../common/refs.ts';
import { awayNodeOf, originalOf, standInOf } from '../common/stand-ins.ts';
import { explainEnd, explainTermination } from './ending.ts';
import { explainExit, hasRestartedLately } from './exits.ts';
import { outlookOf } from './outlook.ts';
import { explainPlacement } from './placement.ts';
import { containerCases, type PodCase, podCase } from './pod-case.ts';
import { explainReadiness } from './readiness.ts';
import { changeSpec } from './remedies.ts';
import { explainSetUp, explainStarting, explainWaiting } from './start.ts';
import { findTypo, type Resource } from './units.ts';
import { explainUnscheduled } from './unscheduled.ts';

/** A pod that was evicted or rejected, and has been replaced, is listed for this long. */
const REPLACED_SHOWN_MS = 3_600_000;

/** By the reason of a failure, the resource whose wrong unit would cause it. */
const CAUSED_BY_UNIT: Readonly<Record<string, Resource>> = {
  InsufficientResources: 'cpu',
  RejectedByNode: 'cpu',
  Starting: 'memory',
  SlowStart: 'memory',
  SandboxFailed: 'memory',
  CreateContainerError: 'memory',
  ContainerCannotRun: 'memory',
  OOMKilled: 'memory',
  Evicted: 'ephemeral-storage',
};

export const podExplainer: Explainer<Pod> = {
  mayHaveProblem(pod, world) {
    if (!isPodFinished(pod)) return isPodTroubled(pod, world);
    if (pod.status?.phase === 'Succeeded') return false;
    if (!controllerOf(pod)) return true;
    // A Job reports the failures of its containers itself.
    return !!pod.status?.reason && msSince(world, lastTransitionOf(pod)) < REPLACED_SHOWN_MS;
  },
  *explain(pod, world) {
    const of = podCase(pod, world);
    const found = yield* findCause(of);
    const finding = yield* withReplacement(of, (yield* explainTypo(of, found)) ?? found);
    const copies = isOfCopies(finding) ? [] : yield* describeCopies(of);
    const facts = [...copies, ...(finding.evidence ?? [])];
    if (finding.severity === 'ok') return diagnose(pod, { ...finding, evidence: facts });
    const evidence = [...facts, ...warningsOf(world, pod)];
    return diagnose(pod, { culprit: of.source, ...finding, evidence });
  },
};

/** True for a pod that is not ready, or has a container that was restarted lately. */
export function isPodTroubled(pod: Pod, world: World): boolean {
  const { initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
  const statuses = [...initContainerStatuses, ...containerStatuses];
  return !isPodReady(pod) || statuses.some((status) => hasRestartedLately(status, world));
}

/** True for a pod that still counts as ready although its node is not ready and cannot check it. */
export function isUnobserved(pod: Pod, { client }: World): boolean {
  const node = client.informer('Node').get({ name: pod.spec.nodeName ?? '' });
  return isPodReady(pod) && !(node && isNodeReady(node));
}

function* findCause(of: PodCase): Steps<Finding> {
  const { pod } = of;
  if (isPodFinished(pod)) return explainEnd(of);
  const isLeaving = pod.metadata.deletionTimestamp !== undefined;
  if (!pod.spec.nodeName && !isLeaving) return yield* explainUnscheduled(of);
  // The status of a pod on a failed node is out of date.
  const ofNode = isLeaving || !isPodReady(pod) ? yield* explainNode(of) : undefined;
  if (isLeaving) return explainTermination(of, ofNode);
  if (ofNode) return ofNode;
  const ofSetUp = yield* explainSetUp(of);
  if (ofSetUp) return ofSetUp;
  const findings: Finding[] = [];
  for (const container of containerCases(of)) {
    const finding = (yield* explainWaiting(container)) ?? explainExit(container);
    if (finding?.severity === 'error') return finding;
    if (finding) findings.push(finding);
    yield;
  }
  const found = explainReadiness(of) ?? (yield* explainNetwork(of)) ?? findings[0];
  if (found || !isPodReady(pod)) return found ?? explainStarting(of);
  if (!isUnobserved(pod, of.world)) return explainPlacement(of);
  const cause = `${of.title} was ready when node ${pod.spec.nodeName} last reported on it, and nobody probes it now`;
  return unknown('NodeSilent', cause);
}

/** Adds what becomes of a pod whose node is away, and how a stand-in and its original are related. */
function* withReplacement({ pod, world }: PodCase, finding: Finding): Steps<Finding> {
  const node = isFault(finding) && !isPodFinished(pod) && awayNodeOf(pod, world);
  if (node) {
    const { reason, text, inMs, remedies = [] } = yield* outlookOf(pod, node, world);
    // Controllers copy causes into conditions, where a countdown would cause a write each second.
    const when = inMs === undefined ? '' : ` at ${timeOfDay(world.nowMs + inMs)}`;
    const rest = (finding.remedies ?? []).filter(
      ({ command }) => !command || !remedies.some((one) => one.command === command),
    );
    return {
      ...finding,
      ...(reason === 'ServedByStandIn' && { severity: 'warning' }),
      cause: `${finding.cause}; ${text}${when}`,
      remedies: [...remedies, ...rest],
    };
  }
  const [original, standIn] = [originalOf(pod, world), standInOf(pod, world)];
  const other = original ?? standIn;
  if (!other || !world.mayRead(refOf(other))) return finding;
  const text = `${original ? 'it stands in for' : 'its stand-in is'} pod ${other.metadata.name}`;
  return finding.reason === 'Running'
    ? { ...finding, cause: `${finding.cause}; ${text}` }
    : { ...finding, evidence: [{ text, object: refOf(other) }, ...(finding.evidence ?? [])] };
}

const timeOfDay = (ms: number): string => `${new Date(ms).toISOString().slice(11, 19)} UTC`;

/** The state of each of the pod's replicated volumes, and the faults of its other claims. */
function* describeCopies({ pod, world }: PodCase): Steps<Evidence[]> {
  const evidence: Evidence[] = [];
  for (const name of claimsOf(pod)) {
    const object = refTo('PersistentVolumeClaim', pod.metadata.namespace, name);
    const claim = yield* world.explain(object);
    if (claim && (isOfCopies(claim) || isFault(claim)))
      evidence.push({ text: claim.cause, object });
  }
  return evidence;
}

/** The finding of a pod whose failure is the effect of an amount with a wrong unit. */
function* explainTypo(of: PodCase, effect: Finding): Steps<Finding | undefined> {
  const resource = CAUSED_BY_UNIT[effect.reason];
  const typo = resource && (yield* findTypo(of.pod.spec, resource, of.world));
  if (!typo) return undefined;
  return {
    severity: 'error',
    reason: 'WrongUnit',
    cause: `${of.title} cannot run: ${typo.text}`,
    evidence: effect.evidence ?? [],
    remedies: [changeSpec(of, typo.advice, typo.patch)],
  };
}

/** The finding of a pod that other nodes cannot reach. */
function* explainNetwork({ world, pod, title }: PodCase): Steps<Finding | undefined> {
  const { nodeName: name = '', hostNetwork } = pod.spec;
  if (hostNetwork || !lacksPodNetwork(world.client.informer('Node').get({ name })))
    return undefined;
  const root = yield* world.explain(refTo('Node', undefined, name));
  return root && causedBy(root, `${title} is cut off from the pods of other nodes`);
}

/** The finding of a pod whose node is gone or not ready, or cannot start it. */
function* explainNode(of: PodCase): Steps<Finding | undefined> {
  const { world, pod, title } = of;
  const { nodeName: name } = pod.spec;
  if (!name) return undefined;
  const ref = refTo('Node', undefined, name);
  const node = world.client.informer('Node').get({ name });
  const isStuck = isClosed(node) && (pod.status?.phase ?? 'Pending') === 'Pending';
  if (isConditionTrue(node, 'Ready') && !isStuck) return undefined;
  const root = yield* world.explain(ref);
  if (root && isFault(root)) return causedBy(root, `${title} is on a failed node`);
  if (!node && world.mayRead(ref)) {
    const cause = `${title} is bound to node ${name}, which does not exist`;
    const remedies = [{ text: 'Correct or remove spec.nodeName', command: 'kubectl get nodes' }];
    return { severity: 'error', reason: 'NodeNotFound', cause, remedies };
  }
  // Even a user who may not get nodes can learn this from the pod's condition or Event.
  const signs = [findCondition(pod, 'Ready'), ...of.events];
  if (!root && !signs.some((sign) => sign?.reason === 'NodeNotReady')) return undefined;
  const cause = `${title} is on node ${name}, which is not ready`;
  return { severity: 'error', reason: 'NodeNotReady', cause, culprit: ref };
}
