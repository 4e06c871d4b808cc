/**
 * Plays the loss of one machine on the census' snapshot with the real scheduler: the successors of
 * its pods compete for the other nodes in the order of their creation and priority.
 */

import { viewFor } from '../../../agents/cluster/scheduler/cluster-view.ts';
import { beginFilters, decide } from '../../../agents/cluster/scheduler/decide-placement.ts';
import { NodeSearch } from '../../../agents/cluster/scheduler/node-search.ts';
import type { ClusterView } from '../../../agents/cluster/scheduler/plugin.ts';
import { FILTERS } from '../../../agents/cluster/scheduler/plugins/filters.ts';
import { decidePreemption } from '../../../agents/cluster/scheduler/preemption.ts';
import { type PodInfo, podInfo } from '../../../agents/cluster/scheduler/requests.ts';
import type { Pod } from '../../../agents/common/kinds.ts';
import type { Steps } from '../../lib/event-loop/time-budget.ts';
import { seededRandom } from '../../lib/random.ts';
import { chargeQuota } from '../../resources/core/quota/charge.ts';
import type { ResourceQuota } from '../../resources/generated/kinds.ts';
import { failsJob } from '../why/common/successors.ts';
import { type Departure, decideDeparture } from './decide-departure.ts';
import { type Loss, observeDeparture, ownerObstacle, predecessorsOf } from './observe-departure.ts';
import { type Census, podOf, type Resident } from './take-census.ts';
import { type Fate, type Obstacle, staysDown, type Wait } from './types.ts';

/** A pod that waits for a node, in place of `original`. */
type Successor = {
  readonly original: Resident;
  readonly info: PodInfo;
  readonly departure: Extract<Departure, { kind: 'replaced' }>;
  /** True once the quotas have admitted it. */
  isAdmitted: boolean;
  /** What has kept it waiting at an earlier time. */
  blockedBy?: 'quota' | 'placement';
};

const FILTERS_BUT_ROOM = FILTERS.filter(({ name }) => name !== 'NodeResourcesFit');
const PODS = { group: '', plural: 'pods' };
const GRACE_SECONDS = 30;

export class Rescheduling {
  readonly #census: Census;
  readonly #loss: Loss;
  /** The seed is fixed, so that the same cluster gets the same forecast. */
  readonly #options = { random: seededRandom(1), search: new NodeSearch() };
  readonly #fates = new Map<Resident, Fate>();
  readonly #waiting = new Set<Successor>();
  /** By the uid of the new pod. */
  readonly #placed = new Map<string, Successor>();
  /** The pods whose StatefulSet replaces another lost pod first. */
  readonly #followers = new Set<Resident>();
  readonly #deletions = new Map<Resident, number>();
  /** By namespace, with the charges of this play. */
  readonly #quotas = new Map<string, readonly ResourceQuota[]>();

  constructor(census: Census, loss: Loss) {
    this.#census = census;
    this.#loss = loss;
  }

