/** The supervisor's children: starts pod actors, at once or from a backlog, and follows their ends. */

import type { ActorContext, ActorRef } from '../../../../src/actors/types.ts';
import type { Pod } from '../../../common/kinds.ts';
import { PodAdmitter } from '../admission/pod-admitter.ts';
import { uidOf } from '../common/pod-spec.ts';
import type { PodServices } from '../deps.ts';
import { podBehaviour } from '../pod-actor.ts';
import type { ContainerSummary } from '../ports.ts';
import type { EvictionOrder } from '../state/pod.ts';
import type { PodMessage } from '../state/protocol.ts';
import { terminalPhase } from '../state/record.ts';
import { Backlog, SLOT_MS, type WaitingPod } from './backlog.ts';
import type { BoundPods } from './bound-pods.ts';
import { listContainers } from './inventory.ts';
import type { SupervisorMessage } from './pod-source.ts';

export type PodActor = {
  readonly ref: ActorRef<PodMessage>;
  pod: Pod;
  /** Why the actor stops; undefined while it runs, and if it failed. */
  end?: 'cleaned-up' | 'retired';
};

export type PodActorsComponents = {
  readonly services: PodServices;
  readonly context: ActorContext<SupervisorMessage>;
  readonly bound: BoundPods;
};

/** Uids of cleaned-up pods are remembered, so that a stale informer event restarts none. */
const TOMBSTONES_MAX = 2_000;
/** The wait for a preempted pod, on top of its grace period. */
const EVICT_TIMEOUT_MS = 30_000;
/** A pod actor that keeps crashing, say while the runtime is down, must not escalate. */
const SUPERVISION = { restartsMax: Number.POSITIVE_INFINITY };

export class PodActors {
  readonly admitter: PodAdmitter;
  readonly #services: PodServices;
  readonly #context: ActorContext<SupervisorMessage>;
  readonly #bound: BoundPods;
  readonly #actors = new Map<string, PodActor>();
  readonly #tombstones = new Set<string>();
  /** Separate backlogs for pods to admit and pods to remove, so that neither delays the other. */
  readonly #arrivals = new Backlog();
  readonly #leftovers = new Backlog();

  constructor({ services, context, bound }: PodActorsComponents) {
    this.#services = services;
    this.#context = context;
    this.#bound = bound;
    this.admitter = new PodAdmitter({
      ...services,
      evict: (pod, order, signal) => this.#evict(pod, order, signal),
      deliver: (pod, resizePending) => {
        const actor = this.#actors.get(uidOf(pod));
        if (actor === undefined) return;
        actor.pod = pod;
        actor.ref.tell({ kind: 'pod-changed', pod, resizePending });
      },
    });
  }

  get byUid(): ReadonlyMap<string, PodActor> {
    return this.#actors;
  }

  /** Does nothing if the pod has no actor. */
  tell(uid: string, message: PodMessage): void {
    this.#actors.get(uid)?.ref.tell(message);
  }

  /**
   * Starts a pod's actor; false if it has one or was cleaned up. Without `containers`, the actor
   * lists the runtime itself. `kept`: the pod counts as already admitted.
   */
  spawn(pod: Pod, containers: readonly ContainerSummary[] | undefined, kept = false): boolean {
    const uid = uidOf(pod);
    if (uid === '' || this.#actors.has(uid) || this.#tombstones.has(uid)) return false;
    // Only the first start uses the given list; a restarted actor lists again.
    let cached = containers;
    const behaviour = podBehaviour(this.#services, {
      pod: () => actor.pod,
      containers: async (signal) => {
        const first = cached;
        cached = undefined;
        return first ?? listContainers(this.#services, signal, uid);
      },
      admission: this.admitter.admit(pod, { kept }),
      onTerminated: () => this.admitter.release(uid),
      onCleanedUp: () => {
        actor.end = 'cleaned-up';
        this.#addTombstone(uid);
      },
      retire: () => {
        if (this.#bound.stageOf(uid) === 'finished') actor.end = 'retired';
        return actor.end === 'retired';
      },
    });
    const ref = this.#context.spawn(behaviour, { name: uid, supervision: SUPERVISION });
    const actor: PodActor = { ref, pod };
    this.#actors.set(uid, actor);
    this.#context.watch(ref, { kind: 'child-stopped', uid });
    if (!terminalPhase(pod)) void this.#services.checkpoints.save(pod, this.#services.objects);
    return true;
  }

  /** The pod gets its actor in a later `drain`. */
  enqueue(waiting: WaitingPod): void {
    if (this.#tombstones.has(waiting.uid)) return;
    const isNew = !waiting.standIn && this.#bound.stageOf(waiting.uid) === 'active';
    (isNew ? this.#arrivals : this.#leftovers).add(waiting);
  }

  /** Starts the actors of as many waiting pods as have a slot. */
  drain(): void {
    for (const backlog of [this.#arrivals, this.#leftovers]) {
      if (backlog.isEmpty) continue;
      for (const waiting of backlog.take(this.#services.clock.monotonicMs())) {
        if (!this.#spawnWaiting(waiting)) backlog.release(waiting.uid);
      }
      if (!backlog.isEmpty) this.#context.startTimer('backlog', SLOT_MS, { kind: 'backlog-due' });
    }
  }

  /** Forgets an actor that has stopped, and returns it. */
  remove(uid: string): PodActor | undefined {
    const actor = this.#actors.get(uid);
    this.#actors.delete(uid);
    this.admitter.release(uid);
    this.#arrivals.release(uid);
    this.#leftovers.release(uid);
    return actor;
  }

  /** Lets a cleaned-up pod have an actor again. True if it was cleaned up. */
  revive(uid: string): boolean {
    return this.#tombstones.delete(uid);
  }

  /**
   * Starts the actor of a pod from a backlog. Returns true if the pod keeps its slot until its
   * actor ends, which is the case unless it was admitted to run or got no actor.
   */
  #spawnWaiting({ uid, containers, standIn }: WaitingPod): boolean {
    const pod = standIn ?? this.#bound.get(uid);
    if (pod === undefined || !this.spawn(pod, containers)) return false;
    if (standIn === undefined) {
      return pod.metadata.deletionTimestamp !== undefined || !this.admitter.holds(uid);
    }
    this.tell(uid, { kind: 'pod-vanished' });
    return true;
  }

  /** Evicts a preempted pod and waits for its termination. */
  async #evict(pod: Pod, order: EvictionOrder, signal: AbortSignal): Promise<void> {
    const deadlineMs = EVICT_TIMEOUT_MS + order.graceSeconds * 1000;
    await this.#actors
      .get(uidOf(pod))
      ?.ref.ask<'ended'>((replyTo) => ({ kind: 'evict', order, replyTo }), { deadlineMs, signal });
  }

  #addTombstone(uid: string): void {
    const [oldest] = this.#tombstones;
    if (this.#tombstones.size >= TOMBSTONES_MAX && oldest !== undefined) {
      this.#tombstones.delete(oldest);
    }
    this.#tombstones.add(uid);
  }
}
