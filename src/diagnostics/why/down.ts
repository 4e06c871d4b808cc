/** Finds the applications that have no ready pod during the outage of a node. */

import { addOwnerIndex, ownedBy } from '../../../agents/cluster/common/owner-index.ts';
import { podsOn } from '../../../agents/cluster/common/pod-index.ts';
import { isPodActive, isPodFinished, isPodReady } from '../../../agents/cluster/common/pods.ts';
import { controllerOf } from '../../../agents/common/owners.ts';
import { isAway } from '../../../agents/common/stand-ins.ts';
import type { Down, DownApplication, ObjectRef } from '../../contracts/diagnostics.ts';
import { collect, type Steps } from '../../lib/event-loop/time-budget.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import type { KubeObject } from '../../resources/types.ts';
import { toLine } from './common/diagnosis.ts';
import type { World } from './common/explainer.ts';
import { identityOf, refOf, titleOf } from './common/refs.ts';
import { sourceOf } from './common/source.ts';
import { awayNodeOf } from './common/stand-ins.ts';
import { outlookOf } from './pods/outlook.ts';
import { ownedOf } from './workloads/workload.ts';

/** The kinds that keep pods running. A Job is late, but not down. */
const KINDS = [
  'Deployment',
  'StatefulSet',
  'DaemonSet',
  'ReplicaSet',
  'ReplicationController',
] as const;
/** The controllers whose pods are not looked at one by one. A static pod belongs to its Node. */
const COVERED_OWNERS: ReadonlySet<string> = new Set([...KINDS, 'Job', 'Node']);
const LISTED_MAX = 20;

/**
 * Undefined unless a node is away, and an application that the user may get is down. Those for which
 * the user can do something come first.
 */
export function* findDown(world: World): Steps<Down | undefined> {
  const away = yield* collect(world.client.informer('Node').scan(), isAway);
  if (away.length === 0) return undefined;
  const found = new Map<string, DownApplication | undefined>();
  function* examine(subject: ObjectRef, podsOf: () => Steps<Pod[]>): Steps<void> {
    if (found.has(identityOf(subject))) return;
    found.set(identityOf(subject), yield* describe(subject, yield* podsOf(), world));
  }
  const pods = world.client.informer('Pod');
  for (const kind of KINDS) {
    for (const object of world.client.informer(kind).scan() as Iterable<KubeObject>) {
      if (isUnserved(object) && world.mayRead(refOf(object)))
        yield* examine(refOf(object), () => podsOfWorkload(object, world));
      yield;
    }
  }
  addOwnerIndex(pods);
  for (const { metadata } of away) {
    for (const pod of podsOn(pods, metadata.name)) {
      yield;
      const owner = controllerOf(pod);
      if (COVERED_OWNERS.has(owner?.kind ?? '') || !world.mayRead(refOf(pod))) continue;
      const siblings = () => collect(owner ? ownedBy(pods, { metadata: owner }) : [pod]);
      yield* examine(sourceOf(pod, world), siblings);
    }
  }
  const all = [...found.values()].filter((one) => one !== undefined);
  all.sort((a, b) => Number(a.remedies.length === 0) - Number(b.remedies.length === 0));
  return all.length > 0 ? { count: all.length, applications: all.slice(0, LISTED_MAX) } : undefined;
}

/** By the workload's status. A Deployment reports for its ReplicaSets. */
function isUnserved(object: KubeObject): boolean {
  const { spec, status = {} } = object as {
    spec?: { replicas?: number };
    status?: { readyReplicas?: number; numberReady?: number; desiredNumberScheduled?: number };
  };
  const wanted = spec?.replicas ?? status.desiredNumberScheduled ?? 0;
  const isPart = controllerOf(object)?.kind === 'Deployment';
  const isServed = (status.readyReplicas ?? status.numberReady ?? 0) > 0;
  return wanted > 0 && !isServed && !isPart && !object.metadata.deletionTimestamp;
}

function* podsOfWorkload(object: KubeObject, world: World): Steps<Pod[]> {
  const isDeployment = object.kind === 'Deployment';
  const owners = isDeployment ? yield* ownedOf(world, 'ReplicaSet', object) : [object];
  let pods: Pod[] = [];
  for (const owner of owners) pods = pods.concat(yield* ownedOf(world, 'Pod', owner));
  return pods;
}

/** Undefined if a pod serves, which the workload's status may not show yet. */
function* describe(
  subject: ObjectRef,
  all: readonly Pod[],
  world: World,
): Steps<DownApplication | undefined> {
  const pods = all.filter((pod) => !isPodFinished(pod));
  if (pods.some((pod) => isPodActive(pod) && isPodReady(pod) && !awayNodeOf(pod, world)))
    return undefined;
  const visible = pods.filter((pod) => world.mayRead(refOf(pod)));
  const lead = `${titleOf(subject)} is down`;
  // An evicted pod says nothing once its successor has a node. Before that it may hold the volume.
  const successor = visible.find((pod) => isPodActive(pod) && !awayNodeOf(pod, world));
  for (const pod of visible) {
    const node = awayNodeOf(pod, world);
    if (!node || (!isPodActive(pod) && successor?.spec.nodeName)) continue;
    const { reason, text, inMs, remedies = [] } = yield* outlookOf(pod, node, world);
    if (reason === 'Evicted' && successor) continue;
    const which = subject.kind === 'Pod' ? 'it' : `pod ${pod.metadata.name}`;
    const when = inMs === undefined ? '' : ` in ${Math.ceil(inMs / 1000)} s`;
    const cause = `${lead}: ${which} is on the failed node ${node.metadata.name}; ${text}${when}`;
    return { subject, reason, cause: toLine(cause), remedies };
  }
  const root = yield* world.explain(successor ? refOf(successor) : subject);
  if (!root) return undefined;
  const { reason, cause, remedies } = root;
  return { subject, reason, cause: successor ? `${lead}: ${cause}` : cause, remedies };
}
