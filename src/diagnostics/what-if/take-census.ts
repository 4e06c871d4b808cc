/** Reads the nodes and pods once for a forecast. Of each pod it keeps a few hundred bytes. */

import { isPodActive, isPodFinished, isPodReady } from '../../../agents/cluster/common/pods.ts';
import { type PlacedInfo, placedInfo } from '../../../agents/cluster/scheduler/requests.ts';
import { Snapshot } from '../../../agents/cluster/scheduler/snapshot.ts';
import { isHostUp } from '../../../agents/common/host-state.ts';
import type { ObjectRef } from '../../contracts/diagnostics.ts';
import { appendTo } from '../../lib/append-to.ts';
import type { Steps } from '../../lib/event-loop/time-budget.ts';
import { requestedLeaseSeconds } from '../../resources/core/pod/fencing-lease.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import { identityOf } from '../why/common/refs.ts';
import { sourceOf } from '../why/common/source.ts';
import type { Replica } from './types.ts';

export type Workload = {
  readonly ref: ObjectRef;
  /** Its Ready pods on machines that are up. */
  readonly serving: Resident[];
};

/** A pod that holds resources of a node. */
export type Resident = {
  readonly info: PlacedInfo;
  readonly node: string;
  readonly workload: Workload;
  /** False for a pod that is being deleted, and so has been replaced already. */
  readonly isActive: boolean;
  readonly isServing: boolean;
  readonly hasLease: boolean;
};

export type Census = {
  /** The forecast's own copy, since a simulation changes it. */
  readonly snapshot: Snapshot;
  /** By uid. */
  readonly residents: ReadonlyMap<string, Resident>;
  readonly byNode: ReadonlyMap<string, readonly Resident[]>;
  readonly lowestPriority: number;
};

export function* takeCensus({ client }: Pick<Replica, 'client'>): Steps<Census> {
  const snapshot = new Snapshot();
  for (const node of client.informer('Node').scan()) {
    snapshot.setNode(node);
    yield;
  }
  const workloads = new Map<string, Workload>();
  const residents = new Map<string, Resident>();
  const byNode = new Map<string, Resident[]>();
  let lowestPriority = Infinity;
  for (const pod of client.informer('Pod').scan()) {
    yield;
    const host = snapshot.node(pod.spec.nodeName ?? '');
    if (host === undefined || isPodFinished(pod)) continue;
    const ref = sourceOf(pod, { client, mayRead: () => true });
    const workload = workloads.get(identityOf(ref)) ?? { ref, serving: [] };
    workloads.set(identityOf(ref), workload);
    const resident = {
      info: placedInfo(pod),
      node: host.name,
      workload,
      isActive: isPodActive(pod),
      isServing: isPodActive(pod) && isPodReady(pod) && isHostUp(host.node),
      hasLease: requestedLeaseSeconds(pod) !== undefined,
    };
    snapshot.setPod(resident);
    residents.set(resident.info.uid, resident);
    appendTo(byNode, host.name, resident);
    if (resident.isServing) workload.serving.push(resident);
    lowestPriority = Math.min(lowestPriority, resident.info.priority);
  }
  return { snapshot, residents, byNode, lowestPriority };
}

/** The whole pod; undefined if it was deleted since the census. */
export function podOf({ info }: Resident, { client }: Pick<Replica, 'client'>): Pod | undefined {
  const pod = client.informer('Pod').get(info.pod.metadata);
  return pod?.metadata.uid === info.uid ? pod : undefined;
}

/** The workloads of `lost` that have no other Ready pod. */
export function stoppedBy(lost: ReadonlySet<Resident>): Set<Workload> {
  const touched = new Set([...lost].filter((one) => one.isServing).map((one) => one.workload));
  return new Set([...touched].filter(({ serving }) => serving.every((one) => lost.has(one))));
}