  /**
   * Returns the fates of the machine's pods, and of the pods that they preempt. The snapshot is as
   * before once it has returned.
   */
  *play(): Steps<ReadonlyMap<Resident, Fate>> {
    const { snapshot, byNode } = this.#census;
    const { lost } = this.#loss;
    const before = snapshot.node(lost.metadata.name)?.node ?? lost;
    snapshot.setNode(lost);
    for (const resident of byNode.get(lost.metadata.name) ?? []) {
      const pod = resident.isActive ? podOf(resident, this.#loss) : undefined;
      if (pod) this.#depart(resident, pod, decideDeparture(observeDeparture(pod, this.#loss)));
      yield;
    }
    for (let nowMs = this.#nextMs(-1); nowMs < Infinity; nowMs = this.#nextMs(nowMs)) {
      for (const [{ info }, ms] of this.#deletions) if (ms === nowMs) snapshot.removePod(info.uid);
      yield* this.#placeAll(nowMs);
    }
    for (const uid of this.#placed.keys()) snapshot.removePod(uid);
    for (const resident of this.#deletions.keys()) snapshot.setPod(resident);
    snapshot.setNode(before);
    for (const [resident, fate] of this.#fates)
      if (this.#followers.has(resident)) this.#fates.set(resident, { ...fate, isFollower: true });
    return this.#fates;
  }

  #depart(original: Resident, pod: Pod, departure: Departure): void {
    this.#deletions.set(original, departure.deletedMs);
    const obstacle = departure.kind === 'stays-down' ? departure.obstacle : beyondSimulation(pod);
    if (obstacle) this.#fates.set(original, staysDown(obstacle));
    else if (departure.kind === 'replaced')
      this.#waiting.add({ original, info: successorOf(pod), departure, isAdmitted: false });
  }

  /** The next time after `nowMs` at which a pod is created or deleted; Infinity if none matters. */
  #nextMs(nowMs: number): number {
    if (this.#waiting.size === 0) return Infinity;
    const created = [...this.#waiting].map(({ departure }) => departure.createdMs);
    return Math.min(...[...created, ...this.#deletions.values()].filter((ms) => ms > nowMs));
  }

  /** Repeats while a pod is placed, since pod affinity and spreading may then let another follow. */
  *#placeAll(nowMs: number): Steps<void> {
    for (let hasPlaced = true; hasPlaced; ) {
      hasPlaced = false;
      const due = [...this.#waiting].filter(({ departure }) => departure.createdMs <= nowMs);
      for (const successor of due.sort((a, b) => b.info.priority - a.info.priority)) {
        if (yield* this.#tryToPlace(successor, nowMs)) hasPlaced = true;
      }
    }
    for (const successor of this.#waiting) {
      if (successor.departure.createdMs > nowMs) continue;
      successor.blockedBy = successor.isAdmitted ? 'placement' : 'quota';
    }
  }

  *#tryToPlace(successor: Successor, nowMs: number): Steps<boolean> {
    const { original, info, departure } = successor;
    yield;
    if (!this.#isInTurn(successor)) return false;
    // A pod that replaces a deleted one takes over its share of the quotas.
    successor.isAdmitted ||= departure.deletedMs <= nowMs || this.#charge(info.pod);
    if (!successor.isAdmitted) {
      // This fate lasts only if the original is never deleted.
      this.#fates.set(original, staysDown({ reason: 'EvictionHeld' }));
      return false;
    }
    const view = viewFor(info, { ...this.#loss, snapshot: this.#census.snapshot });
    const decision = decide(info, view, this.#options);
    if (decision.kind === 'fits') return this.#place(successor, decision.node, nowMs);
    yield;
    const preemption = decidePreemption(info, view, { ...decision, ...this.#options });
    if (preemption.kind === 'evict') {
      const graces = preemption.victims.map(({ uid }) => this.#preempt(uid, nowMs));
      return this.#place(successor, preemption.node, nowMs + Math.max(0, ...graces));
    }
    const reason = lacksOnlyRoom(info, view) ? 'NoRoom' : 'NoNodeFits';
    const isPreempted = departure.wait.reason === 'Preempted';
    this.#fates.set(original, staysDown({ reason, message: decision.message, isPreempted }));
    return false;
  }

  /** False while a StatefulSet waits for a pod of a lower ordinal, and so creates no successor. */
  #isInTurn({ original, info }: Successor): boolean {
    let serving: ReadonlyMap<string, Resident> | undefined;
    for (const pod of predecessorsOf(info.pod, this.#loss)) {
      serving ??= new Map(
        original.workload.serving.map((one) => [one.info.pod.metadata.name, one]),
      );
      const predecessor = serving.get(pod);
      if (predecessor && !this.#deletions.has(predecessor)) continue;
      if (predecessor) this.#followers.add(original);
      // A lost predecessor that has moved has waited for all lower ordinals itself.
      if (predecessor && this.#fates.get(predecessor)?.kind === 'moves') return true;
      this.#fates.set(original, staysDown({ reason: 'PredecessorNotReady', pod }));
      return false;
    }
    return true;
  }

  #place(successor: Successor, node: string, afterMs: number): true {
    const { original, info, departure, blockedBy: by } = successor;
    const isBlocked = by !== undefined && departure.wait.reason === 'StandIn';
    const wait: Wait = isBlocked ? { reason: 'BlockedByOriginal', by } : departure.wait;
    const isOnLost = node === this.#loss.lost.metadata.name;
    this.#census.snapshot.setPod({ info, node });
    this.#waiting.delete(successor);
    this.#placed.set(info.uid, successor);
    this.#fates.set(
      original,
      isOnLost ? staysDown({ reason: 'ToleratesLoss' }) : { kind: 'moves', wait, afterMs, node },
    );
    return true;
  }

  /** Removes a victim, lets it wait for another node, and returns the time that it may take to end. */
  #preempt(uid: string, nowMs: number): number {
    const { snapshot, residents } = this.#census;
    snapshot.removePod(uid);
    const wait = { reason: 'Preempted' } as const;
    const departure = { kind: 'replaced', createdMs: nowMs, deletedMs: nowMs, wait } as const;
    const earlier = this.#placed.get(uid);
    if (earlier) this.#waiting.add({ ...earlier, departure });
    const resident = residents.get(uid);
    if (resident) this.#deletions.set(resident, nowMs);
    const pod = resident?.isActive ? podOf(resident, this.#loss) : undefined;
    if (resident && pod) {
      const isReplaced = !ownerObstacle(pod, this.#loss) && !failsJob(pod, [pod], this.#loss);
      const obstacle = { reason: 'NoRoom', message: '', isPreempted: true } as const;
      this.#depart(
        resident,
        pod,
        isReplaced ? departure : { kind: 'stays-down', obstacle, deletedMs: nowMs },
      );
    }
    const { terminationGracePeriodSeconds = GRACE_SECONDS } =
      (pod ?? earlier?.info.pod)?.spec ?? {};
    return Number(terminationGracePeriodSeconds) * 1000;
  }

  /** False if a ResourceQuota refuses the pod. */
  #charge(pod: Pod): boolean {
    const { client, nowMs } = this.#loss;
    const { namespace = '' } = pod.metadata;
    const quotas = this.#quotas.get(namespace) ?? client.informer('ResourceQuota').list(namespace);
    const charged: ResourceQuota[] = [];
    for (const quota of quotas) {
      const charge = chargeQuota(quota, { measured: PODS, object: pod, nowMs });
      if (charge.kind === 'refused') return false;
      const used = charge.kind === 'allowed' ? charge.used : undefined;
      charged.push(used ? { ...quota, status: { ...quota.status, used } } : quota);
    }
    this.#quotas.set(namespace, charged);
    return true;
  }
}

/** A pod like `pod`, without a node. It gets new ephemeral volumes, which are assumed to fit. */
function successorOf({ metadata, spec, ...pod }: Pod): PodInfo {
  const { nodeName: _, volumes = [], ...rest } = spec;
  return podInfo({
    ...pod,
    metadata: { ...metadata, uid: `successor-of-${metadata.uid}` },
    spec: { ...rest, volumes: volumes.filter(({ ephemeral }) => ephemeral === undefined) },
    status: { phase: 'Pending' },
  });
}

function beyondSimulation({ spec }: Pod): Obstacle | undefined {
  const { schedulerName = 'default-scheduler', resourceClaims = [] } = spec;
  if (schedulerName !== 'default-scheduler') return { reason: 'NotSimulated', needs: 'scheduler' };
  return resourceClaims.length > 0 ? { reason: 'NotSimulated', needs: 'devices' } : undefined;
}

function lacksOnlyRoom(info: PodInfo, view: ClusterView): boolean {
  const refusalsOf = beginFilters(info, view, FILTERS_BUT_ROOM);
  return view.nodes().some((node) => refusalsOf(node).length === 0);
}
